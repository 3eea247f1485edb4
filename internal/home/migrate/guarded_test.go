package migrate

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

func TestPlanWithAGuardMember(t *testing.T) {
	mirrored := linkedPartitions{{"t", 0}: {Seen: 5, Sent: 5}}.link("g")
	taken := &image.Link{Topics: mirrored.Topics, LastCommit: 100}
	for name, c := range map[string]struct {
		link          *image.Link
		want, onKafka int64
		as            standing
		commits       bool
	}{
		"another leader's guard member": {mirrored, 9, 5, unguarded, false},
		"progress":                      {mirrored, 9, 5, guarded, true},
		"a rewind after the takeover":   {taken, 2, 5, guarded, true},
		"a commit that was not taken":   {mirrored, 5, 8, guarded, false},
		"a return after such a commit":  {taken, 5, 8, handingOver, true},
		"a return after a restore":      {mirrored, 5, 8, handingOver, false},
		"progress past such a commit":   {mirrored, 9, 8, guarded, true},
	} {
		own := &coordinator.LinkedGroup{Name: "g", Exists: true, LastCommit: 100, Link: c.link}
		s := plan(own, at("t", c.want), &Group{Exists: true, HasMembers: true, Offsets: at("t", c.onKafka)}, c.as)
		require.Equal(t, c.commits, s.commit != nil, name)
	}
}

func TestOldOffsetsOfAViewDoNotStopATakeover(t *testing.T) {
	copied := at("t", 8)
	own := &coordinator.LinkedGroup{Name: "g", Exists: true, Link: &image.Link{Looked: true}, Offsets: coordinator.MergeOffsets(nil, copied.ByTopic())}
	require.True(t, plan(own, at("t", 5), &Group{Exists: true, Offsets: copied}, handingOver).before.Mirrored)
}

func TestATakeoverLeavesOutTheMirrorsOutdatedOffsets(t *testing.T) {
	for name, c := range map[string]struct {
		own        Offsets
		subscribed []string
		onKafka    int64
		taken      bool
	}{
		"the mirror's older offset":     {at("t", 9), nil, 5, false},
		"a client's rewind":             {at("t", 9), nil, 2, true},
		"the mirror's offset of a view": {at("t.x2", 5), nil, 5, false},
		"whose topic the members read":  {at("t.x2", 5), []string{"t"}, 5, true},
	} {
		own := &coordinator.LinkedGroup{Link: linkedPartitions{{"t", 0}: {Seen: 5, Sent: 5}}.link("g"), Offsets: coordinator.MergeOffsets(nil, c.own.ByTopic())}
		onKafka := at("t", c.onKafka)
		dropOutdated(own, at("t", 5), c.subscribed, onKafka)
		require.Equal(t, c.taken, len(onKafka) == 1, name)
	}
}

func TestPlanWithoutAGuardMember(t *testing.T) {
	stopped := &image.Link{Topics: linkedPartitions{{"t", 0}: {Seen: 50, Sent: -1}}.link("g").Topics, Looked: true, LastCommit: 100}
	for name, c := range map[string]struct {
		lastCommit, onKafka int64
		as                  standing
		commits             bool
	}{
		"a return after a visitor has left":       {100, 50, lapsed, true},
		"a return after its commit":               {100, 60, lapsed, false},
		"a commit since a reset beside the group": {101, 50, unguarded, true},
		"members that may be gone":                {100, 50, unguarded, false},
	} {
		own := &coordinator.LinkedGroup{Name: "g", Exists: true, HasMembers: c.as == unguarded, LastCommit: c.lastCommit, Link: stopped}
		require.Equal(t, c.commits, plan(own, at("t", 9), &Group{Exists: true, Offsets: at("t", c.onKafka)}, c.as).commit != nil, name)
	}
}
