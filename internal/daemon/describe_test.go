package daemon

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/group"
	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/httpapi"
	"github.com/coordinatord/coordinatord/keyrange"
)

// A process with several workers reads a partition once for all of them, so it counts once.
func TestReadAmplificationCountsMembers(t *testing.T) {
	const half = 1 << 31
	low, high := keyrange.Range{Hi: half - 1}, keyrange.Range{Lo: half, Hi: 1<<32 - 1}
	held := func(r keyrange.Range, worker, member string) group.DescribedRange {
		return group.DescribedRange{Range: r, Worker: worker, MemberID: member, Lease: 1, State: group.RangeOwned}
	}
	d := &group.SharedDescription{Partitions: []group.DescribedPartition{
		{Topic: "t", Partition: 0, Ranges: []group.DescribedRange{held(low, "a0", "a"), held(high, "a1", "a")}},
		{Topic: "t", Partition: 1, Ranges: []group.DescribedRange{held(low, "a1", "a"), held(high, "b0", "b")}},
		{Topic: "t", Partition: 2, Ranges: []group.DescribedRange{{Range: keyrange.Whole(), State: group.RangeFree}}},
	}}
	require.InDelta(t, 1.5, rangeGroupJSON(d, nil).ReadAmplification, 1e-9)
	d.Partitions = d.Partitions[2:]
	require.Zero(t, rangeGroupJSON(d, nil).ReadAmplification, "nobody reads anything")
}

// TestViewsOfATopicThatWasCreatedAnew: what the group has of the topic that had the name before says nothing of the new one.
func TestViewsOfATopicThatWasCreatedAnew(t *testing.T) {
	before, now := group.TopicID{1}, group.TopicID{2}
	partition := func(id group.TopicID, offset int64) group.DescribedPartition {
		at := keyrange.Position{Offset: offset}
		return group.DescribedPartition{Topic: "t", ID: id, Low: at, High: at, Steps: []group.AssignedStep{{Position: at}}, LogEnd: -1}
	}
	frontier := func(d *group.SharedDescription) int64 {
		k := httpapi.Key{Topic: "t", Frontier: -1}
		findSlot(&k, d, now)
		return k.Frontier
	}
	d := &group.SharedDescription{Partitions: []group.DescribedPartition{partition(before, 8)}}
	require.EqualValues(t, -1, frontier(d))
	d.Partitions = append(d.Partitions, partition(now, 3))
	require.EqualValues(t, 3, frontier(d))
	require.EqualValues(t, 5, frontier(&group.SharedDescription{Partitions: []group.DescribedPartition{partition(group.TopicID{}, 5)}}),
		"it was committed before Kafka told an id")

	s := rangeGroupJSON(d, logEnds{endOf("t", now, 0): 20})
	require.Nil(t, s.Partitions[0].LogEnd)
	require.EqualValues(t, 20, *s.Partitions[1].LogEnd)
}

func TestGroupJSON(t *testing.T) {
	classic := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: "t", Partitions: []int32{0, 1}}}}
	ranges := &group.SharedAssignment{Topics: []group.AssignedTopic{{Topic: "t", Partitions: []group.AssignedPartition{{Partition: 2}}}}}
	id := group.TopicID{1}
	g := groupJSON(&coordinator.Description{
		DescribedGroup: group.DescribedGroup{Members: []group.DescribedMember{
			{MemberID: "a", InstanceID: new("i"), Client: group.Client{ID: "c", Host: "/h"}, Heard: 1000, Assignment: classic.AppendTo(nil)},
			{Shared: ranges},
			{Assignment: []byte("of another protocol")},
			{},
		}},
		Offsets: []group.FetchedTopic{{Topic: "t", ID: id, Partitions: []group.FetchedPartition{{Offset: 4}, {Partition: 1, Offset: 12}, {Partition: 2}}}},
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
