package e2e

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// firstJoin starts the join of a new member of group g. The channel gets its error.
func firstJoin(t *testing.T, d *node) (memberID string, joined <-chan error) {
	t.Helper()
	client, ctx, result := kafkaClient(t, d.Bootstrap), testContext(t), make(chan error, 1)
	req := kmsg.JoinGroupRequest{
		Group: "g", MemberID: joinOnce(t, client, "g", "").MemberID, SessionTimeoutMillis: 60_000, RebalanceTimeoutMillis: 60_000, ProtocolType: "consumer",
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: (&kmsg.ConsumerMemberMetadata{Topics: []string{"t"}}).AppendTo(nil)}},
	}
	go func() {
		resp, err := req.RequestWith(ctx, seed{client})
		if err == nil {
			err = kerr.ErrorForCode(resp.ErrorCode)
		}
		result <- err
	}()
	return req.MemberID, result
}

func TestALeaveDoesNotEndTheFirstJoinOfAnotherMember(t *testing.T) {
	t.Parallel()
	_, d, _, daemon := bothSides(t, "--group.initial.rebalance.delay.ms=2000")
	_, joined := firstJoin(t, d)
	leaver, _ := firstJoin(t, d)
	daemon.awaitMembers("g", 2)
	leave := kmsg.LeaveGroupRequest{Group: "g", Members: []kmsg.LeaveGroupRequestMember{{MemberID: leaver}}}
	_, err := leave.RequestWith(testContext(t), seed{kafkaClient(t, d.Bootstrap)})
	require.NoError(t, err)
	require.NoError(t, <-joined)
}

func TestTheWaitForTheGuardMemberEndsWithinTheRebalanceTimeout(t *testing.T) {
	t.Parallel()
	cluster, d, _, _ := bothSides(t, "--group.initial.rebalance.delay.ms=0")
	cluster.ControlKey(int16(kmsg.JoinGroup), func(kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		return nil, nil, true
	})
	client := seed{kafkaClient(t, d.Bootstrap)}
	join := kmsg.JoinGroupRequest{
		Group: "g", InstanceID: new("i"), SessionTimeoutMillis: 60_000, RebalanceTimeoutMillis: 4000, ProtocolType: "consumer",
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: (&kmsg.ConsumerMemberMetadata{Topics: []string{"t"}}).AppendTo(nil)}},
	}
	joined, err := join.RequestWith(testContext(t), client)
	require.NoError(t, err)
	sync := kmsg.SyncGroupRequest{Group: "g", MemberID: joined.MemberID, Generation: joined.Generation, ProtocolType: joined.ProtocolType, Protocol: joined.Protocol}
	synced, err := sync.RequestWith(testContext(t), client)
	require.NoError(t, err)
	require.Zero(t, synced.ErrorCode)
}
