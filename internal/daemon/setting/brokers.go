package setting

import (
	"slices"
	"strconv"

	"github.com/coordinatord/coordinatord/internal/group"
)

// followed has the settings in which the daemon follows more generous brokers: 1 if that is a higher value, and -1 if a lower one.
var followed = map[string]int64{
	"group.min.session.timeout.ms":      -1,
	"group.max.session.timeout.ms":      1,
	"group.consumer.session.timeout.ms": 1,
	"group.streams.session.timeout.ms":  1,
	"offset.metadata.max.bytes":         1,
	"offsets.retention.minutes":         1,
}

// compared has further settings that the brokers have too. Their defaults refuse nothing.
var compared = []string{"group.initial.rebalance.delay.ms", "group.max.size", "group.consumer.max.size", "group.consumer.migration.policy"}

// OfBrokers returns the rows of [Group] that are compared with the brokers' settings.
func OfBrokers(g *group.Config) []Setting {
	return slices.DeleteFunc(Group(g), func(s Setting) bool { return followed[s.Key] == 0 && !slices.Contains(compared, s.Key) })
}

// maxRetentionMinutes is a century. Kafka's maximum would overflow a Duration.
const maxRetentionMinutes = 100 * 365 * 24 * 60

// Follow sets each followed setting of g to the most generous of own's value and the brokers'. One that is among the given keys, or is
// not the default, keeps own's value. Otherwise offsets do not expire while the brokers' retention is unknown: it may be any.
func Follow(g *group.Config, own group.Config, given []string, brokers map[string][]string) {
	owns, defaults := Group(&own), Group(new(group.DefaultConfig()))
	for i, s := range Group(g) {
		direction, text := followed[s.Key], owns[i].Value.String()
		if direction == 0 {
			continue
		}
		if text == defaults[i].Value.String() && !slices.Contains(given, s.Key) {
			best, _ := strconv.ParseInt(text, 10, 64) // the defaults are plain numbers
			for _, theirs := range brokers[s.Key] {
				if n, err := strconv.ParseInt(theirs, 10, 32); err == nil && (n-best)*direction > 0 {
					best = max(n, 1)
				}
			}
			if s.Key == "offsets.retention.minutes" && (len(brokers[s.Key]) == 0 || best > maxRetentionMinutes) {
				best = maxRetentionMinutes
			}
			text = strconv.FormatInt(best, 10)
		}
		if text != s.Value.String() {
			_ = s.Value.Set(text) // it is a number within bounds
		}
	}
}
