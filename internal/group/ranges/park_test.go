package ranges_test

import (
	"cmp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/test/grouptest"
)

func (w *rangeWorld) changePark(c event.ChangePark) event.ChangeParkResult {
	c.Req, c.Offset = w.Request("park"), -1
	c.Group, c.Topic = w.group, cmp.Or(c.Topic, "t")
	w.do(c)
	return w.replies[c.Req].(event.ChangeParkResult)
}

func (w *rangeWorld) park(key int) {
	w.T.Helper()
	require.Zero(w.T, w.changePark(event.ChangePark{Op: image.OpPark, Slot: slotOf(key)}))
}

func (w *rangeWorld) retry(key int) {
	w.T.Helper()
	require.Zero(w.T, w.changePark(event.ChangePark{Op: image.OpRetry, Slot: slotOf(key)}))
}

func (w *rangeWorld) requireRefusal(c event.ChangePark, text string) {
	w.T.Helper()
	before := w.Leader.Hash()
	result := w.changePark(c)
	require.NotZero(w.T, result.Code)
	require.Contains(w.T, result.Message, text)
	require.Equal(w.T, before, w.Leader.Hash())
}

func (w *rangeWorld) requireRestorable() {
	w.T.Helper()
	saved := make(grouptest.Copy)
	w.Leader.Image().MarkAllDirty()
	grouptest.Materialise(w.Leader, saved)
	restored := grouptest.Rebuilt(saved, w.Config)
	require.Equal(w.T, w.Leader.Hash(), restored.Hash())
	require.Equal(w.T, w.image().Parked(), restored.Image().Group(w.group).Parked())
}

func TestParksAreRefusedWithAReason(t *testing.T) {
	w := newLaneWorld(t)
	park := event.ChangePark{Op: image.OpPark, Slot: 1}
	w.requireRefusal(park, "no such group")
	w.add(1)
	w.requireRefusal(park, "reset-offsets")
	w.run(3 * time.Second)
	w.setMode(lane.Default)
	w.requireRefusal(park, "lanes enable")
	w.setMode(lane.On)
	w.requireRefusal(event.ChangePark{Op: image.OpPark, Topic: "other"}, "does not read")
	w.requireRefusal(event.ChangePark{Op: image.OpPark, Partition: 1}, "no partition 1")
	w.requireRefusal(event.ChangePark{Op: image.OpRetry}, "is not parked")
	for key := range image.MaxParks {
		w.park(key)
	}
	w.requireRefusal(event.ChangePark{Op: image.OpPark}, "parked already")
	w.requireRefusal(event.ChangePark{Op: image.OpLose, To: 1 << 20}, "not known")
	w.requireRefusal(park, "limit of 100")
	w.do(event.ChangePark{Req: w.Request("retry"), Op: image.OpRetry, Group: w.group, User: "User:ann"})
	require.Empty(t, w.describe().Parked)
	require.Contains(t, w.told, event.Notice{
		Kind: event.KeyRetried, Group: w.group, Generation: 1, Subject: event.AboutPartition("t", 0).InSlot(0), Reason: `slot 00000000 of t-0: by user "User:ann"`,
	})
	require.Zero(t, w.finish())
}

// parkedWorkers returns two workers at offset 1500, and a parked key whose first record is at 1200.
func parkedWorkers(t *testing.T) (w *rangeWorld, a, b *client) {
	t.Helper()
	w = newRangeWorld(t, rangeConfig(), 1)
	w.search = func(b *event.Backlog) {
		for i := range b.Ranges {
			r := &b.Ranges[i]
			r.Next, r.Pending = keyrange.Position{Offset: max(r.From, 1200), LeaderEpoch: -1}, true
			r.Lost = r.Next.Offset < b.Start
		}
	}
	a, b = w.worker("a"), w.worker("b")
	a.rejoin()
	b.rejoin()
	w.settle(a, b)
	w.logOf("t", 0)[1] = 2000
	w.park(badKey)
	w.settle(a, b)
	require.Equal(t, [2]uint64{1<<31 - 1, 1 << 31}, [2]uint64{min(a.slots(0), b.slots(0)), max(a.slots(0), b.slots(0))})
	a.mustCommit(0, a.entries(0, 1500, false, all))
	b.mustCommit(0, b.entries(0, 1500, false, all))
	w.pass(2 * time.Second)
	require.EqualValues(t, 1200, w.part(0).Frontier.LowWatermark().Offset)
	return w, a, b
}

func TestNoWorkerGetsAParkedSlot(t *testing.T) {
	w, a, b := parkedWorkers(t)
	a.leave()
	b.leave()
	w.park(0)
	w.requireRestorable()
	c, plain := w.worker("c"), w.plainClient("p", "range")
	c.rejoin()
	plain.rejoin()
	w.settle(c, plain)
	require.EqualValues(t, 1<<32-2, c.slots(0))
	plain.leave()

	w.logOf("t", 0)[0] = 1300
	w.pass(3 * time.Second)
	require.EqualValues(t, 1, w.image().Parked()[1].Lost)
	w.retry(0)
	w.retry(badKey)
	w.settle(c)
	require.EqualValues(t, 1<<32, c.slots(0))
	require.EqualValues(t, 1300, w.part(0).Frontier.LowWatermark().Offset)
}

func TestAParkEndsWithANoticeWhenOnlyMembersWithoutLanesAreLeft(t *testing.T) {
	w := parkedWorld(t, 1)
	w.keep(0)
	w.Apply(&image.LaneSwitch{Group: w.group}) // as when the setting no longer names the group
	w.add(1)
	w.finish()
	require.Empty(t, w.describe().Parked)
	require.Equal(t, 1, w.noticed(event.ParkEnded))
}
