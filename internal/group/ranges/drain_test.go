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

// A drain ends by each of these exits, and the range goes on from the committed frontier.

func TestDrainEndsByRelease(t *testing.T) {
	w, a, b := moving(t, rangeConfig())
	a.release(0, 10)
	getsIt(t, w, b)
}

func TestDrainEndsByReleaseOfParts(t *testing.T) {
	w, a, b := moving(t, rangeConfig())
	e := a.entries(0, 10, true, draining)[0]
	hung := e.Range.Lo + 1000
	below, above := e, e
	below.Range.Hi, above.Range.Lo = hung-1, hung+1
	a.mustCommit(0, []keyrange.CommitRange{below, above})
	require.Len(t, w.part(0).Drains, 1, "the hung slot stays")
	require.Equal(t, keyrange.Range{Lo: hung, Hi: hung}, w.part(0).Drains[0].Range)
	require.Equal(t, image.RebalanceInProgress, b.beat())
	b.rejoin()
	assert.Equal(t, allSlots/2-1, b.slots(0))
	require.Equal(t, image.None, b.beat())
	only := e
	only.Range = keyrange.Range{Lo: hung, Hi: hung}
	a.mustCommit(0, []keyrange.CommitRange{only})
	require.Equal(t, image.RebalanceInProgress, b.beat())
	b.rejoin()
	assert.Equal(t, allSlots/2, b.slots(0))
}

func TestDrainEndsByLeave(t *testing.T) {
	w, a, b := moving(t, rangeConfig())
	a.leave()
	getsIt(t, w, b)
	assert.Equal(t, allSlots, b.slots(0))
}

func TestDrainEndsBySessionExpiry(t *testing.T) {
	w, _, b := moving(t, rangeConfig())
	for range 8 {
		w.pass(4 * time.Second)
		b.beat()
	}
	require.Len(t, w.image().Members, 1)
	require.Equal(t, 1, w.noticed(event.MemberExpired))
	b.rejoin()
	assert.Equal(t, allSlots, b.slots(0))
	assert.Equal(t, int64(10), w.part(0).Frontier.LowWatermark().Offset)
}

func TestDrainEndsByOmission(t *testing.T) {
	w, a, b := moving(t, rangeConfig())
	j := a.joinEvent()
	var kept []event.HeldRange
	for _, h := range j.Range.Held {
		if h.Range != w.part(0).Drains[0].Range {
			kept = append(kept, h)
		}
	}
	require.Len(t, j.Range.Held, 2)
	j.Range.Held = kept
	require.Equal(t, image.None, a.send(j).Code)
	getsIt(t, w, b)
}

func TestDrainEndsByReplacement(t *testing.T) {
	w := newRangeWorld(t, rangeConfig(), 1)
	a, b := w.worker("a"), w.worker("b")
	instance := "i"
	a.instance = &instance
	a.rejoin()
	a.mustCommit(0, a.entries(0, 10, false, all))
	b.rejoin()
	require.Equal(t, image.RebalanceInProgress, a.beat())
	a.rejoin()
	again := w.worker("a")
	again.instance, again.joins = &instance, 7
	again.rejoin()
	require.Equal(t, image.FencedInstanceID, a.beat())
	assert.NotEqual(t, a.id, again.id)
	assert.Equal(t, allSlots/2, again.slots(0), "what is not draining stays")
	for _, e := range again.entries(0, 11, false, keeping) {
		assert.Greater(t, e.Lease, a.applied, "under a new lease")
	}
	r := a.commit(0, a.entries(0, 500, false, keeping))
	assert.Equal(t, image.FencedInstanceID, r.Code)
	w.settle(again, b)
	assert.Equal(t, allSlots/2, b.slots(0))
	assert.Equal(t, int64(10), w.part(0).Frontier.LowWatermark().Offset)
}

func TestDrainEndsByDeletionOfTheTopic(t *testing.T) {
	w, a, b := moving(t, rangeConfig())
	w.do(event.TopicGone{Name: "t", ID: image.TopicID{15: 1}})
	assert.Empty(t, w.image().Ranges.Partitions)
	w.settle(a, b)
	assert.Empty(t, a.has.Topics)
}

func TestDrainEndsBySteal(t *testing.T) {
	cfg := rangeConfig()
	cfg.DrainPolicy, cfg.DrainTimeout = group.DrainSteal, 20*time.Second
	w, a, b := moving(t, cfg)
	for range 7 {
		w.pass(3 * time.Second)
		a.beat()
		b.beat()
	}
	require.Equal(t, 1, w.noticed(event.RangesStolen))
	require.Empty(t, w.part(0).Drains)
	b.rejoin()
	assert.Equal(t, allSlots/2, b.slots(0))
	require.Equal(t, image.RebalanceInProgress, a.beat(), "a learns what it has lost")
	r := a.commit(0, a.entries(0, 500, true, draining))
	assert.Equal(t, []image.Code{image.RebalanceInProgress}, r.Partitions)
	assert.Equal(t, image.IllegalGeneration, r.Refused[0][0].Code)
}

func TestDrainWaits(t *testing.T) {
	cfg := rangeConfig()
	cfg.DrainTimeout = 20 * time.Second
	w, a, b := moving(t, cfg)
	for range 100 {
		w.pass(3 * time.Second)
		require.Equal(t, image.None, a.beat(), "the rebalance timeout removes only members that did not rejoin")
		require.Equal(t, image.None, b.beat())
	}
	require.Equal(t, 1, w.noticed(event.DrainLate))
	require.Len(t, w.part(0).Drains, 1)
	a.release(0, 10)
	getsIt(t, w, b)
}
