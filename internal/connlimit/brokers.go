package connlimit

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// OverridesKey is the brokers' setting that gives single hosts another limit than [PerIPKey].
const OverridesKey = PerIPKey + ".overrides"

// BrokerWarning explains a limit of the brokers that all clients of a daemon share; empty if they have none. brokers has their values
// of [PerIPKey] and [OverridesKey].
func (l Limits) BrokerWarning(brokers map[string][]string) string {
	lowest := lowestOf(brokers[PerIPKey])
	if lowest == Unlimited {
		return ""
	}
	warning := fmt.Sprintf("The brokers' %s of %d applies to all clients of a daemon together, unless %s names the daemon's address", PerIPKey, lowest, OverridesKey)
	// Only the brokers know the address that they see, so the operator must compare.
	if overrides := slices.DeleteFunc(slices.Clone(brokers[OverridesKey]), func(s string) bool { return s == "" }); len(overrides) > 0 {
		warning += " (it is " + strings.Join(overrides, " or ") + ")"
	}
	if int(l.PerIP) >= lowest {
		warning += ". One client can use it up: set a lower --" + PerIPKey
	}
	return warning + "."
}

// JoinsAt returns the most connections on which guard members join at one broker: a quarter of what it allows, since the daemon's clients
// need the rest. brokers has their values of [TotalKey], [PerIPKey] and [OverridesKey]. Only the brokers know the daemon's address, which
// is taken to have the highest limit.
func JoinsAt(brokers map[string][]string) int {
	perIP := lowestOf(brokers[PerIPKey])
	for _, list := range brokers[OverridesKey] {
		for override := range strings.SplitSeq(list, ",") {
			if n, err := strconv.Atoi(strings.TrimSpace(override[strings.LastIndexByte(override, ':')+1:])); err == nil {
				perIP = max(perIP, n)
			}
		}
	}
	return max(min(perIP, lowestOf(brokers[TotalKey]))/4, 1)
}

func lowestOf(values []string) int {
	lowest := Unlimited
	for _, text := range values {
		if n, err := strconv.Atoi(text); err == nil {
			lowest = min(lowest, n)
		}
	}
	return lowest
}
