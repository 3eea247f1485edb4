package transit

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
)

// rig is a connection whose homes respond to everything with one error code.
type rig struct {
	t          *testing.T
	conn       Conn
	route      Route
	code       int16
	partitions int32 // of every topic; 0: none has lanes
	last       kmsg.Request
}

func newRig(t *testing.T, route Route) *rig {
	return &rig{t: t, conn: Conn{Members: new(Members)}, route: route}
}

func (r *rig) Route() Route { return r.route }

func (r *rig) RealPartitions(string) (int32, bool) { return r.partitions, r.partitions > 0 }

func (r *rig) Send(_ Route, req kmsg.Request) (kmsg.Response, error) {
	r.last = req
	switch req := req.(type) {
	case *kmsg.HeartbeatRequest:
		return &kmsg.HeartbeatResponse{ErrorCode: r.code}, nil
	case *kmsg.ConsumerGroupHeartbeatRequest:
		return &kmsg.ConsumerGroupHeartbeatResponse{ErrorCode: r.code}, nil
	case *kmsg.JoinGroupRequest:
		return &kmsg.JoinGroupResponse{ErrorCode: r.code, MemberID: req.MemberID, Protocol: &req.Protocols[0].Name}, nil
	}
	return req.ResponseKind(), nil
}

func (r *rig) serve(req kmsg.Request) kmsg.Response {
	resp, err := r.conn.Serve(r.t.Context(), r, req)
	require.NoError(r.t, err)
	return resp
}

func (r *rig) heartbeat() error {
	return kerr.ErrorForCode(r.serve(&kmsg.HeartbeatRequest{Group: "g", MemberID: "m", Generation: 7}).(*kmsg.HeartbeatResponse).ErrorCode)
}

func (r *rig) join(protocol string, owned ...int32) *kmsg.JoinGroupResponse {
	s := kmsg.ConsumerMemberMetadata{Version: 2, Generation: 7, OwnedPartitions: []kmsg.ConsumerMemberMetadataOwnedPartition{{Topic: "t", Partitions: owned}}}
	return r.serve(&kmsg.JoinGroupRequest{
		Group: "g", MemberID: "m", ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: protocol, Metadata: s.AppendTo(nil)}},
	}).(*kmsg.JoinGroupResponse)
}

// consumerHeartbeat states all fields, or none if owned is nil.
func (r *rig) consumerHeartbeat(epoch int32, owned []int32) error {
	req := &kmsg.ConsumerGroupHeartbeatRequest{Group: "g", MemberID: "m", MemberEpoch: epoch, RebalanceTimeoutMillis: -1}
	if owned != nil {
		req.RebalanceTimeoutMillis = 1000
		req.SubscribedTopicNames = []string{"t"}
		req.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{{Partitions: owned}}
	}
	return kerr.ErrorForCode(r.serve(req).(*kmsg.ConsumerGroupHeartbeatResponse).ErrorCode)
}

func (r *rig) released() uint64 { return r.conn.Members.Report("g")[0].Released }

var takeover = Route{Kafka: true, Revoke: true, Epoch: 2}

func TestAClientThatItsHomeDeniesIsNotNoted(t *testing.T) {
	r := newRig(t, takeover)
	r.code = kerr.GroupAuthorizationFailed.Code
	require.ErrorIs(t, r.heartbeat(), kerr.GroupAuthorizationFailed)
	require.Equal(t, r.code, r.join("range").ErrorCode)
	require.ErrorIs(t, r.consumerHeartbeat(1, []int32{}), kerr.GroupAuthorizationFailed)
	require.Empty(t, r.conn.Members.Report("g"))
}

func TestAnEmptiedMemberMustJoinAgain(t *testing.T) {
	r := newRig(t, takeover)
	require.EqualValues(t, 7, r.join("own", 0).Generation, "without a heartbeat at this gateway")
	require.Zero(t, r.released())
	r.route.Revoke = false
	require.ErrorIs(t, r.heartbeat(), kerr.RebalanceInProgress)
	r.join("own")
	require.NoError(t, r.heartbeat())
}

func TestAHeartbeatEndsARelease(t *testing.T) {
	r := newRig(t, takeover)
	require.Equal(t, kerr.NotCoordinator.Code, r.join("range").ErrorCode, "after its hold")
	require.Equal(t, takeover.Epoch, r.released())
	require.ErrorIs(t, r.heartbeat(), kerr.RebalanceInProgress)
	require.Zero(t, r.released())
}

