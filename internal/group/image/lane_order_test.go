package image

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/lane/order"
	"github.com/coordinatord/coordinatord/keyrange"
)

func TestNoSlotStaysAheadOfARecordThatANewOrderGivesIt(t *testing.T) {
	keyless := order.Default.Slot(nil, 0)
	at := func(offset int64) keyrange.Position { return keyrange.Position{Offset: offset, LeaderEpoch: -1} }
	for rule, want := range map[order.Rule][3]int64{
		{}:               {10, 20, 20}, // only the records without a key move, and they are processed up to 20
		{By: order.None}: {10, 10, 10},
	} {
		st := New(nil)
		st.Apply(&TopicUpsert{Name: "t", ID: TopicID{1}, Partitions: 1})
		frontier := keyrange.NewFrontier(at(10))
		frontier.Raise(keyrange.Range{Lo: 1 << 30, Hi: keyless}, at(20))
		frontier.Raise(keyrange.Range{Lo: keyless + 1, Hi: keyrange.Whole().Hi}, at(30))
		st.Apply(&GroupImage{
			Meta: GroupMeta{Group: "g"}, Order: order.Default,
			Topics: []StoredTopic{{Name: "t", ID: TopicID{1}, Partitions: []StoredOffset{{Offset: 10, LeaderEpoch: -1}}}},
			Shared: &RangeImage{Partitions: []*PartitionImage{{Topic: "t", ID: TopicID{1}, Frontier: frontier, PlainAt: -1}}},
		})
		require.Zero(t, st.Apply(&LaneOrder{Group: "g", Rule: rule}))

		got := [3]int64{10, 10, 10}
		if p := st.Group("g").Ranges.Partition("t", TopicID{1}, 0); p != nil {
			got = [3]int64{p.Frontier.At(0).Offset, p.Frontier.At(keyless).Offset, p.Frontier.At(keyless + 1).Offset}
		}
		require.Equal(t, want, got, rule)
		require.Equal(t, rule, st.Group("g").Order)
	}
}
