package ranges_test

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/order"
	"github.com/coordinatord/coordinatord/keyrange"
)

// heldLanes returns the consumers' lanes by number.
func (w *laneWorld) heldLanes() map[int32]lane.Lane {
	held := make(map[int32]lane.Lane)
	for _, c := range w.consumers {
		for n := range c.positions {
			if l, ok := w.table().Lane(n); ok {
				held[n] = l
			}
		}
	}
	return held
}

// switchGroup goes on with another group. The present members are busy from now on, within their sessions.
func (w *laneWorld) switchGroup(name string, mode lane.Mode) {
	w.consumers = nil
	w.group = name
	w.setMode(mode)
}

// addAs starts consumers that have one client id.
func (w *laneWorld) addAs(client lane.Client, n int) {
	for range n {
		c := &plainConsumer{w: w, client: image.Client(client)}
		w.consumers = append(w.consumers, c)
		c.join()
	}
}

// growEmpty adds empty partitions.
func (w *laneWorld) growEmpty(partitions int32) {
	for p := int32(1); p < partitions; p++ {
		w.logOf("t", p)[1] = 0
	}
	w.topic("t", 1, partitions)
}

func TestANumberMeansTheSameInEveryDataDirectory(t *testing.T) {
	meanings := make(map[int32]lane.Lane)
	for _, size := range [][2]int{{2, 8}, {2, 4}, {1, 3}, {3, 7}} {
		w := newLaneWorld(t)
		w.growEmpty(int32(size[0]))
		w.add(size[1])
		w.run(20 * time.Second)
		require.Equal(t, size[1], w.working())
		for n, l := range w.heldLanes() {
			for before, meant := range meanings {
				require.Equal(t, n == before, l == meant, "%d was %v, and %d is %v", before, meant, n, l)
			}
		}
		maps.Copy(meanings, w.heldLanes())
	}
}

func TestAFullTableOfAnOlderReleaseDoesNotEndSplitting(t *testing.T) {
	w := newLaneWorld(t)
	full := &lane.Table{Topic: "t", ID: w.id, Sequence: 1, Partitions: 1, First: 100}
	for slot := uint32(0); len(full.Lanes) < 9900; slot += 1 << 16 {
		full.Lanes = append(full.Lanes, lane.Lane{Range: keyrange.Range{Lo: slot, Hi: slot + 1<<16 - 1}})
	}
	w.Land(event.Proposal{Record: &image.LaneTable{Table: full}})
	w.add(4)
	w.run(20 * time.Second)
	require.Equal(t, 4, w.working(), w.notes())
	require.Equal(t, full.Lanes, w.table().Lanes)
	require.Zero(t, w.finish())
}

func TestGrowthDoesNotStopAGroupForAnotherGroupsMember(t *testing.T) {
	w := splitWorld(t, 2)
	busy := w.heldLanes()
	w.switchGroup("other", lane.NoMerge)
	w.add(2)
	w.run(10 * time.Second)
	w.topic("t", 1, 104)
	w.run(15 * time.Second)
	w.Failover(true)
	w.topic("t", 1, 104)
	w.run(5 * time.Second)
	require.Equal(t, 2, w.working())
	held, joins := w.heldLanes(), w.joins
	for n := range held {
		_, served := w.table().Served(n, 104)
		require.True(t, served, "number %d", n)
	}
	for n, meant := range busy {
		l, _ := w.table().Lane(n)
		require.Equal(t, meant, l, "the busy members may still commit")
	}
	require.Contains(t, w.notes(), "has grown")
	w.run(5 * time.Second)
	require.Equal(t, joins, w.joins)

	w.run(time.Minute) // the busy members' sessions end
	require.EqualValues(t, 104, w.Leader.Image().Topic("t").Partitions)
	require.Equal(t, held, w.heldLanes())
	require.NotContains(t, w.notes(), "has grown")
	w.finish()
}

func TestAMergeHoldsNoLaneOfAnotherGroup(t *testing.T) {
	for name, neighbours := range map[string]int{"other lanes": 4, "the same lanes": 2} {
		t.Run(name, func(t *testing.T) {
			w, client := newLaneWorld(t), lane.Client{ID: "default", Host: "/h"}
			w.addAs(client, neighbours)
			w.run(15 * time.Second)
			theirs := w.heldLanes()
			require.Len(t, theirs, neighbours)
			w.switchGroup("other", lane.On)
			w.addAs(client, 2)
			w.run(15 * time.Second)
			own, ownHeld := w.heldLanes(), false
			w.keep(1)
			for range 150 {
				w.run(laneStep)
				require.False(t, w.holdsBack(client, theirs))
				ownHeld = ownHeld || w.holdsBack(client, own)
			}
			require.Equal(t, !maps.Equal(own, theirs), ownHeld)
			w.requireWhole()
		})
	}
}

