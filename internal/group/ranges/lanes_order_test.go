package ranges_test

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/cluster/version"
	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/order"
	"github.com/coordinatord/coordinatord/keyrange"
)

// The simulation of lanes gives the keys other slots under each rule. Here they keep theirs.

var noOrder = order.Rule{By: order.None}

func (w *laneWorld) setOrder(o lane.Options) event.SetLanesResult {
	req := w.Request("lanes")
	w.do(event.SetLanes{Req: req, Group: w.group, Options: &o, Keep: lane.FieldMode})
	return w.replies[req].(event.SetLanesResult)
}

func (w *laneWorld) order() order.Rule { return w.Leader.Image().Group(w.group).Order }

func TestTheOrderChangesThroughWholePartitionsWithoutARepeat(t *testing.T) {
	w := newLaneWorld(t)
	w.slowKey = 7
	w.add(3)
	w.run(30 * time.Second)
	require.Equal(t, order.Default, w.order())
	require.NotZero(t, w.Leader.Image().Group(w.group).LaneSpread())
	before := w.heldLanes()

	require.Zero(t, w.setOrder(lane.Options{OrderBy: "none"}))
	require.Equal(t, order.Default, w.describe().Lanes.Order)
	require.Equal(t, lane.On, w.describe().Lanes.Mode)
	require.Contains(t, w.notes(), "the order changes once")
	w.run(time.Minute)
	require.Equal(t, noOrder, w.order())
	require.Equal(t, 3, w.working())
	for number := range w.heldLanes() {
		require.NotContains(t, before, number)
		require.Equal(t, noOrder, w.table().OrderOf(number))
	}
	require.Zero(t, w.finish())
}

// A bad record keeps the lanes from becoming level, so its key must be parked first.
func TestAParkedKeyPostponesAChangeOfTheOrder(t *testing.T) {
	w := splitWorld(t, 3)
	w.slowKey = badKey
	w.run(20 * time.Second)
	require.Zero(t, w.setOrder(lane.Options{OrderBy: "none"}))
	w.park(badKey)
	w.run(time.Minute)
	require.Equal(t, order.Default, w.order())
	require.Equal(t, 3, w.working())
	require.Contains(t, w.notes(), "the lanes keep their former order, key: the group has parked keys")

	w.slowKey = -1
	w.retry(badKey)
	w.run(2 * time.Minute)
	require.Equal(t, noOrder, w.order())
	require.Zero(t, w.finish())
}

func TestANumberOfAFormerOrderCommitsNothing(t *testing.T) {
	w := splitWorld(t, 2)
	former := w.heldLanes()
	require.Zero(t, w.setOrder(lane.Options{OrderBy: "none"}))
	w.run(time.Minute)
	w.slowKey = 7
	w.run(20 * time.Second)
	require.Subset(t, slices.Collect(maps.Values(w.heldLanes())), slices.Collect(maps.Values(former)), "the same ranges")

	low, end := w.committed(0), int64(len(w.keys))
	require.Less(t, low, end)
	for _, c := range w.consumers {
		for number := range former {
			c.commitOffsets(map[int32]int64{number: end})
			require.Equal(t, low, w.committed(number))
		}
	}
	require.Zero(t, w.finish())
}

func TestALookupOfAFormerOrderAdvancesNothing(t *testing.T) {
	w := splitWorld(t, 2)
	require.Zero(t, w.setOrder(lane.Options{OrderBy: "none"}))
	w.run(time.Minute)
	w.search = func(b *event.Backlog) { // by the former rule, no lane has a record
		w.findBacklog(b)
		b.Order = order.Default
		for i := range b.Ranges {
			b.Ranges[i].Next, b.Ranges[i].Pending = keyrange.Position{Offset: int64(len(w.keys)), LeaderEpoch: -1}, false
		}
	}
	w.slowKey = 7
	w.run(20 * time.Second)
	require.LessOrEqual(t, w.committed(0), int64(slices.Index(w.processed, 0)))
}

