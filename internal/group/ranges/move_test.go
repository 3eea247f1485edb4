package ranges_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
)

// pair is two range members that share one partition, at rest.
func pair(t *testing.T, cfg group.Config) (w *rangeWorld, a, b *client) {
	t.Helper()
	w = newRangeWorld(t, cfg, 1)
	a, b = w.worker("a"), w.worker("b")
	a.rejoin()
	b.rejoin()
	w.settle(a, b)
	require.Equal(t, allSlots/2, a.slots(0))
	require.Equal(t, allSlots/2, b.slots(0))
	return w, a, b
}

// moving is a member that was told to give up half, and the one that waits for it.
func moving(t *testing.T, cfg group.Config) (w *rangeWorld, a, b *client) {
	t.Helper()
	w = newRangeWorld(t, cfg, 1)
	a, b = w.worker("a"), w.worker("b")
	a.rejoin()
	a.mustCommit(0, a.entries(0, 10, false, all))
	b.rejoin()
	require.Equal(t, image.RebalanceInProgress, a.beat())
	a.rejoin()
	require.Len(t, w.part(0).Drains, 1)
	return w, a, b
}

// getsIt demands that the receiver gets what was draining, from offset 10 on.
func getsIt(t *testing.T, w *rangeWorld, b *client) {
	t.Helper()
	require.Empty(t, w.part(0).Drains)
	require.Equal(t, image.RebalanceInProgress, b.beat())
	b.rejoin()
	require.NotZero(t, b.slots(0))
	for _, r := range b.has.Topics[0].Partitions[0].Ranges {
		assert.Equal(t, int64(10), r.Steps[0].Position.Offset)
	}
}

func TestRangeReturnsToItsOwner(t *testing.T) {
	w, a, b := moving(t, rangeConfig())
	old := a.entries(0, 20, true, draining)
	b.leave()
	require.True(t, w.part(0).Drains[0].Returning)
	require.Equal(t, 1, w.noticed(event.RangesReturned))
	r := a.commit(0, old)
	require.Equal(t, []image.Code{image.RebalanceInProgress}, r.Partitions, "no RELEASE is taken any more")
	high, _ := w.part(0).Frontier.High(keyrange.Whole())
	require.Equal(t, int64(20), high.Offset, "but raises are")
	require.Equal(t, image.RebalanceInProgress, a.beat())
	a.rejoin()
	assert.Equal(t, allSlots, a.slots(0))
	assert.Empty(t, w.part(0).Drains)
	r = a.commit(0, old)
	assert.Equal(t, []image.Code{image.RebalanceInProgress}, r.Partitions, "the old lease is gone")
	a.mustCommit(0, a.entries(0, 30, false, all))
	assert.Equal(t, image.None, a.beat())
}

func TestDoubleRetarget(t *testing.T) {
	w, a, b := moving(t, rangeConfig())
	c := w.worker("c")
	b.leave()
	c.rejoin() // what was draining for b and has returned to a is given to c
	w.settle(a, c)
	assert.Equal(t, allSlots/2, a.slots(0))
	assert.Equal(t, allSlots/2, c.slots(0))
	assert.Equal(t, int64(10), w.part(0).Frontier.LowWatermark().Offset)
}

func TestTargetIsChosenAtRelease(t *testing.T) {
	w, a, b := moving(t, rangeConfig())
	c := w.worker("c")
	c.rejoin()
	b.leave() // b is gone before a has released
	a.release(0, 10)
	require.Equal(t, image.RebalanceInProgress, c.beat())
	c.rejoin()
	assert.NotZero(t, c.slots(0))
	w.settle(a, c)
	assert.Equal(t, allSlots/2, c.slots(0))
}

func TestDelayedJoinFrameFreesNothingNew(t *testing.T) {
	w, a, b := pair(t, rangeConfig())
	delayed := a.joinEvent() // it is sent now, and arrives after the next two
	b.leave()
	require.Equal(t, image.RebalanceInProgress, a.beat())
	a.rejoin()
	require.Equal(t, allSlots, a.slots(0))
	generation := a.generation
	require.Equal(t, image.None, a.send(delayed).Code)
	assert.Greater(t, a.generation, generation)
	held := uint64(0)
	for r, owner := range w.part(0).Owners.All() {
		if !owner.Free() {
			held += r.Size()
		}
	}
	assert.Equal(t, allSlots, held, "a later answer granted what the frame does not list")
}

func TestClaimOfForeignLeasesGetsNothing(t *testing.T) {
	w, a, b := pair(t, rangeConfig())
	greedy := w.worker("greedy")
	greedy.has, greedy.applied = a.has, a.applied
	greedy.rejoin()
	assert.Zero(t, greedy.slots(0))
	assert.Equal(t, 2, w.part(0).Owners.Len(), "a and b keep what they hold until they are told")
	assert.Equal(t, image.None, b.commit(0, b.entries(0, 5, false, all)).Code)
}

func TestZombieCommitsNothing(t *testing.T) {
	w, a, b := pair(t, rangeConfig())
	zombie := *a
	for range 8 {
		w.pass(4 * time.Second)
		b.beat()
	}
	b.rejoin()
	require.Equal(t, allSlots, b.slots(0))
	r := zombie.commit(0, zombie.entries(0, 900, false, all))
	assert.Equal(t, image.UnknownMemberID, r.Code)
	again := w.worker("a")
	again.joins = 5
	again.rejoin()
	zombie.id, zombie.generation = again.id, again.generation // a frame of old leases under the new id
	r = zombie.commit(0, zombie.entries(0, 900, false, all))
	assert.Equal(t, []image.Code{image.RebalanceInProgress}, r.Partitions)
	high, _ := w.part(0).Frontier.High(keyrange.Whole())
	assert.Zero(t, high.Offset)
}