func (w *laneWorld) holdsBack(c lane.Client, lanes map[int32]lane.Lane) bool {
	for _, l := range lanes {
		if _, held := w.table().HeldAt(c, l, w.Now.UnixMilli()); held {
			return true
		}
	}
	return false
}

func TestAnEmptyGroupLeavesNoHold(t *testing.T) {
	w := splitWorld(t, 2)
	w.keep(1)
	for i := 0; len(w.table().Holds) == 0; i++ {
		require.Less(t, i, 300, "no merge begins")
		w.run(laneStep)
	}
	w.keep(0)
	w.run(time.Second + laneStep)
	require.Empty(t, w.table().Holds)
}

func TestAnEmptyPoolDoesNotEndSplitting(t *testing.T) {
	w := newLaneWorld(t)
	full := &lane.Table{Topic: "t", ID: w.id, Sequence: 1, Partitions: 1, First: 100}
	full.Add([]lane.Numbered{{Number: 20_099}})
	require.True(t, full.Numbering(w.group, order.Default).Exhausted())
	w.Land(event.Proposal{Record: &image.LaneTable{Table: full}})
	w.add(4)
	w.run(20 * time.Second)
	require.EqualValues(t, 128, w.consumers[0].count, "nor does it raise the count")
	w.add(7)
	w.run(15 * time.Second)
	require.Equal(t, 11, w.working(), w.notes())
	require.Zero(t, w.finish())
}

func TestOrdinarySplittingLeavesThePoolAlone(t *testing.T) {
	w := newLaneWorld(t)
	w.growEmpty(70)
	w.add(81)
	for i := 0; i < 30 && w.working() < 81; i++ {
		w.run(time.Second)
	}
	require.Equal(t, 81, w.working(), w.notes())
	for n := range w.table().All(order.Default) {
		require.False(t, lane.InPool(n), n)
	}
}

func TestTheSerialNumbersOfAnOlderReleaseStayInUse(t *testing.T) {
	w := newLaneWorld(t)
	low, high := lane.Halves(keyrange.Whole())
	serial := []lane.Lane{{Range: high}, {Range: low}}
	w.Land(event.Proposal{Record: &image.LaneTable{Table: &lane.Table{Topic: "t", ID: w.id, Sequence: 1, Partitions: 1, First: 100, Lanes: serial}}})
	w.Land(event.Proposal{Record: &image.LaneSwitch{Group: w.group, Mode: lane.On}})
	w.add(2)
	w.run(15 * time.Second)
	require.Equal(t, map[int32]lane.Lane{100: serial[0], 101: serial[1]}, w.heldLanes())
	w.add(6)
	w.run(30 * time.Second)
	require.Equal(t, 8, w.working())
	require.Equal(t, serial, w.table().Lanes)
	require.Zero(t, w.finish())
}

func TestATopicGrowsOverTheNewNumbersToo(t *testing.T) {
	w := splitWorld(t, 2)
	w.setMode(lane.NoMerge)
	w.topic("t", 1, 101)
	for i := 0; w.table().NextFirst == 0; i++ {
		require.Less(t, i, 100, "the group does not move")
		w.run(laneStep)
	}
	w.topic("t", 1, 2500)
	for i := 0; w.table().Real(2500) == 1; i++ {
		require.Less(t, i, 300, "the new partitions stay hidden")
		w.run(laneStep)
	}
	require.EqualValues(t, 10_000, w.table().First)
	for n := range w.table().All(order.Default) {
		require.GreaterOrEqual(t, n, w.table().First)
	}
}

func TestACountDoesNotFallWhileItsClientReadsMetadata(t *testing.T) {
	w := splitWorld(t, 2)
	idle, gone := lane.Client(w.consumers[0].client), lane.Client(w.consumers[1].client)
	queue := w.OnLookups
	w.OnLookups = func(l event.LaneLookups) {
		for i := range l.Surveys {
			if s := &l.Surveys[i]; slices.Contains(s.Clients, idle) && w.Now.Minute()%10 < 5 {
				s.ShownLately = []lane.Client{idle}
			}
		}
		queue(l)
	}
	w.rate = 0
	w.keep(0)
	w.run(40 * time.Minute)
	require.EqualValues(t, 128, w.table().CountOf(idle))
	require.Zero(t, w.table().CountOf(gone))
	w.OnLookups = queue
	w.run(16 * time.Minute)
	require.Zero(t, w.table().CountOf(idle))
}
