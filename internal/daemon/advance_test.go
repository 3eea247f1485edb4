package daemon

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/group"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/internal/view/advance"
)

// TestOffsetsOfAnUpdatedViewStay: what was found out before an update of a view must not move the offsets that groups have since.
func TestOffsetsOfAnUpdatedViewStay(t *testing.T) {
	before, now := image.TopicID{1}, image.TopicID{2}
	m := group.New(group.Config{})
	m.Apply(&image.OffsetCommit{Group: "g", Guard: image.Guard{Simple: true}, Topics: []image.OffsetTopic{{Name: "v", ID: before, Partitions: []image.OffsetPartition{{Partition: 0, Offset: 5}, {Partition: 1, Offset: 5}}}}})
	at := func(partition int32) advance.Move {
		return advance.Move{Committed: advance.Committed{Group: "g", Place: advance.Place{View: "v", ID: before, Partition: partition, Offset: 5}}, To: 9}
	}
	records := advanceRecords([]advance.Move{at(0), at(1)})
	require.Len(t, records, 1)
	require.Len(t, records[0].Topics[0].Partitions, 2)
	m.Apply(&image.ViewUpdate{Name: "v", From: before, ID: now, Size: 4, Partitions: 1, Starts: []int64{0, 0}})
	m.Apply(records[0])
	got := map[int32]int64{}
	m.Image().OffsetsOf("v", now, func(_ string, partition int32, offset int64) { got[partition] = offset })
	require.Equal(t, map[int32]int64{0: 5, 1: 0, 2: 5, 3: 0}, got)
}
