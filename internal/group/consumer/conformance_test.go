package consumer_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/protocol"
	"github.com/coordinatord/coordinatord/test/grouptest"
)

// kafkaRequests returns a function that answers Kafka requests. The group g has the member a, which holds t-0 in epoch 2.
// test/interop/differential compares the same answers with a real broker's.
func kafkaRequests(t *testing.T) (*grouptest.World, func(kmsg.Request) kmsg.Response) {
	t.Helper()
	w := grouptest.NewWorld(t, group.DefaultConfig())
	w.TakeEffects(w.Leader.Lead(w.Now))
	w.Step(event.TopicSeen{Name: "t", ID: image.TopicID{1}, Partitions: 1})
	ask := func(msg kmsg.Request) (resp kmsg.Response) {
		req, err := protocol.New(msg, image.Client{}, func() string { return "00112233-4455-6677-8899-aabbccddeeff" })
		require.NoError(t, err)
		w.OnReply = func(r event.Reply) { resp = req.Answer(r.Result) }
		w.Step(req.Event(w.Request("client")))
		return resp
	}
	ask(&kmsg.ConsumerGroupHeartbeatRequest{
		Group: "g", MemberID: "a", RebalanceTimeoutMillis: 60000, SubscribedTopicNames: []string{"t"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	})
	w.Advance(time.Second)
	return w, ask
}

func joinGroupRequest(version, subscriptionVersion int16, rack *string) kmsg.Request {
	subscription := kmsg.ConsumerMemberMetadata{Version: subscriptionVersion, Topics: []string{"t"}, Rack: rack}
	return &kmsg.JoinGroupRequest{
		Version: version, Group: "g", SessionTimeoutMillis: 30000, RebalanceTimeoutMillis: 60000, ProtocolType: "consumer",
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription.AppendTo(nil)}},
	}
}

func TestClassicMemberGetsAShortID(t *testing.T) {
	for _, version := range []int16{3, 4} {
		_, ask := kafkaRequests(t)
		require.Equal(t, "ABEiM0RVZneImaq7zN3u_w", ask(joinGroupRequest(version, 0, nil)).(*kmsg.JoinGroupResponse).MemberID)
	}
}

func TestClassicMemberShowsItsRack(t *testing.T) {
	for _, c := range []struct {
		version     int16
		rack, shown *string
	}{{2, new("r"), nil}, {3, nil, nil}, {3, new("r"), new("r")}} {
		_, ask := kafkaRequests(t)
		ask(joinGroupRequest(3, c.version, c.rack))
		described := ask(&kmsg.ConsumerGroupDescribeRequest{Groups: []string{"g"}}).(*kmsg.ConsumerGroupDescribeResponse)
		require.Equal(t, c.shown, described.Groups[0].Members[1].RackID)
	}
}

func TestTxnCommitNamesAStaleEpochFromV6(t *testing.T) {
	for version, want := range map[int16]image.Code{5: image.IllegalGeneration, 6: image.StaleMemberEpoch} {
		w, _ := kafkaRequests(t)
		var code image.Code
		w.OnReply = func(r event.Reply) { code = r.Result.(*event.CommitResult).Code }
		w.Step(&event.TxnCommit{
			Txn: image.Txn{TransactionalID: "p"},
			Req: w.Request("a"), Version: version, Group: "g", MemberID: "a", Generation: 3,
			Topics: []image.OffsetTopic{{Name: "t", Partitions: []image.OffsetPartition{{}}}},
		})
		req, err := protocol.New(&kmsg.TxnOffsetCommitRequest{
			Version: version, Topics: []kmsg.TxnOffsetCommitRequestTopic{{Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{}}}},
		}, image.Client{}, nil)
		require.NoError(t, err)
		require.EqualValues(t, want, req.Fail(code).(*kmsg.TxnOffsetCommitResponse).Topics[0].Partitions[0].ErrorCode)
	}
}
