package ranges_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/ranges"
	"github.com/coordinatord/coordinatord/keyrange"
)

// reports is a commit of what a client keeps, with what it says of slots.
func (c *client) reports(offset int64, loads ...keyrange.SlotLoad) {
	c.w.T.Helper()
	e := c.commitOf(0)
	e.Ranges = []event.PartitionRanges{{Form: image.CommitFine, Entries: c.entries(0, offset, false, keeping), Loads: loads}}
	c.w.do(&e)
}

// rests lets half a minute pass in which the clients do what they are told; the first says the same of its slots again and
// again.
func rests(w *rangeWorld, loads []keyrange.SlotLoad, clients ...*client) {
	w.T.Helper()
	for range 30 {
		w.pass(time.Second)
		if loads != nil {
			clients[0].reports(10, loads...)
		}
		for _, c := range clients {
			if c.beat() == image.RebalanceInProgress {
				c.rejoin()
			}
			c.giveBack()
		}
	}
}

// hanging is a pair of which the first has a slot that takes all its time.
func hanging(t *testing.T, perMille uint16) (w *rangeWorld, a, b *client, slot uint32) {
	t.Helper()
	w, a, b = pair(t, rangeConfig())
	slot = a.entries(0, 0, false, all)[0].Range.Lo + 12345
	rests(w, []keyrange.SlotLoad{{Slot: slot, PerMille: perMille}}, a, b)
	return w, a, b, slot
}

func TestAllButTheSlotThatHangsGoesElsewhere(t *testing.T) {
	w, a, b, slot := hanging(t, 1000)
	assert.Equal(t, uint64(1), a.slots(0), w.picture())
	assert.Equal(t, allSlots-1, b.slots(0), w.picture())
	r, owner := w.part(0).Owners.At(slot)
	assert.Equal(t, keyrange.Range{Lo: slot, Hi: slot}, r)
	assert.Equal(t, w.image().Ranges.Member(a.id).Workers[0].Number, owner.Worker)
}

func TestSlotThatHangsLeavesSomebodyTheRest(t *testing.T) {
	w := newRangeWorld(t, rangeConfig(), 1)
	a := w.worker("a")
	a.rejoin()
	rests(w, []keyrange.SlotLoad{{Slot: 7, PerMille: 1000}}, a)
	require.Equal(t, 1, w.noticed(event.SlotIsHot))
	assert.Equal(t, allSlots, a.slots(0), "there is nobody else")
}

func TestHotSlotThatBeginsToHang(t *testing.T) {
	w, a, b, slot := hanging(t, 500)
	require.Greater(t, a.slots(0), allSlots/8, w.picture())
	require.Less(t, a.slots(0), allSlots/2, w.picture())
	rests(w, []keyrange.SlotLoad{{Slot: slot, PerMille: 1000}}, a, b)
	assert.Equal(t, uint64(1), a.slots(0), w.picture())
}

func TestSlotThatHungGetsItsNeighboursBack(t *testing.T) {
	w, a, b, _ := hanging(t, 1000)
	a.reports(20)
	require.Equal(t, image.None, a.beat())
	require.Equal(t, uint64(1), a.slots(0), "one commit without a report says nothing")
	w.pass(ranges.HotLasts)
	a.reports(30)
	rests(w, nil, a, b)
	assert.InDelta(t, float64(allSlots/2), float64(a.slots(0)), float64(allSlots/8), w.picture())

	w, a, b, _ = hanging(t, 1000)
	a.reports(20, keyrange.SlotLoad{Slot: 1, PerMille: 1}) // a report that does not name it
	rests(w, []keyrange.SlotLoad{{Slot: 1, PerMille: 1}}, a, b)
	assert.InDelta(t, float64(allSlots/2), float64(a.slots(0)), float64(allSlots/8), w.picture())
}

func TestOneOfTwoHotSlotsOfAWorkerGoesElsewhere(t *testing.T) {
	w, a, b := pair(t, rangeConfig())
	lo := a.entries(0, 0, false, all)[0].Range.Lo
	first, second := lo+99, lo+12345
	owner := func(slot uint32) *client {
		_, o := w.part(0).Owners.At(slot)
		for _, c := range []*client{a, b} {
			if w.image().Ranges.Member(c.id).Workers[0].Number == o.Worker {
				return c
			}
		}
		return nil
	}
	rests(w, []keyrange.SlotLoad{{Slot: first, PerMille: 400}, {Slot: second, PerMille: 400}}, a, b)
	require.Same(t, a, owner(first))
	require.Same(t, a, owner(second), "there is time for both")
	for range 20 { // now there is none
		loads := []keyrange.SlotLoad{{Slot: first, PerMille: 500}, {Slot: second, PerMille: 500}}
		if owner(second) != a {
			loads = []keyrange.SlotLoad{{Slot: first, PerMille: 1000}}
		}
		w.pass(time.Second)
		a.reports(20, loads...)
		for _, c := range []*client{a, b} {
			if c.beat() == image.RebalanceInProgress {
				c.rejoin()
			}
			c.giveBack()
		}
	}
	assert.Same(t, a, owner(first), "of two that became hot at a time the lower one stays")
	assert.Same(t, b, owner(second), w.picture())
	assert.Equal(t, uint64(1), a.slots(0), w.picture())
}

func TestHotSlotStaysHotUntilItHasCooledDown(t *testing.T) {
	w, a, b, slot := hanging(t, 400)
	require.Equal(t, 1, w.noticed(event.SlotIsHot))
	alone := a.slots(0)
	for range 10 { // around the bound, which is 300
		rests(w, []keyrange.SlotLoad{{Slot: slot, PerMille: 250}}, a, b)
		rests(w, []keyrange.SlotLoad{{Slot: slot, PerMille: 350}}, a, b)
	}
	assert.Equal(t, 1, w.noticed(event.SlotIsHot), "nothing has changed")
	assert.InDelta(t, float64(alone), float64(a.slots(0)), float64(allSlots/16), w.picture())
	rests(w, []keyrange.SlotLoad{{Slot: slot, PerMille: 150}}, a, b)
	assert.InDelta(t, float64(allSlots/2), float64(a.slots(0)), float64(allSlots/8), w.picture())
}