func TestAChangeOfTheOrderThatWouldDoHarmIsRefused(t *testing.T) {
	for reason, prepare := range map[string]func(w *laneWorld){
		"parked keys": func(w *laneWorld) { w.park(badKey) },
		"--no-merge":  func(w *laneWorld) { w.setMode(lane.NoMerge) },
		"has workers": func(w *laneWorld) { w.worker("a").rejoin() },
	} {
		w := splitWorld(t, 2)
		prepare(w)
		refusal := w.setOrder(lane.Options{OrderBy: "header:invoice"})
		require.Equal(t, image.InvalidConfig, refusal.Code)
		require.Contains(t, refusal.Message, reason)
		require.Empty(t, w.Leader.Image().LaneSwitch(w.group).OrderBy)
	}
}

func TestAWorkerGetsRangesOnlyOnceTheLanesSpreadRecordsWithoutAKey(t *testing.T) {
	w := splitWorld(t, 3)
	worker := w.worker("a")
	worker.rejoin()
	holds := func() bool {
		return slices.ContainsFunc(w.describe().Shared.Partitions[0].Ranges, func(r event.DescribedRange) bool { return r.Worker == "a" })
	}
	require.Contains(t, w.notes(), "the workers get no records until")
	for second := 0; !holds(); second++ {
		require.Less(t, second, 60)
		w.run(time.Second)
		if worker.beat() != 0 {
			worker.rejoin()
		}
	}
	require.Zero(t, w.order())
	require.Zero(t, w.noticed(event.LanesRepeat))
}

func TestWorkersTakeOverUnevenLanes(t *testing.T) {
	for name, c := range map[string]struct{ keyless, transactional, adopts, repeats bool }{
		"all records have keys":   {transactional: true, adopts: true},
		"one has none":            {keyless: true, adopts: true, repeats: true},
		"and output would repeat": {keyless: true, transactional: true},
	} {
		w := splitWorld(t, 3)
		for w.slowKey = 0; slotOf(w.slowKey)>>26 != order.Default.Slot(nil, 0)>>26; {
			w.slowKey++
		}
		w.run(20 * time.Second)
		im := w.Leader.Image().Group(w.group)
		if c.transactional {
			w.Land(event.Proposal{Record: &image.RangeUpdate{Group: w.group, Sequence: im.NextSequence(), Generation: im.Generation, Changes: []image.RangeChange{
				{Kind: image.ChangeTransactional, Topic: "t", ID: w.id, Range: keyrange.Whole(), Until: -1},
			}}})
		}
		w.keep(0)
		spread := im.Spread()
		require.Equal(t, w.committed(0), im.SplitPartitions()[0].Frontier.At(order.Default.Slot(nil, 0)).Offset, "those without a key are behind")
		w.search = func(b *event.Backlog) {
			w.findBacklog(b)
			if b.ForOrder && c.keyless {
				b.Ranges[0].Next.Offset, b.Ranges[0].Pending = b.Ranges[0].From+1, true
			}
		}
		w.worker("a").rejoin()
		w.run(5 * time.Second)
		require.Equal(t, c.adopts, w.order() == order.Rule{}, name)
		require.Equal(t, c.repeats, w.noticed(event.LanesRepeat) > 0, name)
		require.Equal(t, c.repeats, im.Spread() < spread, name)
	}
}

func TestAChangeOfTheOrderStopsNoKeyForALaneThatIsFarBehind(t *testing.T) {
	w := splitWorld(t, 3)
	w.slowKey, w.rate = badKey, 20 // its lane does half of its work
	w.run(5 * time.Minute)
	require.Zero(t, w.setOrder(lane.Options{OrderBy: "none"}))
	w.run(15 * time.Second)
	require.Contains(t, w.notes(), "has nearly caught up", "a lane that is minutes behind is judged at once")
	for range 10 {
		w.run(30 * time.Second)
		require.Contains(t, w.processed[len(w.processed)-laneKeys:], 1, "the newest records are processed")
	}
	require.Contains(t, w.notes(), "has nearly caught up")

	w.slowKey = -1
	w.run(2 * time.Minute)
	require.Equal(t, noOrder, w.order())
	require.Zero(t, w.finish())
}

