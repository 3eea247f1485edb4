package ranges

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/assignment"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/keyrange"
)

// TestAFrameThatClaimsToHaveAppliedMoreThanItWasToldFreesNoMore than one that tells the truth.
func TestAFrameThatClaimsToHaveAppliedMoreThanItWasToldFreesNoMore(t *testing.T) {
	freed := func(lease keyrange.Lease) int {
		c := &composer{im: &image.Group{}, r: &image.RangeUpdate{}, omittedBy: make(map[string]int)}
		re := &rejoining{
			in:     &joining{Range: &event.RangeSubscription{Applied: 1 << 62}, id: "a"},
			before: &image.RangeMember{Applied: 5, Workers: []image.WorkerImage{{Number: 1}}},
		}
		c.omitted(re, &image.PartitionImage{Topic: "t"}, keyrange.Whole(), keyrange.Owner{Worker: 1, Lease: lease})
		return len(c.r.Changes)
	}
	assert.Equal(t, 1, freed(5))
	assert.Zero(t, freed(6), "it has not been told of this one")
}

func TestHotSlotIsNotPinnedToAPlainMember(t *testing.T) {
	key := layout.Key{Topic: "t"}
	pi := &image.PartitionImage{Topic: "t"}
	require.NoError(t, pi.Owners.Grant(keyrange.Whole(), keyrange.Owner{Worker: 7, Lease: 1}))
	g := New(&kind.Group{})
	g.hot[hotKey{key, 4711}] = &hotSlot{isHot: true} // from when range members had it
	mb := new(member)
	mb.Plain, mb.Topics = true, []string{"t"}
	g.workers = map[keyrange.Worker]*member{7: mb}
	target := []assignment.Piece{{Range: keyrange.Whole(), Worker: 3}}
	assert.Equal(t, target, g.pin(key, pi, target, nil), "it holds whole partitions, and would never get the slot alone")
	mb.Plain = false
	assert.Len(t, g.pin(key, pi, target, nil), 3)
}
