package image

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

func TestLevellingIsNoCommitAndYieldsToAReset(t *testing.T) {
	commit := func(offset int64) *OffsetCommit {
		return &OffsetCommit{
			Group: "g", Precondition: Precondition{Simple: true}, CommitTime: 100, ExpireTime: -1,
			Topics: []OffsetTopic{{Name: "t", Partitions: []OffsetPartition{{Offset: offset}}}},
		}
	}
	for _, reset := range []bool{false, true} {
		st := New(nil)
		require.Zero(t, st.Apply(commit(5)).Code)
		im := st.Group("g")
		im.Ranges = &Ranges{im: im}
		st.openFrontier(im, "t", TopicID{}, 0, logBeginning, 100)
		p := im.Ranges.Partitions[0]
		half, _ := lane.Halves(keyrange.Whole())
		p.cutFor(half, logBeginning)
		p.Frontier.Raise(half, keyrange.Position{Offset: 9})
		record, want := im.LevelRecord(p), int64(9)
		if reset {
			want = 2
			st.Apply(commit(want))
		}
		require.Equal(t, reset, st.Apply(record).Stale)
		got, _ := im.Topics[0].Get(0)
		require.Equal(t, want, got.Offset)
		require.EqualValues(t, 100, got.CommitTime)
	}
}
