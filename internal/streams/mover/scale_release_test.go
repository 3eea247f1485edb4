package mover

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/streams/description"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

// releases gives later commands the description of a release, in which these topics feed a further store.
func (a *scaled) releases(store string, topics ...string) {
	reader, feeds := map[string]string{"orders": "0"}, map[string][]string{"counts": {"orders"}, "hourly": {"orders"}, store: topics}
	for _, name := range topics {
		reader[name] = map[bool]string{true: "0", false: "1"}[slices.Contains(topics, "orders")]
	}
	a.request.Description = describe(reader, feeds)
	a.request.Vouched.PerKey = ownProcessors(a.request.Description)
}

func (a *scaled) createNames(partitions int32, keyFormat string) {
	a.topic("names", partitions, "compact")
	var records []keyed
	for n := range 50 {
		records = append(records, entry(n, fmt.Sprintf(keyFormat, n), fmt.Sprintf(keyFormat, n)))
	}
	a.write("names", partitions, records)
}

var joinOfNames = scale.Trait{Kind: scale.Joins, Topics: []string{"names", "orders"}}

func TestTheJoinOfAReleaseIsCheckedByItsKeys(t *testing.T) {
	for name, tt := range map[string]struct {
		partitions   int32
		keys, reason string
	}{
		"equal":              {1, "key-%d", ""},
		"respelt":            {1, `"key-%d"`, "equal keys with different bytes"},
		"disjoint":           {1, "name-%d", "no key in common"},
		"several partitions": {2, "name-%d", ""},
	} {
		t.Run(name, func(t *testing.T) {
			a := newScaled(t, tt.partitions)
			a.scales(2)
			a.createNames(tt.partitions, tt.keys)
			a.releases("names", "names", "orders")
			if tt.reason != "" {
				a.request.Inputs = map[string]Kind{"names": KeyValue}
				a.refuses(2, tt.reason)
				return
			}
			require.Contains(t, a.scales(2).Release.Additions, joinOfNames.String())
			require.True(t, a.record().Releases.Checked.Covers(joinOfNames))
			require.Empty(t, a.scales(2).Release.Additions)
		})
	}
}

func TestAJoinWithoutEvidenceNeedsTheOperatorsWord(t *testing.T) {
	a := newScaled(t, 1)
	a.scales(2)
	a.topic("names", 1, "compact")
	a.releases("names", "names", "orders")
	a.refuses(2, "add --input names=resize")
	a.request.Inputs = map[string]Kind{"names": Keep}
	a.refuses(2, "reads names, which is kept, and orders, which is divided")
	a.request.Inputs = map[string]Kind{"names": KeyValue, "orders": KeyValue}
	a.scales(2)
	require.True(t, a.record().Releases.Checked.Covers(joinOfNames))
}

func TestOnlyTheNewProcessorsOfAReleaseAreAskedAbout(t *testing.T) {
	a := newScaled(t, 1)
	a.scales(2)
	a.releases("sums", "orders")
	a.request.Vouched.PerKey = nil
	a.refuses(2, "add --per-key sums of orders")
	a.request.Vouched.PerKey = []string{"sums of orders"}
	a.scales(2)
}

func TestANewStoreBehindARepartitionTopicMayHaveWindows(t *testing.T) {
	a := newScaled(t, 2)
	a.scales(2)
	a.releases("pages", "app-pages"+repartition)
	a.refuses(2, "--store pages=key-value")
	a.declared.Stores = map[string]Kind{"pages": KeyValue}
	a.scales(2)
	require.True(t, a.record().LacksWindows("app-pages"+changelog), "the daemons still look at its changelog")
	a.group.Waiting = scale.Traits{{Kind: scale.Windows, Name: "app-pages" + changelog}}
	a.refuses(2, "Add --accept-late-records")
	a.request.AcceptLate = true
	a.scales(2)
	require.False(t, a.record().LacksWindows("app-pages"+changelog))
}

func TestAWaitingReleaseNeedsItsOwnDescription(t *testing.T) {
	a := newScaled(t, 1)
	a.scales(2)
	a.group.Waiting = scale.Traits{joinOfNames}
	a.refuses(2, "the description lacks what the waiting release adds: a join of names and orders")
	a.request.Description = a.description().Renamed(strings.ToUpper)
	a.refuses(2, "that of another application")
	a.request.Description, a.undescribed, a.stored = (*description.Description)(nil), true, nil
	a.refuses(2, "--topology FILE")
}

func TestAnUndoAsksAboutALaterStoreWithoutAChangelog(t *testing.T) {
	a := newUndoable(t, 1)
	a.scales(2)
	a.releases("cache", "orders")
	a.scales(2)
	a.group.Members = 0
	a.refusesUndo(UndoRequest{}, "--accept-state-loss cache")
	a.undoes(UndoRequest{Lost: []string{"cache"}})
}

func TestARewindAsksAboutWhatOnlyADescriptionHasShown(t *testing.T) {
	a := newUndoable(t, 1)
	a.scales(2)
	a.process(10)
	a.releases("cache", "orders")
	nodes := &a.request.Description.Subtopologies[0].Nodes
	*nodes = append(*nodes, description.Node{Name: "again", Role: description.Sink, Topics: []string{"orders"}})
	a.request.Inputs = map[string]Kind{"orders": KeyValue}
	a.scales(2)
	a.group.Members = 0
	a.refusesUndo(UndoRequest{Rewind: true}, "the store cache has no changelog of its own")
	a.refusesUndo(UndoRequest{Rewind: true, AssumeWiped: true}, "add --own-topic orders")
}

func TestACheckIsStoredAlthoughTheDaemonsNoteTheReleaseMeanwhile(t *testing.T) {
	a := newScaled(t, 2)
	a.scales(2)
	a.createNames(2, "key-%d")
	a.releases("names", "names", "orders")
	notes := func(*command) {
		record := a.record().Clone()
		record.Sequence++
		a.restore(record)
	}
	require.NoError(t, a.command(map[string]func(*command){"before open": notes}).scale(2))
	require.True(t, a.record().Releases.Checked.Covers(joinOfNames))
}

func TestAScalingRemembersAStoreWithoutAChangelogUnlessItsLossIsAccepted(t *testing.T) {
	cache := scale.Trait{Kind: scale.Forgets, Name: "cache"}
	s := &Scaling{name: "app", KnowsUndo: true, App: &scale.App{Releases: scale.Releases{Checked: scale.Traits{cache}}}}
	s.move.described = describe(map[string]string{"orders": "0"}, map[string][]string{"cache": {"orders"}})
	s.wanted = s.App.Clone()
	require.True(t, s.scaledReleases().Checked.Covers(cache))
	s.request.Vouched.Lost = []string{"cache"}
	require.False(t, s.scaledReleases().Checked.Covers(cache))
}
