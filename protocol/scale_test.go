package protocol

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

const scaledMember = "app-StreamThread-1-consumer"

var scaledInput = soleTopic{"t", image.TopicID{1}, 3}

// resolveScaled prepares a request while the group g reads scaledInput with a factor.
func resolveScaled(t *testing.T, msg kmsg.Request, clientID string, factor int32) Request {
	t.Helper()
	req, err := New(msg, image.Client{ID: clientID}, nil)
	require.NoError(t, err)
	q := Question{Apps: scale.Apps{{
		Name: "g", Factor: factor, ClientIDs: []string{"app"}, Inputs: []scale.Input{{Topic: "t", ID: scaledInput.ID, Partitions: 3}},
	}}}
	req.(Questioner).Question(&q, func(string) bool { return false })
	require.True(t, q.Topics[0].Fits(Topic(scaledInput)), "a virtual partition must not cost a Metadata request")
	req.(Questioner).Accept(Answer{Topics: scaledInput})
	return req
}

func TestCommitsOfAScaledApplication(t *testing.T) {
	stored := []image.OffsetPartition{{Partition: 2, LeaderEpoch: 4}, {Partition: 5, LeaderEpoch: -1}}
	for _, version := range []int16{9, 10} {
		msg := &kmsg.OffsetCommitRequest{Version: version, Group: "g", Topics: []kmsg.OffsetCommitRequestTopic{{
			Topic: "t", TopicID: scaledInput.ID, Partitions: []kmsg.OffsetCommitRequestTopicPartition{
				{Partition: 2, LeaderEpoch: scale.Mark(4, 2)}, {Partition: 5, LeaderEpoch: scale.Mark(-1, 2)}, {Partition: 6},
			},
		}}}
		require.Equal(t, stored, resolveScaled(t, msg, scaledMember, 2).Event(1).(*event.Commit).Topics[0].Partitions)
		msg.Generation = -1
		require.Equal(t, stored[:1], resolveScaled(t, msg, "tool", 2).Event(1).(*event.Commit).Topics[0].Partitions)
	}
	txn := &kmsg.TxnOffsetCommitRequest{Version: 3, Group: "g", Generation: -1, Topics: []kmsg.TxnOffsetCommitRequestTopic{{
		Topic: "t", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Partition: 5, LeaderEpoch: scale.Mark(-1, 2)}},
	}}}
	require.Equal(t, stored[1:], resolveScaled(t, txn, "producer", 2).Event(1).(*event.TxnCommit).Topics[0].Partitions)

	for _, changed := range []soleTopic{{"t", scaledInput.ID, 4}, {"t", image.TopicID{2}, 3}} {
		req := resolveScaled(t, txn, "producer", 2)
		req.(Questioner).Accept(Answer{Topics: changed})
		require.Nil(t, req.Event(1))
		require.EqualValues(t, image.IllegalGeneration, req.Answer(nil).(*kmsg.TxnOffsetCommitResponse).Topics[0].Partitions[0].ErrorCode)
	}
}

func TestOffsetFetchOfAScaledApplication(t *testing.T) {
	type offset = event.FetchedPartition
	none := func(partition int32, code image.Code) offset {
		return offset{Partition: partition, Offset: -1, LeaderEpoch: -1, Code: code}
	}
	stored := []offset{
		{Partition: 0, Offset: 9},
		{Partition: 1, Offset: 9},
		none(2, image.None),
		{Partition: 3, Offset: 5, LeaderEpoch: 1},
		none(4, image.None), none(5, image.UnstableOffsetCommit),
	}
	request := func(partitions ...int32) *kmsg.OffsetFetchRequest {
		return &kmsg.OffsetFetchRequest{Version: 7, Group: "g", Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "t", Partitions: partitions}}}
	}
	fetch := func(clientID string, partitions ...int32) (got []offset) {
		req, topic := resolveScaled(t, request(partitions...), clientID, 2), event.FetchedTopic{Topic: "t"}
		for _, p := range req.Event(1).(event.Fetch).Groups[0].Topics[0].Partitions {
			topic.Partitions = append(topic.Partitions, stored[p])
		}
		resp := req.Answer(event.FetchResult{Groups: []event.FetchedGroup{{Group: "g", Topics: []event.FetchedTopic{topic}}}})
		for _, p := range resp.(*kmsg.OffsetFetchResponse).Topics[0].Partitions {
			got = append(got, offset{Partition: p.Partition, Offset: p.Offset, LeaderEpoch: p.LeaderEpoch, Code: image.Code(p.ErrorCode)})
		}
		return got
	}
	require.Equal(t, []offset{{Partition: 3, Offset: 5, LeaderEpoch: scale.Mark(1, 2)}, stored[4]}, fetch(scaledMember, 3, 4))
	lowest := offset{Offset: 5, LeaderEpoch: 1}
	require.Equal(t, []offset{lowest, none(1, 0), none(2, image.UnstableOffsetCommit), none(3, 0), none(-1, 0)}, fetch("tool", 0, 1, 2, 3, -1))
	require.Equal(t, []offset{lowest}, lowestOffsets([]offset{stored[0], stored[1], stored[3]}, &scale.Input{Partitions: 3}, 2, nil), "all topics")

	huge := request(0, 1, 2)
	huge.Topics = slices.Repeat(huge.Topics, 1000)
	req := resolveScaled(t, huge, "tool", 1000)
	require.Nil(t, req.Event(1))
	require.EqualValues(t, image.InvalidRequest, req.Answer(nil).(*kmsg.OffsetFetchResponse).ErrorCode)
}
