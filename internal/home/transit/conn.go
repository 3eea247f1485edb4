package transit

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Conn is the state of one client connection. It is not safe for concurrent use.
type Conn struct {
	Members *Members
	// RestatesAfterAnyError is set if the client states all fields of a ConsumerGroupHeartbeat after any error, not only NOT_COORDINATOR.
	RestatesAfterAnyError bool

	consumers map[memberKey]*consumer // at most maxConsumers
	led       *kmsg.JoinGroupResponse // Kafka's last; it has the subscriptions for a leader's SyncGroup
	round     *openRound              // nil: none
}

// Serve returns the response to a request that names one group, or nil if the daemon must serve it as usual. It may hold a JoinGroup
// until ctx ends. An error is one of [Homes.Send].
func (c *Conn) Serve(ctx context.Context, homes Homes, msg kmsg.Request) (kmsg.Response, error) {
	route := homes.Route()
	if route.Expiring {
		return c.expire(homes, route, msg)
	}
	switch req := msg.(type) {
	case *kmsg.JoinGroupRequest:
		homes, route = c.homesOf(homes, route, req.Group, req.MemberID)
		return c.join(ctx, homes, route, req)
	case *kmsg.SyncGroupRequest:
		homes, route = c.homesOf(homes, route, req.Group, req.MemberID)
		return c.sync(homes, route, req)
	case *kmsg.HeartbeatRequest:
		homes, route = c.homesOf(homes, route, req.Group, req.MemberID)
		return c.heartbeat(homes, route, req)
	case *kmsg.ConsumerGroupHeartbeatRequest:
		homes, route = c.homesOf(homes, route, req.Group, req.MemberID)
		return c.consumerHeartbeat(homes, route, req)
	case *kmsg.StreamsGroupHeartbeatRequest:
		return c.streamsHeartbeat(homes, route, req)
	}
	if route.toDaemon() {
		return nil, nil
	}
	resp, err := homes.Send(route, msg)
	if err == nil && route.Kafka && route.Epoch != 0 {
		c.Members.noteCommit(msg, resp)
	}
	return resp, err
}

// streamsHeartbeat revokes nothing: a streams group is handed over only while it is empty.
func (c *Conn) streamsHeartbeat(homes Homes, route Route, req *kmsg.StreamsGroupHeartbeatRequest) (kmsg.Response, error) {
	if route.Revoke && req.MemberEpoch == 0 {
		resp := req.ResponseKind().(*kmsg.StreamsGroupHeartbeatResponse)
		resp.ErrorCode = kerr.CoordinatorLoadInProgress.Code
		return resp, nil
	}
	if route.toDaemon() {
		return nil, nil
	}
	resp, err := send[*kmsg.StreamsGroupHeartbeatResponse](homes, route, req)
	if err == nil && resp.ErrorCode == 0 && req.MemberEpoch >= 0 {
		c.Members.update(memberKey{req.Group, req.MemberID}, func(*note) {})
	}
	return resp, err
}

func (r Route) toDaemon() bool { return !r.Kafka && !r.Unknown }

// settled reports whether the daemon is the home, and no hand-over is under way.
func (r Route) settled() bool { return r.toDaemon() && !r.Revoke }

// send is [Homes.Send] with the type of the response.
func send[R kmsg.Response](homes Homes, route Route, req kmsg.Request) (R, error) {
	msg, err := homes.Send(route, req)
	resp, _ := msg.(R)
	return resp, err
}
