package scale

import (
	"slices"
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

// HasChangelogName reports whether a topic has the name of a changelog of the application, which may be nil, and that is scaled.
func (a *App) HasChangelogName(topic string) bool {
	return a.Scaled() && IsInternalTopic(a.Name, topic) && !HasRepartitionSuffix(topic)
}

// IsNewChangelog reports whether a topic is a changelog of the application, which may be nil, that its last scaling has not seen.
func (a *App) IsNewChangelog(topic string) bool {
	return a.HasChangelogName(topic) && a.Changelog(topic) == nil
}

// LacksWindows reports whether neither a check nor a consent covers the windows of a changelog. After a reset, a release can give windows
// to a changelog that the scaling has seen without. Only a record of v0.5.0 does not say which had them.
func (a *App) LacksWindows(changelog string) bool {
	if a.Releases.Checked == nil {
		return a.IsNewChangelog(changelog) && !a.AcceptsLate
	}
	return a.HasChangelogName(changelog) && !a.AcceptsLate && !a.Releases.Checked.Covers(Trait{Kind: Windows, Name: changelog})
}

// ProtectsWindows reports whether the application may have windows that a new repartition topic must not precede unchecked.
// A store that hides its windows behind such a topic already is declared to have none.
func (a *App) ProtectsWindows() bool {
	windows := func(t Trait) bool { return t.Kind == Windows || t.Kind == Hides && len(t.Topics) == 0 }
	return !a.AcceptsLate && (slices.ContainsFunc(a.Releases.Checked, windows) || slices.ContainsFunc(a.Releases.Unchecked, windows))
}

// RefusedWindows returns the windows of [App.Refused], until they are checked.
func (a *App) RefusedWindows() Traits {
	if !a.LacksWindows(a.Refused) {
		return nil
	}
	return Traits{{Kind: Windows, Name: a.Refused}}
}
