package coordinator

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/internal/test/bubble"
)

func (w *world) advance(group string, partition int32, from, to int64) {
	w.loop.Advance([]*image.OffsetRest{{Group: group, Set: true, Topics: []image.RestedTopic{{
		Name: orders.Name, ID: orders.ID, Partitions: []image.RestedPartition{{Partition: partition, From: from, To: to, LeaderEpoch: 3}},
	}}}})
	synctest.Wait()
}

// TestRepeatedCommitKeepsTheAdvance: Flink and aiokafka commit their last offset at every interval.
func TestRepeatedCommitKeepsTheAdvance(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := newWorld(t).lead()
		commit := func(offset int64) CommittedOffset {
			require.Zero(t, commitCode(t, w.commit("g", "", -1, offset)))
			all := w.loop.OffsetsOf([]Topic{orders})
			require.Len(t, all, 1, "a consumer that assigns itself has no lag in other partitions")
			return all[0]
		}
		partition := commit(10).Partition
		w.advance("g", partition, 10, 50)
		w.advance("g", partition, 50, 90)
		for range 2 {
			require.Equal(t, CommittedOffset{"g", orders.Name, orders.ID, partition, 90, 3, 10}, commit(10))
		}
		w.advance("g", partition, 90, 70)
		require.Equal(t, int64(70), commit(10).Offset, "the log was truncated")
		require.Equal(t, int64(11), commit(11).Offset)
		require.Equal(t, int64(10), commit(10).Offset)
	})
}
