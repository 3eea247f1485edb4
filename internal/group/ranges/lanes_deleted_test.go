package ranges_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/order"
)

// recreatedUnderLanes returns a world whose topic was recreated while a member was too busy to give up its lanes. That member is no
// longer among the world's consumers.
func recreatedUnderLanes(t *testing.T, cooperative bool, partitions int32) (*laneWorld, *plainConsumer) {
	w := newLaneWorld(t)
	w.cooperative = cooperative
	w.add(4)
	w.run(20 * time.Second)
	require.Equal(t, 4, w.working())
	w.finish()
	busy := w.consumers[3]
	w.consumers = w.consumers[:3]
	w.keys = nil
	w.arrived = nil
	w.processed = nil
	w.logOf("t", 0)[1] = 0
	w.topic("t", 2, partitions)
	for _, c := range w.consumers {
		c.join()
	}
	w.rate = 5
	return w, busy
}

func (w *laneWorld) requireWholeAndRead() {
	w.T.Helper()
	for number := range w.table().All(order.Default) {
		require.Fail(w.T, "a fetch of the deleted topic's lane would be served from the new log", "number %d", number)
	}
	require.NotZero(w.T, w.committed(0), "the whole partition is read meanwhile")
}

func (w *laneWorld) confirmDeletion() { w.do(event.TopicGone{Name: "t", ID: image.TopicID{15: 1}}) }

var afterRecreation = map[string]func(*laneWorld){
	"nothing":                   func(*laneWorld) {},
	"an election":               func(w *laneWorld) { w.Failover(true) },
	"the deletion is confirmed": (*laneWorld).confirmDeletion,
	"both": func(w *laneWorld) {
		w.confirmDeletion()
		w.Failover(true)
	},
}

// A fetch by name does not say which of the two topics its position belongs to.
func TestARecreatedTopicGetsNoLanesWhileAMemberReadsOldOnes(t *testing.T) {
	for name, meanwhile := range afterRecreation {
		for _, cooperative := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", cooperative=", cooperative), func(t *testing.T) {
				w, busy := recreatedUnderLanes(t, cooperative, 1)
				w.run(5 * time.Second)
				meanwhile(w)
				w.run(15 * time.Second)
				w.requireWholeAndRead()
				require.Contains(t, strings.Join(w.describe().Lanes.Notes, "\n"), busy.id)

				busy.join()
				w.consumers = append(w.consumers, busy)
				w.run(15 * time.Second)
				require.Equal(t, 4, w.working())
				w.finish()
				w.confirmDeletion()
				require.Len(t, w.image().Ranges.Partitions, 1, "the deleted topic is dropped in the end")
			})
		}
	}
}

func TestAnotherGroupWaitsForTheReaderOfOldLanesUntilItsSessionEnds(t *testing.T) {
	w, _ := recreatedUnderLanes(t, false, 1)
	w.group, w.consumers = "other", nil
	w.setMode(lane.On)
	w.add(4)
	w.run(20 * time.Second)
	w.requireWholeAndRead()
	w.run(40 * time.Second)
	require.Equal(t, 4, w.working())
	w.finish()
}

func TestACommitOfAnOldLaneIsNotStoredForARealPartitionOfItsNumber(t *testing.T) {
	for name, meanwhile := range afterRecreation {
		for _, cooperative := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", cooperative=", cooperative), func(t *testing.T) {
				w, busy := recreatedUnderLanes(t, cooperative, 132)
				for _, c := range w.consumers {
					c.silent = true
				}
				w.run(5 * time.Second)
				meanwhile(w)
				w.run(5 * time.Second)
				old := busy.positions
				require.NotEmpty(t, old)
				if cooperative { // it commits when its next assignment lacks the lanes
					busy.join()
					busy.step()
					w.run(2 * time.Second)
					busy.step()
					require.Zero(t, busy.waitsFor)
					require.Empty(t, busy.owned, "it would keep its position under a number")
				}
				busy.commitOffsets(old)
				for number := range old {
					require.LessOrEqual(t, w.committed(number), int64(0), "partition %d", number)
				}
			})
		}
	}
}
