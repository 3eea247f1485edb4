package transit

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestMembersLoseTheirPartitionsBeforeTheGuardMemberExpires(t *testing.T) {
	guarded := Route{Epoch: 1}
	r := newRig(t, guarded)
	require.NoError(t, r.consumerHeartbeat(1, []int32{0}))

	r.route = Route{Unknown: true, Expiring: true, Epoch: 1}
	require.ErrorIs(t, r.heartbeat(), kerr.UnknownMemberID)
	require.Equal(t, kerr.UnknownMemberID.Code, r.join("cooperative-sticky", 0).ErrorCode)
	resp := r.serve(&kmsg.ConsumerGroupHeartbeatRequest{Group: "g", MemberID: "m", MemberEpoch: 1, RebalanceTimeoutMillis: -1})
	require.Equal(t, new(kmsg.ConsumerGroupHeartbeatResponseAssignment), resp.(*kmsg.ConsumerGroupHeartbeatResponse).Assignment)
	resp = r.serve(&kmsg.StreamsGroupHeartbeatRequest{Group: "g", MemberID: "m", MemberEpoch: 1})
	require.Equal(t, kerr.UnknownMemberID.Code, resp.(*kmsg.StreamsGroupHeartbeatResponse).ErrorCode)

	r.route = guarded
	require.NoError(t, r.consumerHeartbeat(1, nil))
	require.NotNil(t, r.last.(*kmsg.ConsumerGroupHeartbeatRequest).SubscribedTopicNames, "a new leader must send the assignment again")
}