func TestAnIsolatedDaemonPassesOnlyGroupsThatItSeesRunning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Route{Kafka: true, Epoch: 1})
		require.NoError(t, r.heartbeat())
		require.Equal(t, r.route, r.route.WhenIsolated(r.conn.Members.Report("g")))
		require.True(t, takeover.WhenIsolated(r.conn.Members.Report("g")).Unknown)
		r.code = kerr.UnknownMemberID.Code
		time.Sleep(runningFor)
		require.Error(t, r.heartbeat())
		require.True(t, r.route.WhenIsolated(r.conn.Members.Report("g")).Unknown)
	})
}

func TestKafkaStreamsKeepsItsAssignment(t *testing.T) {
	r := newRig(t, takeover)
	require.NotEqual(t, gatewayLeader, r.join("stream", 0).LeaderID)
	require.NoError(t, r.heartbeat())
	require.Zero(t, r.released())
}

func TestAConsumerIsHandedOverWithoutAFatalError(t *testing.T) {
	r := newRig(t, takeover)
	require.ErrorIs(t, r.consumerHeartbeat(1, nil), kerr.NotCoordinator, "its partitions are not known")
	require.NoError(t, r.consumerHeartbeat(1, []int32{0}))
	require.NoError(t, r.consumerHeartbeat(1, nil))
	require.Zero(t, r.released())
	require.NoError(t, r.consumerHeartbeat(1, []int32{}))
	require.Equal(t, takeover.Epoch, r.released())
	require.ErrorIs(t, r.consumerHeartbeat(0, []int32{}), kerr.CoordinatorLoadInProgress)

	r.code = kerr.GroupIDNotFound.Code
	require.NoError(t, r.consumerHeartbeat(1, nil), "removed from the old home")
	r.route = Route{Epoch: 2}
	require.ErrorIs(t, r.consumerHeartbeat(1, nil), kerr.UnknownMemberID)
}

func TestAnAbandonedHandOverAsksForTheConsumersAssignment(t *testing.T) {
	r := newRig(t, takeover)
	require.NoError(t, r.consumerHeartbeat(1, []int32{}))
	r.route.Revoke = false
	require.NoError(t, r.consumerHeartbeat(1, nil))
	sent := r.last.(*kmsg.ConsumerGroupHeartbeatRequest)
	require.EqualValues(t, 1000, sent.RebalanceTimeoutMillis)
	require.NotNil(t, sent.SubscribedTopicNames)
	require.NotNil(t, sent.Topics)
}

func TestALeaderOnKafkaAssignsNoLanes(t *testing.T) {
	r := newRig(t, Route{Kafka: true})
	r.partitions = 2
	assignment := func(member string, numbers ...int32) kmsg.SyncGroupRequestGroupAssignment {
		encoded := consumerproto.EncodeAssignment([]consumerproto.PartitionSet{{Topic: "t", Partitions: numbers}})
		return kmsg.SyncGroupRequestGroupAssignment{MemberID: member, MemberAssignment: encoded}
	}
	type all = []kmsg.SyncGroupRequestGroupAssignment
	r.join("range")
	r.serve(&kmsg.SyncGroupRequest{Group: "g", MemberID: "m", GroupAssignment: all{assignment("m", 0, 1, 2), assignment("n", 3, 4, 5)}})
	require.Equal(t, all{assignment("m", 0), assignment("n", 1)}, r.last.(*kmsg.SyncGroupRequest).GroupAssignment)
	require.NoError(t, r.heartbeat())
	r.partitions = 3
	require.ErrorIs(t, r.heartbeat(), kerr.RebalanceInProgress)
}

func TestTheLatestReportOfAMemberCounts(t *testing.T) {
	stale := []Member{{ID: "a", Age: time.Second}, {ID: "b", Age: time.Minute}}
	current := []Member{{ID: "b", Released: 2, Age: time.Second}, {ID: "a", Released: 2, Age: time.Minute}}
	require.Equal(t, []Member{stale[0], current[0]}, Merge(current, stale))
}

func TestNotesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m Members
		group := strings.Repeat("g", 1<<15)
		for i := range 2000 {
			m.update(memberKey{group, fmt.Sprint(i)}, func(*note) {})
		}
		require.Less(t, len(m.Report(group)), maxNoteBytes/len(group))
		time.Sleep(memberMemory)
		m.update(memberKey{group, "new"}, func(*note) {})
		require.Equal(t, []Member{{ID: "new"}}, m.Report(group))
		require.Equal(t, memberKey{group, "new"}.size(), m.bytes)
	})
}

func TestAMemberThatWaitsInItsFirstJoinHasNoUnseenPast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Route{Kafka: true, Epoch: 1})
		r.code = kerr.MemberIDRequired.Code
		r.join("range")
		time.Sleep(time.Second)
		require.Equal(t, time.Second, r.conn.Members.Report("g")[0].Joined)
	})
}
