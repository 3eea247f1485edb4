package event

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
)

func TestACompactCommitExpandsOnce(t *testing.T) {
	entry := keyrange.CommitRange{Range: keyrange.Whole(), Lease: 3, Position: keyrange.Position{Offset: 7}}
	topics := []image.OffsetTopic{{Name: "t", Partitions: []image.OffsetPartition{{Partition: 2, LeaderEpoch: -1, Offset: -1}}}}
	want := Commit{Topics: topics, Ranges: []PartitionRanges{{Form: image.CommitFine, Entries: []keyrange.CommitRange{entry}}}, Ends: []int64{9}}
	c := Commit{Compact: []image.RangeTopic{{Name: "t", Compact: []image.CompactRange{{CommitRange: entry, End: 9, Partition: 2, Count: 1}}}}}
	c.Expand()
	c.Expand()
	require.Equal(t, want, c)
}