func TestCoarseCommitSkipsLaterGrants(t *testing.T) {
	w, a, b := pair(t, rangeConfig())
	applied := a.applied
	b.leave()
	a.rejoin()
	e := a.commitOf(0)
	e.Ranges = []event.PartitionRanges{{Form: image.CommitCoarse, Worker: "a", Applied: applied, Position: keyrange.Position{Offset: 600}}}
	w.do(&e)
	require.Nil(t, w.replies[e.Req].(*event.CommitResult).Partitions)
	assert.Zero(t, w.part(0).Frontier.LowWatermark().Offset, "what b left is not skipped")
	high, _ := w.part(0).Frontier.High(keyrange.Whole())
	assert.Equal(t, int64(600), high.Offset)
}

func TestNewestClaimOfAWorkerIDFences(t *testing.T) {
	w, a, b := pair(t, rangeConfig())
	other := w.worker("a")
	other.joins = 20
	other.rejoin()
	require.Equal(t, 1, w.noticed(event.WorkerFenced))
	assert.Equal(t, allSlots/2, other.slots(0), "what the older one held is free at once")
	assert.Equal(t, image.FencedInstanceID, a.beat())
	j := a.joinEvent()
	assert.Equal(t, image.FencedInstanceID, a.send(j).Code)
	require.Equal(t, image.None, b.beat())
}

func TestClaimOfOneOfTwoWorkers(t *testing.T) {
	w := newRangeWorld(t, rangeConfig(), 1)
	two := w.worker("x", "y")
	two.rejoin()
	require.Equal(t, allSlots, two.slots(0))
	other := w.worker("y")
	other.rejoin()
	require.Equal(t, image.RebalanceInProgress, two.beat(), "it has lost a worker")
	two.rejoin() // it still declares both
	assert.Equal(t, []string{"x"}, two.has.Workers)
	w.settle(two, other)
	assert.Equal(t, allSlots/2, two.slots(0))
	assert.Equal(t, allSlots/2, other.slots(0))
}

func TestMemberThatDoesNotSyncIsRemoved(t *testing.T) {
	w, a, b := pair(t, rangeConfig())
	b.join()
	for range 16 {
		w.pass(4 * time.Second)
		a.beat()
		if b.beat() == image.UnknownMemberID {
			break
		}
	}
	require.Equal(t, image.UnknownMemberID, b.beat())
	a.rejoin()
	assert.Equal(t, allSlots, a.slots(0))
}

func TestMemberThatDoesNotRejoinIsRemoved(t *testing.T) {
	w := newRangeWorld(t, rangeConfig(), 1)
	a, b := w.worker("a"), w.worker("b")
	a.rejoin()
	b.rejoin()
	for range 16 {
		a.beat() // it is told, and does not care
		b.beat()
		w.pass(4 * time.Second)
	}
	require.Equal(t, image.UnknownMemberID, a.beat())
	b.rejoin()
	assert.Equal(t, allSlots, b.slots(0))
}

func TestPausesBetweenDecisionsThatTakeRanges(t *testing.T) {
	w := newRangeWorld(t, rangeConfig(), 1)
	a := w.worker("a")
	a.rejoin()
	var others []*client
	for _, id := range []string{"b", "c", "d", "e", "f", "g", "h"} {
		c := w.worker(id)
		c.rejoin()
		others = append(others, c)
		if id == "b" {
			require.Equal(t, image.RebalanceInProgress, a.beat(), "the first one is served at once")
			a.rejoin()
		}
	}
	require.Equal(t, image.None, a.beat(), "the others wait for the pause to end")
	given := a.slots(0)
	w.pass(w.Config.RebalancePause)
	require.Equal(t, image.RebalanceInProgress, a.beat())
	a.rejoin()
	assert.Less(t, a.slots(0), given)
	w.settle(append(others, a)...)
	for _, c := range others {
		assert.InDelta(t, float64(allSlots/8), float64(c.slots(0)), float64(allSlots/8)*0.3, c.name)
	}
}

func TestBurstOfJoinsMovesASlotTwiceAtMost(t *testing.T) {
	cfg := rangeConfig()
	cfg.MaxOwners = 128
	w := newRangeWorld(t, cfg, 1)
	a := w.worker("w000")
	a.rejoin()
	clients := []*client{a}
	probes := make([]uint32, 97)
	holder, moves := make([]keyrange.Worker, len(probes)), make([]int, len(probes))
	for i := range probes {
		probes[i] = uint32(i * (1 << 32 / len(probes)))
		_, owner := w.part(0).Owners.At(probes[i])
		holder[i] = owner.Worker
	}
	look := func() {
		for i := range probes {
			if _, owner := w.part(0).Owners.At(probes[i]); !owner.Free() && owner.Worker != holder[i] {
				holder[i] = owner.Worker
				moves[i]++
			}
		}
	}
	for i := 1; i < 60; i++ {
		c := w.worker("w" + string(rune('0'+i/10)) + string(rune('0'+i%10)))
		c.join()
		clients = append(clients, c)
	}
	for _, c := range clients[1:] {
		c.sync()
	}
	for range 30 {
		for _, c := range clients {
			if c.beat() == image.RebalanceInProgress {
				c.rejoin()
				if e := c.entries(0, 0, true, draining); len(e) > 0 {
					c.mustCommit(0, e)
				}
				look()
			}
		}
		w.pass(time.Second)
	}
	look()
	for i := range moves {
		assert.LessOrEqual(t, moves[i], 2, "slot %x", probes[i])
	}
	for _, c := range clients {
		assert.NotZero(t, c.slots(0), c.name)
	}
}
