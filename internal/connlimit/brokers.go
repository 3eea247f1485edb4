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
	lowest := Unlimited
	for _, text := range brokers[PerIPKey] {
		if n, err := strconv.Atoi(text); err == nil {
			lowest = min(lowest, n)
		}
	}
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
