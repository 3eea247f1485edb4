package report

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/keyrange"
)

// A process with several workers reads a partition once for all of them, so it counts once.
func TestReadAmplificationCountsMembers(t *testing.T) {
	const half = 1 << 31
	low, high := keyrange.Range{Hi: half - 1}, keyrange.Range{Lo: half, Hi: 1<<32 - 1}
	held := func(r keyrange.Range, worker, member string) event.DescribedRange {
		return event.DescribedRange{Range: r, Worker: worker, MemberID: member, Lease: 1, State: event.RangeOwned}
	}
	d := &event.RangeDescription{Partitions: []event.DescribedPartition{
		{Topic: "t", Partition: 0, Ranges: []event.DescribedRange{held(low, "a0", "a"), held(high, "a1", "a")}},
		{Topic: "t", Partition: 1, Ranges: []event.DescribedRange{held(low, "a1", "a"), held(high, "b0", "b")}},
		{Topic: "t", Partition: 2, Ranges: []event.DescribedRange{{Range: keyrange.Whole(), State: event.RangeFree}}},
	}}
	require.InDelta(t, 1.5, rangeGroupJSON(d, nil).ReadAmplification, 1e-9)
	d.Partitions = d.Partitions[2:]
	require.Zero(t, rangeGroupJSON(d, nil).ReadAmplification, "nobody reads anything")
}

// TestViewsOfATopicThatWasCreatedAnew: what the group has of the topic that had the name before says nothing of the new one.
func TestViewsOfATopicThatWasCreatedAnew(t *testing.T) {
	before, now := image.TopicID{1}, image.TopicID{2}
	partition := func(id image.TopicID, offset int64) event.DescribedPartition {
		at := keyrange.Position{Offset: offset}
		return event.DescribedPartition{Topic: "t", ID: id, Low: at, High: at, Steps: []keyrange.Step{{Position: at}}, LogEnd: -1}
	}
	frontier := func(d *event.RangeDescription) int64 {
		k := httpapi.Key{Topic: "t", Frontier: -1}
		findSlot(&k, d, now)
		return k.Frontier
	}
	d := &event.RangeDescription{Partitions: []event.DescribedPartition{partition(before, 8)}}
	require.EqualValues(t, -1, frontier(d))
	d.Partitions = append(d.Partitions, partition(now, 3))
	require.EqualValues(t, 3, frontier(d))
	require.EqualValues(t, 5, frontier(&event.RangeDescription{Partitions: []event.DescribedPartition{partition(image.TopicID{}, 5)}}),
		"it was committed before Kafka told an id")

	s := rangeGroupJSON(d, logEnds{endOf("t", now, 0): 20})
	require.Nil(t, s.Partitions[0].LogEnd)
	require.EqualValues(t, 20, *s.Partitions[1].LogEnd)
}

func TestGroupJSON(t *testing.T) {
	classic := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: "t", Partitions: []int32{0, 1}}}}
	ranges := &image.RangeAssignment{Topics: []image.AssignedTopic{{Topic: "t", Partitions: []image.AssignedPartition{{Partition: 2}}}}}
	id := image.TopicID{1}
	g := groupJSON(&coordinator.Description{
		Members: []event.DescribedMember{
			{MemberID: "a", InstanceID: new("i"), Client: image.Client{ID: "c", Host: "/h"}, Heard: 1000, Assignment: classic.AppendTo(nil)},
			{Shared: ranges},
			{Assignment: []byte("of another protocol")},
			{},
		},
		Offsets: []event.FetchedTopic{{Topic: "t", ID: id, Partitions: []event.FetchedPartition{{Offset: 4}, {Partition: 1, Offset: 12}, {Partition: 2}}}},
	}, logEnds{endOf("t", id, 0): 10, endOf("t", id, 1): 10})
	require.Equal(t, httpapi.Member{
		MemberID: "a", InstanceID: "i", ClientID: "c", Host: "/h", LastHeard: time.Unix(1, 0).UTC(),
		Assignment: []httpapi.TopicPartition{{Topic: "t", Partitions: []int32{0, 1}}},
	}, g.Members[0])
	require.Equal(t, []httpapi.TopicPartition{{Topic: "t", Partitions: []int32{2}}}, g.Members[1].Assignment)
	require.Empty(t, g.Members[2].Assignment)
	require.Empty(t, g.Members[3].Assignment)
	require.EqualValues(t, 6, g.Lag, "a commit beyond the end has no lag")
	require.True(t, g.LagPartial)
	require.Nil(t, g.Offsets[2].Lag)
}
