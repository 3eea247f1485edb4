package protocol

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

// soleTopic is a [Lookup] of one topic.
type soleTopic Topic

func (s soleTopic) ByName(name string) (Topic, bool)    { return Topic(s), name == s.Name }
func (s soleTopic) ByID(id image.TopicID) (Topic, bool) { return Topic(s), id == s.ID }

func TestCommitsOfLaneNumbers(t *testing.T) {
	id := image.TopicID{1}
	half, _ := lane.Halves(keyrange.Whole())
	tables := lane.NewTables([]*lane.Table{{Topic: "t", ID: id, Partitions: 3, First: 100, Lanes: []lane.Lane{{Partition: 2, Range: half}}}})
	commit := func(isRange bool, topic Topic, numbers ...int32) (*event.Commit, map[int32]image.Code) {
		msg := &kmsg.OffsetCommitRequest{Version: 8, Group: "g", Topics: []kmsg.OffsetCommitRequestTopic{{Topic: "t"}}}
		for _, n := range numbers {
			msg.Topics[0].Partitions = append(msg.Topics[0].Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: n, Offset: 7, LeaderEpoch: 4})
		}
		c := newOffsetCommit(msg)
		c.Question(&Question{Lanes: tables}, func(string) bool { return isRange })
		c.Accept(Answer{Topics: soleTopic(topic)})
		ev, _ := c.Event(1).(*event.Commit)
		codes := make(map[int32]image.Code)
		for _, p := range c.Answer(&event.CommitResult{}).(*kmsg.OffsetCommitResponse).Topics[0].Partitions {
			codes[p.Partition] = image.Code(p.ErrorCode)
		}
		return ev, codes
	}
	const unknown = image.UnknownTopicOrPartition

	ev, codes := commit(true, Topic{"t", id, 3}, 0, 50, 100, 101)
	require.Equal(t, map[int32]image.Code{0: 0, 50: unknown, 100: 0, 101: unknown}, codes, "blanks were never handed out")
	require.EqualValues(t, 2, ev.Topics[0].Partitions[1].Partition)
	require.Equal(t, []event.PartitionRanges{{}, {
		Lane: true, Number: 100, Form: image.CommitFine, Entries: []keyrange.CommitRange{{Range: half, Position: keyrange.Position{Offset: 7, LeaderEpoch: 4}}},
	}}, ev.Ranges)

	ev, _ = commit(false, Topic{"t", id, 3}, 0, 100)
	require.True(t, ev.Ranges[1].Lane, "another group refuses the lane itself")
	_, codes = commit(false, Topic{"t", id, 200}, 2, 50, 101)
	require.Equal(t, map[int32]image.Code{2: 0, 50: unknown, 101: unknown}, codes, "growth into the lanes is still hidden")
	_, codes = commit(true, Topic{"t", image.TopicID{2}, 3}, 100)
	require.Equal(t, map[int32]image.Code{100: unknown}, codes, "a recreated topic has no lanes")
}

// A Java consumer may be shown the blanks, assign itself all partitions, and commit all its positions.
func TestAReaderOfDeadLettersMayCommitTheStartOfABlank(t *testing.T) {
	id := image.TopicID{1}
	table := &lane.Table{Topic: "t-dlt", ID: id, Partitions: 1, First: 100}
	table.Show(lane.ProducersAt("/h"), 128)
	for absent, want := range map[image.Code][]int16{image.None: {0, 0, 3, 3, 3, 0}, image.CoordinatorNotAvailable: {15, 15, 15, 15, 15, 0}} {
		c := newOffsetCommit(&kmsg.OffsetCommitRequest{Version: 8, Group: "g", Topics: []kmsg.OffsetCommitRequestTopic{{
			Topic: "t-dlt",
			Partitions: []kmsg.OffsetCommitRequestTopicPartition{
				{Partition: 1}, {Partition: 127}, {Partition: 128}, {Partition: -1}, {Partition: 2, Offset: 7}, {Partition: 0, Offset: 7},
			},
		}}})
		c.Question(&Question{Lanes: lane.NewTables([]*lane.Table{table})}, func(string) bool { return false })
		c.Accept(Answer{Topics: soleTopic{"t-dlt", id, 1}, Absent: absent})
		require.Equal(t, []image.OffsetPartition{{Offset: 7}}, c.Event(1).(*event.Commit).Topics[0].Partitions)
		var codes []int16
		for _, p := range c.Answer(&event.CommitResult{}).(*kmsg.OffsetCommitResponse).Topics[0].Partitions {
			codes = append(codes, p.ErrorCode)
		}
		require.Equal(t, want, codes)
	}
}

func TestAnOffsetFetchKnowsWhetherItNamesOnlyLanes(t *testing.T) {
	id := image.TopicID{1}
	half, _ := lane.Halves(keyrange.Whole())
	tables := lane.NewTables([]*lane.Table{{Topic: "t", ID: id, Partitions: 3, First: 100, Lanes: []lane.Lane{{Range: half}}}})
	for _, version := range []int16{7, offsetFetchBatched, offsetFetchTopicIDs} {
		onlyLanes := func(topics ...kmsg.OffsetFetchRequestGroupTopic) bool {
			msg := &kmsg.OffsetFetchRequest{Version: version, Group: "g", Groups: []kmsg.OffsetFetchRequestGroup{{Group: "g", Topics: topics}}}
			for _, topic := range topics {
				msg.Topics = append(msg.Topics, kmsg.OffsetFetchRequestTopic{Topic: topic.Topic, Partitions: topic.Partitions})
			}
			q := Question{Lanes: tables}
			newOffsetFetch(msg, image.Client{}).Question(&q, nil)
			return q.OnlyLanes
		}
		numbers := func(n ...int32) kmsg.OffsetFetchRequestGroupTopic {
			return kmsg.OffsetFetchRequestGroupTopic{Topic: "t", TopicID: id, Partitions: n}
		}
		other := kmsg.OffsetFetchRequestGroupTopic{Topic: "wide", TopicID: image.TopicID{2}, Partitions: []int32{100}}
		require.True(t, onlyLanes(numbers(100)), "v%d", version)
		require.False(t, onlyLanes(numbers(100, 0)), "v%d: a real partition", version)
		require.False(t, onlyLanes(numbers(101)), "v%d: a blank", version)
		require.False(t, onlyLanes(numbers(100), other), "v%d: a topic without lanes", version)
		require.False(t, onlyLanes(), "v%d: all topics", version)
	}
}
