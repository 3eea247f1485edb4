package ranges_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
)

// A plain commit covers only what a sync has delivered: what a sync that is still under way grants is not skipped by an offset
// that the member had in mind for what it held before.
func TestPlainCommitSkipsNothingThatASyncUnderWayGrants(t *testing.T) {
	for name, renewed := range map[string]bool{"with the generation before the join": false, "with that of the join": true} {
		t.Run(name, func(t *testing.T) {
			w, a, b := pair(t, rangeConfig())
			a.mustCommit(0, a.entries(0, 600, false, all))
			b.leave()
			require.Equal(t, image.RebalanceInProgress, a.beat())
			before := a.generation
			a.join()
			w.Hold = true
			s := a.syncEvent()
			w.do(s)
			require.Len(t, w.Pending, 1, "the grant is on its way to the log")
			commit := a.commitOf(0)
			commit.Topics[0].Partitions[0].Offset = 700
			if !renewed {
				commit.Generation = before
			}
			w.do(&commit)
			w.Hold = false
			for _, p := range w.Pending {
				w.Land(p)
			}
			w.Pending = nil
			a.take(s.Req)
			require.Equal(t, allSlots, a.slots(0))
			assert.Zero(t, w.part(0).Frontier.LowWatermark().Offset, "what b left is not skipped")
			assert.Nil(t, w.replies[commit.Req].(*event.CommitResult).Partitions)
			high, _ := w.part(0).Frontier.High(keyrange.Whole())
			assert.EqualValues(t, 700, high.Offset, "of what it had it counts")
			assert.Equal(t, image.None, a.commitPlain(0, 700), "once it is synced it counts for all")
			assert.EqualValues(t, 700, w.part(0).Frontier.LowWatermark().Offset)
		})
	}
}

// However finely a member gives back what it holds, a partition has a bounded number of ranges.
func TestReleasesLeaveABoundedNumberOfRanges(t *testing.T) {
	for _, most := range []int{8, 256, 1024} {
		cfg := rangeConfig()
		cfg.MaxRanges = most
		w := newRangeWorld(t, cfg, 1)
		a := w.worker("a")
		a.rejoin()
		whole := a.entries(0, 10, true, all)[0]
		refused := 0
		for n := range uint32(4) {
			var parts []keyrange.CommitRange
			for i := range uint32(1024) {
				part := whole
				slot := (n<<10+i)*4 + 1
				part.Range = keyrange.Range{Lo: slot, Hi: slot}
				parts = append(parts, part)
			}
			for _, list := range a.commit(0, parts).Refused {
				refused += len(list)
				for _, x := range list {
					require.Equal(t, image.RebalanceInProgress, x.Code)
				}
			}
			require.LessOrEqual(t, w.part(0).Owners.Len(), image.MaxPieces)
		}
		require.NotZero(t, refused)
		a.rejoin() // it still lists the released slots
		a.rejoin()
		require.Equal(t, allSlots, a.slots(0), "it gets back what nobody else is to have")
		a.rejoin()
		assert.Equal(t, 1, w.part(0).Owners.Len(), "its neighbours become one, so that it can give back parts again")
		a.mustCommit(0, a.entries(0, 20, true, all))
		assert.Zero(t, w.part(0).Owners.Len())
	}
}

// What is free stays free until the SyncGroup of the member that is to have it: no heartbeat and no JoinGroup grants.
func TestAGrantComesOnlyWithASync(t *testing.T) {
	w, a, b := moving(t, rangeConfig())
	a.release(0, 10)
	freed := w.part(0).Owners.Len()
	clock := w.image().Ranges.Epoch()
	require.Equal(t, image.RebalanceInProgress, b.beat())
	w.pass(b.session / 2)
	require.Equal(t, image.RebalanceInProgress, b.beat())
	b.join()
	require.Equal(t, freed, w.part(0).Owners.Len())
	require.Equal(t, clock, w.image().Ranges.Epoch())
	b.sync()
	assert.Greater(t, w.image().Ranges.Epoch(), clock)
	assert.Equal(t, allSlots/2, b.slots(0))
	for _, r := range b.has.Topics[0].Partitions[0].Ranges {
		assert.Equal(t, w.image().Ranges.Epoch(), r.Lease)
	}
}

// Members that have nothing to give up, to receive or to get back are not told of a move between others.
func TestAMoveConcernsOnlyThoseWhoseRangesMove(t *testing.T) {
	w := newRangeWorld(t, rangeConfig(), 2)
	a, b, other := w.worker("a"), w.worker("b"), w.worker("other")
	w.topic("u", 2, 1)
	other.topics = []string{"u"}
	a.rejoin()
	other.rejoin()
	w.settle(a, other)
	generation, has := other.generation, other.has
	b.rejoin()
	for range 20 {
		require.Equal(t, image.None, other.beat())
		for _, c := range []*client{a, b} {
			if c.beat() == image.RebalanceInProgress {
				c.rejoin()
			}
			c.giveBack()
		}
		w.pass(w.Config.RebalancePause / 2)
	}
	require.NotZero(t, b.slots(0)+b.slots(1))
	assert.Equal(t, generation, other.generation)
	assert.Equal(t, has, awake(w.Leader).AssignmentFor(other.id))
}

// What all members of a partition may keep of different positions fits into the bound of the partition.
func TestSharesOfTheStepsFitIntoTheBound(t *testing.T) {
	cfg := rangeConfig()
	cfg.MaxSteps = 64
	w := newRangeWorld(t, cfg, 1)
	var members []*client
	for _, name := range []string{"a", "b", "c", "d", "e"} {
		c := w.worker(name)
		c.rejoin()
		members = append(members, c)
		w.settle(members...)
	}
	total := 0
	for _, c := range members {
		c.rejoin()
		require.Positive(t, c.has.MaxSteps)
		total += c.has.MaxSteps
	}
	assert.LessOrEqual(t, total, cfg.MaxSteps)
	assert.Greater(t, total, cfg.MaxSteps/2)
}
