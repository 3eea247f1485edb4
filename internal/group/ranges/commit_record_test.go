package ranges_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
)

// TestRejectedPartitionIsLeftOutOfTheRecord: the partitions around it keep their own log end offsets.
func TestRejectedPartitionIsLeftOutOfTheRecord(t *testing.T) {
	w := newRangeWorld(t, rangeConfig(), 3)
	a := w.worker("a")
	a.rejoin()
	g, im := awake(w.Leader), w.image()
	entries := []keyrange.CommitRange{{Range: keyrange.Whole(), Lease: im.Ranges.Epoch(), Position: keyrange.Position{Offset: 7}}}
	commit := &event.Commit{
		Group: "g", MemberID: a.id, Generation: 1,
		Topics: []image.OffsetTopic{{Name: "t", Partitions: []image.OffsetPartition{{Partition: 0, Offset: 5, LeaderEpoch: -1}, {Partition: 1}, {Partition: 2}}}},
		Ranges: []event.PartitionRanges{{}, {Bad: "it cannot be read"}, {Form: image.CommitFine, Entries: entries}},
		Ends:   []int64{10, 20, 30},
	}
	record, codes := g.RecordOf(commit)
	require.Equal(t, []image.Code{image.None, image.InvalidRequest, image.None}, codes)
	require.Len(t, record.Topics[0].Partitions, 2)
	require.Equal(t, []int64{10, 30}, []int64{record.Topics[0].Partitions[0].End, record.Topics[0].Partitions[1].End})
}
