package ranges_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
)

// TestRangeCommitTakesTheRoomItIsGiven: what was there before, and a partition that is refused, leave no trace.
func TestRangeCommitTakesTheRoomItIsGiven(t *testing.T) {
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
	fresh, codes := g.RecordOf(commit)
	require.Equal(t, []image.Code{image.None, image.InvalidRequest, image.None}, codes)
	require.Len(t, fresh.Topics[0].Partitions, 2)

	used := image.RangePartition{Partition: 9, Form: image.CommitCoarse, Entries: entries, Worker: "w", Applied: 3, Position: keyrange.Position{Offset: 1}, Metadata: "old", End: 4}
	commit.Room = []image.RangePartition{used, used, used}[:0]
	lent, codes := g.RecordOf(commit)
	require.Equal(t, []image.Code{image.None, image.InvalidRequest, image.None}, codes)
	require.Equal(t, fresh, lent)
	require.Same(t, &commit.Room[:1][0], &lent.Topics[0].Partitions[0])

	commit.Room = make([]image.RangePartition, 0, 2) // not enough for all, though for those that are taken
	lent, _ = g.RecordOf(commit)
	require.Equal(t, fresh, lent)
}