func TestAWorkerIsRefusedBesideAnotherOrder(t *testing.T) {
	w := splitWorld(t, 2)
	require.Zero(t, w.setOrder(lane.Options{OrderBy: "none"}))
	worker := w.worker("a")
	require.Equal(t, image.InconsistentGroupProtocol, worker.send(worker.joinEvent()).Code)
}

func TestLanesFromBeforeTheUpgradeKeepTheirOrder(t *testing.T) {
	for _, bySetting := range []bool{false, true} {
		reached := version.V1
		w := newLaneWorld(t, func(c *group.Config) {
			c.ClusterVersion = func() version.Version { return reached }
			c.Lanes.Groups = func(string) bool { return bySetting }
		})
		if bySetting {
			w.setMode(lane.Default)
		}
		require.Equal(t, lane.OptionTooEarly, w.setOrder(lane.Options{OrderBy: "none"}).Message)
		w.add(3)
		w.run(time.Minute)
		before := w.heldLanes()
		require.NotEmpty(t, before)
		reached = version.V2
		w.run(time.Minute)
		update := func(o lane.Options, fields lane.Fields) {
			w.do(event.SetLanes{Req: w.Request("lanes"), Group: w.group, Mode: lane.On, Options: &o, Keep: lane.OptionFields &^ fields})
			w.run(time.Minute)
		}
		update(lane.Options{ParkAfter: time.Hour}, lane.FieldParkAfter)
		require.Zero(t, w.order())
		require.Equal(t, before, w.heldLanes())
		update(lane.Options{OrderBy: "header:invoice"}, lane.FieldOrderBy)
		require.Equal(t, "header:invoice", w.order().String(), "nobody has given up the order of the records without that header")
	}
}

func TestADaemonThatHasYetToAnnounceItsVersionKeepsNoGroupFromItsOrder(t *testing.T) {
	reached := version.V2
	w := newLaneWorld(t, func(c *group.Config) { c.ClusterVersion = func() version.Version { return reached } })
	require.Zero(t, w.setOrder(lane.Options{OrderBy: "none"}))
	reached = version.V1
	w.add(3)
	w.run(time.Minute)
	require.Equal(t, noOrder, w.order())
}

func TestAParkInAStoppedGroupIsMeantByItsNextOrder(t *testing.T) {
	w := newLaneWorld(t)
	w.add(1)
	w.run(10 * time.Second)
	w.keep(0)
	require.Zero(t, w.setOrder(lane.Options{OrderBy: "header:invoice"}))
	park := event.ChangePark{Op: image.OpPark, Slot: slotOf(badKey), OrderBy: "key"}
	require.Contains(t, w.changePark(park).Message, "--order-by header:invoice")
	park.OrderBy = "header:invoice"
	require.Zero(t, w.changePark(park))
	require.Equal(t, "header:invoice", w.order().String())
}

func TestASkipInAStoppedGroupOutlastsAChangeOfTheOrder(t *testing.T) {
	w := newLaneWorld(t)
	w.add(1)
	w.run(10 * time.Second)
	w.keep(0)
	require.Zero(t, w.changePark(event.ChangePark{Op: image.OpPark, Slot: slotOf(badKey), OrderBy: "key"}))
	w.run(10 * time.Second)
	require.Zero(t, w.changePark(event.ChangePark{Op: image.OpSkip, Slot: slotOf(badKey), OrderBy: "key", To: 1 << 20}))
	skipped := w.part(0).Frontier.At(slotOf(badKey)).Offset
	require.Greater(t, skipped, w.part(0).Frontier.LowWatermark().Offset)

	require.Contains(t, w.setOrder(lane.Options{OrderBy: "none"}).Message, "were skipped")
	w.run(10 * time.Second)
	require.Equal(t, skipped, w.part(0).Frontier.At(slotOf(badKey)).Offset)
}
