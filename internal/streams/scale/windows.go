package scale

import (
	"strings"
)

// Windows behind a repartition topic drop records of a backlog once several tasks write that topic. A classic group shows new windows
// only by the request that creates their changelog. While that changelog does not exist, each leader of the release asks for it again, and
// no leader of an earlier release does. So the daemon withholds it, and the group waits for as long as the member that has asked is there.

// KeepsWindows reports whether a config of a changelog is that of a window or session store, which alone expire, or of a versioned store,
// whose history ends like a grace period.
func KeepsWindows(key, value string) bool {
	return key == "cleanup.policy" && strings.Contains(value, "delete") || key == "min.compaction.lag.ms" && value != "0"
}

// IsNewChangelog reports whether a topic is a changelog of the application, which may be nil, that its last scaling has not seen.
func (a *App) IsNewChangelog(topic string) bool {
	return a.Scaled() && IsInternalTopic(a.Name, topic) && !HasRepartitionSuffix(topic) && a.Changelog(topic) == nil
}

// LacksWindows reports whether neither a check nor a consent covers the windows of a changelog.
func (a *App) LacksWindows(changelog string) bool {
	return a.IsNewChangelog(changelog) && !a.AcceptsLate && !a.Releases.Checked.Covers(Trait{Kind: Windows, Name: changelog})
}

// RefusedWindows returns the windows of [App.Refused], until they are checked.
func (a *App) RefusedWindows() Traits {
	if !a.LacksWindows(a.Refused) {
		return nil
	}
	return Traits{{Kind: Windows, Name: a.Refused}}
}
