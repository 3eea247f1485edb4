package transit

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const lease = 10 * time.Second

func TestOnlyTheMembersOfAnOrderRevoke(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, onKafka)
		r.conn.Members.Follow(Order{Group: "g", Members: []string{"other"}, Lease: lease, Kafka: true})
		require.NoError(t, r.heartbeat())
		r.conn.Members.Follow(Order{Group: "g", Members: []string{"m"}, Lease: lease})
		require.NoError(t, r.heartbeat(), "the order is for the other home")
		r.conn.Members.Follow(Order{Group: "g", Members: []string{"m"}, Lease: lease, Kafka: true})
		require.ErrorIs(t, r.heartbeat(), kerr.RebalanceInProgress)
		r.join("range")
		require.Equal(t, onKafka.Epoch, r.conn.Members.Report("g")[0].Released)
		time.Sleep(lease)
		require.NoError(t, r.heartbeat())
		require.Zero(t, r.conn.Members.Report("g")[0].Released)
	})
}

func TestAReturnThatIsCalledOffCausesNoRebalanceBesideASlowMember(t *testing.T) {
	calledOff := func(t *testing.T) *rig {
		r := newRig(t, Route{Revoke: true, Epoch: 2})
		require.ErrorIs(t, r.heartbeat(), kerr.RebalanceInProgress)
		r.conn.Members.Follow(Order{Group: "g", Members: []string{"slow"}, Lease: lease, Protocol: "range", Generation: 7})
		r.route = Route{Epoch: 3}
		return r
	}
	join, heartbeat := &kmsg.JoinGroupRequest{Group: "g", MemberID: "m"}, &kmsg.HeartbeatRequest{Group: "g", MemberID: "m", Generation: 7}
	synctest.Test(t, func(t *testing.T) {
		r := calledOff(t)
		require.Equal(t, joinAsFollower(join, "range", 7), r.serve(join))
		require.Nil(t, r.serve(&kmsg.SyncGroupRequest{Group: "g", MemberID: "m"}), "the daemon repeats the assignment")
		require.Nil(t, r.serve(heartbeat))
		time.Sleep(lease)
		require.ErrorIs(t, r.heartbeat(), kerr.RebalanceInProgress, "the daemon has yet to see the join")
		require.Nil(t, r.serve(join))
		require.Nil(t, r.serve(heartbeat))

		r = calledOff(t)
		r.code = kerr.RebalanceInProgress.Code
		require.Nil(t, r.serve(join), "the daemon's group waits for it")
	})
}
