package transit

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
)

var onKafka = Route{Kafka: true, Epoch: 1}

// assign sends the SyncGroup of a leader.
func (r *rig) assign(partitions ...int32) error {
	assignment := consumerproto.EncodeAssignment([]consumerproto.PartitionSet{{Topic: "t", Partitions: partitions}})
	req := &kmsg.SyncGroupRequest{Group: "g", MemberID: "m", GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{{MemberAssignment: assignment}}}
	return kerr.ErrorForCode(r.serve(req).(*kmsg.SyncGroupResponse).ErrorCode)
}

func (r *rig) joinReachesKafka() bool {
	require.Equal(r.t, r.code, r.join("own").ErrorCode)
	return r.last.Key() == int16(kmsg.JoinGroup)
}

// abandoned returns a member that had owned some partitions before its last rebalance, after a takeover has told it to rejoin.
func abandoned(t *testing.T, owned ...int32) *rig {
	r := newRig(t, onKafka)
	r.join("own", owned...)
	require.NoError(t, r.assign(0))
	r.route = takeover
	require.ErrorIs(t, r.heartbeat(), kerr.RebalanceInProgress)
	r.route = Route{Kafka: true, Epoch: 3}
	return r
}

func TestAnAbandonedTakeoverCausesNoRebalance(t *testing.T) {
	r := abandoned(t)
	require.False(t, r.joinReachesKafka())
	require.NoError(t, r.assign(0))
	require.True(t, r.joinReachesKafka(), "a join of the member's own")
}

func TestKafkaSeesTheJoinsThatItNeeds(t *testing.T) {
	require.True(t, abandoned(t, 0).joinReachesKafka(), "the second round of a cooperative rebalance")

	r := abandoned(t)
	r.code = kerr.RebalanceInProgress.Code
	require.True(t, r.joinReachesKafka(), "a rebalance")

	r = abandoned(t)
	require.False(t, r.joinReachesKafka())
	require.ErrorIs(t, r.assign(0, 1), kerr.RebalanceInProgress)
	require.True(t, r.joinReachesKafka(), "a topic has grown")

	r = abandoned(t)
	join := &kmsg.JoinGroupRequest{Group: "g", MemberID: "m", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "own", Metadata: consumerproto.EncodeSubscription([]string{"u"})}}}
	r.serve(join)
	require.Same(t, join, r.last, "another subscription")
}

func TestAMemberGetsNoPartitionsDuringATakeover(t *testing.T) {
	r := newRig(t, onKafka)
	r.join("range")
	r.route = takeover
	require.ErrorIs(t, r.assign(0), kerr.RebalanceInProgress)
}

func TestAMemberIsNotedBeforeItsFirstJoinEnds(t *testing.T) {
	r := newRig(t, onKafka)
	r.code = kerr.MemberIDRequired.Code
	r.join("range")
	require.Len(t, r.conn.Members.Report("g"), 1)
}
