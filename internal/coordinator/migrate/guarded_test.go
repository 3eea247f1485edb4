package migrate

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/internal/coordinator"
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
