package transit

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/codec/streamsproto"
)

// Expires reports whether a daemon that has had no leader for so long must revoke the partitions of guarded groups, given the guard
// members' session. It does so in the second half. Afterwards it sends clients to the other daemons again, which may have a leader.
func Expires(leaderless, session time.Duration) bool {
	return leaderless >= session/2 && leaderless < session
}

// expire takes a member's partitions without asking a home.
func (c *Conn) expire(homes Homes, route Route, msg kmsg.Request) (kmsg.Response, error) {
	switch req := msg.(type) {
	case *kmsg.HeartbeatRequest:
		return &kmsg.HeartbeatResponse{Version: req.Version, ErrorCode: kerr.UnknownMemberID.Code}, nil
	case *kmsg.SyncGroupRequest:
		return &kmsg.SyncGroupResponse{Version: req.Version, ErrorCode: kerr.UnknownMemberID.Code}, nil
	case *kmsg.JoinGroupRequest:
		if req.MemberID != "" {
			return refuseJoin(req, kerr.UnknownMemberID.Code), nil
		}
	case *kmsg.StreamsGroupHeartbeatRequest:
		if req.MemberEpoch > 0 {
			return streamsproto.Refusal(req.Version, kerr.UnknownMemberID.Code, "the daemons have no leader, and the group may start on Kafka"), nil
		}
	case *kmsg.ConsumerGroupHeartbeatRequest:
		if req.MemberEpoch > 0 { // not fenced, for the sake of static members
			m := c.consumer(req)
			m.emptied = route.Epoch
			m.settled = false
			return &kmsg.ConsumerGroupHeartbeatResponse{
				Version: req.Version, MemberID: &req.MemberID, MemberEpoch: req.MemberEpoch, HeartbeatIntervalMillis: waitingIntervalMillis,
				Assignment: &kmsg.ConsumerGroupHeartbeatResponseAssignment{},
			}, nil
		}
	}
	return homes.Send(route, msg)
}
