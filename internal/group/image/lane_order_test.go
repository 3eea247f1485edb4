package image

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/lane/order"
	"github.com/coordinatord/coordinatord/keyrange"
)

func TestNoSlotStaysAheadOfARecordThatANewOrderGivesIt(t *testing.T) {
	keyless, noOrder := order.Default.Slot(nil, 0), order.Rule{By: order.None}
	at := func(offset int64) keyrange.Position { return keyrange.Position{Offset: offset, LeaderEpoch: -1} }
	keyed := func(from, to int64) []KeyedSpan { return []KeyedSpan{{Topic: "t", ID: TopicID{1}, From: from, To: to}} }
	for record, want := range map[*LaneOrder][3]int64{
		{}:                                    {10, 20, 20}, // only the records without a key move, and they are processed up to 20
		{Keyed: keyed(10, 25)}:                {10, 20, 25},
		{Keyed: keyed(10, 40)}:                {10, 20, 30},
		{Keyed: keyed(22, 40)}:                {10, 20, 20}, // the group has gone back since the search
		{Rule: noOrder, Keyed: keyed(10, 40)}: {10, 10, 10},
	} {
		record.Group = "g"
		rule := record.Rule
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
		require.Zero(t, st.Apply(record))

		got := [3]int64{10, 10, 10}
		if p := st.Group("g").Ranges.Partition("t", TopicID{1}, 0); p != nil {
			got = [3]int64{p.Frontier.At(0).Offset, p.Frontier.At(keyless).Offset, p.Frontier.At(keyless + 1).Offset}
		}
		require.Equal(t, want, got, rule)
		require.Equal(t, rule, st.Group("g").Order)
	}
}
