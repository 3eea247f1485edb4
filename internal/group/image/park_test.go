package image

import (
	"maps"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

// parkSamples adds the records of parked keys and replays to the others.
func parkSamples(id TopicID, others map[string]Record) map[string]Record {
	parked := *others["split_image_intervals"].(*GroupImage)
	shared, first := *parked.Shared, *parked.Shared.Partitions[0]
	first.Parks = []Park{
		{Slot: 77, Cause: ParkedByProbe, Offset: 1100, Since: 1764442800123, Lost: 3, DeliverBelow: 1050, DeliverUntil: 1764442920123},
		{Slot: 1<<32 - 1, Offset: -1},
	}
	shared.Partitions = append([]*PartitionImage{&first}, shared.Partitions[1:]...)
	parked.Shared = &shared
	samples := map[string]Record{
		"park_image": &parked,
		"park_update": &ParkUpdate{Group: "billing", Time: 1764442800123, Changes: []ParkChange{
			{Op: OpPark, Topic: "orders", ID: id, Partition: 2, Slot: 1<<32 - 1, Cause: ParkedWithJoined, Offset: -1},
			{Op: OpLose, Topic: "orders", ID: id, Slot: 77, From: 900, To: 1000, Lost: 2},
			{Op: OpDeliver, Topic: "orders", ID: id, Slot: 77, To: 1050, Until: 1764442920123},
			{Op: OpSkip, Topic: "orders", ID: id, Slot: 77, From: 900, To: 1101},
			{Op: OpRetry, Topic: "orders", ID: id, Slot: 77},
		}},
		"park_update_first": &ParkUpdate{Group: "billing", Time: 1764442800123, Changes: []ParkChange{
			{Op: OpPark, Topic: "orders", ID: id, Slot: 77, Offset: -1, First: 100, FirstKnown: true},
		}},
		"offset_reset": &OffsetCommit{
			Group: "billing", Precondition: Precondition{Generation: -1, Simple: true}, CommitTime: 1764442800123, ExpireTime: -1, Reset: true,
			Topics: []OffsetTopic{{Name: "orders", ID: id, Partitions: []OffsetPartition{{Offset: 1901, LeaderEpoch: -1}}}},
		},
		"park_options": &LaneSwitch{Group: "billing", Mode: lane.On, Options: &lane.Options{ParkAfter: time.Minute}},
		"shared_update_merge_range": &RangeUpdate{Group: "billing", Sequence: 304, Changes: []RangeChange{
			{Kind: ChangeMergeRange, Topic: "orders", ID: id, Range: keyrange.Range{Hi: 76}, Until: -1},
		}},
	}
	maps.Copy(samples, retrySamples(id, parked))
	maps.Copy(samples, replaySamples(id, others))
	return samples
}

func TestTheCapLowersNoSlotToAParkedOne(t *testing.T) {
	p := PartitionImage{Parks: []Park{{Slot: 0}, {Slot: 2}, {Slot: 3}}}
	for i := range uint32(8) {
		p.Frontier.Raise(keyrange.Range{Lo: i << 29, Hi: 1<<32 - 1}, keyrange.Position{Offset: 1000 + int64(i)})
	}
	for _, k := range p.Parks {
		p.Frontier.Reset(k.Range(), keyrange.Position{Offset: 10 + int64(k.Slot)})
	}
	p.capSteps(8)
	require.LessOrEqual(t, p.Frontier.Len(), 8)
	require.EqualValues(t, 1000, p.UnparkedFrontier().LowWatermark().Offset)
	for _, k := range p.Parks {
		require.EqualValues(t, 10+k.Slot, p.Frontier.At(k.Slot).Offset)
	}
}

func TestAParkedKeyDoesNotCountAsStuck(t *testing.T) {
	p := PartitionImage{Frontier: keyrange.NewFrontier(keyrange.Position{Offset: 1000}), LowSince: 1, Parks: []Park{{Slot: 7}}}
	stuckWith := func(slot uint32, offset int64) bool {
		p.Frontier.Reset(keyrange.Range{Lo: slot, Hi: slot}, keyrange.Position{Offset: offset})
		var s RangeStats
		s.add(&p)
		return s.OldestLow != 0
	}
	require.False(t, stuckWith(7, 10))
	require.False(t, stuckWith(99, 990), "the age is that of the parked key")
	require.True(t, stuckWith(99, 5))
}

func TestRecordsInFlightAreCheckedAgainstTheParks(t *testing.T) {
	st, id := New(nil), TopicID{1}
	st.Apply(&OffsetCommit{Group: "g", Precondition: Precondition{Simple: true}, Topics: []OffsetTopic{{Name: "t", ID: id, Partitions: []OffsetPartition{{Offset: 10}}}}})
	applies := func(c ParkChange) bool {
		c.Topic, c.ID = "t", id
		return !st.Apply(&ParkUpdate{Group: "g", Changes: []ParkChange{c}}).Stale
	}
	require.False(t, applies(ParkChange{Op: OpPark, Partition: 1}), "no commit")
	require.False(t, applies(ParkChange{Op: OpSkip, To: 20}), "not parked")
	for slot := range uint32(MaxParks + 1) {
		require.Equal(t, slot < MaxParks, applies(ParkChange{Op: OpPark, Slot: slot}))
	}
	require.False(t, applies(ParkChange{Op: OpSkip, From: 11, To: 20}), "offset 10 was not read")
	require.True(t, applies(ParkChange{Op: OpSkip, From: 10, To: 20}))
	require.False(t, applies(ParkChange{Op: OpSkip, From: 10, To: 20}), "repeated")
	st.Apply(&OffsetDelete{Group: "g", Topics: []PartitionSet{{Topic: "t", Partitions: []int32{0}}}, Expired: true, DropEmpty: true})
	require.Len(t, st.Group("g").Parked(), MaxParks)
}
