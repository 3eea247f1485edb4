package transit

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

// A classic member gets REBALANCE_IN_PROGRESS. An eager one then revokes and joins. A cooperative one joins with its partitions, gets an
// empty assignment in the same generation, revokes, and joins again. The join without partitions is held.

const (
	holdPoll  = 20 * time.Millisecond
	keepAlive = 2 * time.Second // a third of Kafka's shortest session timeout
	maxHold   = time.Minute     // also bounds how long the join of a client that has gone is kept

	// gatewayLeader is the leader's id in the gateway's own JoinGroup responses, so that no member assigns.
	gatewayLeader = "coordinatord-hand-over"
)

// opaqueProtocols have assignments whose user data the member depends on: Kafka Streams, and workers.
var opaqueProtocols = []string{consumerproto.StreamsAssignor, krframe.ProtocolName}

// isCurrent reports whether the error code of a heartbeat confirms its member and generation.
func isCurrent(code int16) bool { return code == 0 || code == kerr.RebalanceInProgress.Code }

func (c *Conn) heartbeat(homes Homes, route Route, req *kmsg.HeartbeatRequest) (kmsg.Response, error) {
	key := memberKey{req.Group, req.MemberID}
	n := c.Members.get(key)
	mustRejoin := n.emptied || c.mustRejoin(&n, req.Group, route)
	if route.settled() && !mustRejoin {
		return nil, nil
	}
	resp, err := send[*kmsg.HeartbeatResponse](homes, route, req)
	if err != nil || !isCurrent(resp.ErrorCode) {
		return resp, err
	}
	c.Members.update(key, func(n *note) {
		n.generation = req.Generation
		n.released = 0 // it no longer waits here, and may have joined through another gateway
		n.prompted = n.prompted || route.Revoke
	})
	if route.Revoke && !n.opaque || mustRejoin || n.outgrown(homes) {
		resp.ErrorCode = kerr.RebalanceInProgress.Code
	}
	return resp, nil
}

func (c *Conn) sync(homes Homes, route Route, req *kmsg.SyncGroupRequest) (kmsg.Response, error) {
	if c.Members.get(memberKey{req.Group, req.MemberID}).emptied {
		resp := req.ResponseKind().(*kmsg.SyncGroupResponse)
		if !route.Revoke {
			resp.ErrorCode = kerr.RebalanceInProgress.Code // the home has not seen the join
			return resp, nil
		}
		resp.ProtocolType = req.ProtocolType
		resp.Protocol = req.Protocol
		resp.MemberAssignment = consumerproto.EncodeAssignment(nil)
		return resp, nil
	}
	if route.toDaemon() {
		return nil, nil
	}
	if len(req.GroupAssignment) > 0 {
		c.withoutLanes(homes, req)
	}
	return c.passSync(homes, route, req)
}

func (c *Conn) join(ctx context.Context, homes Homes, route Route, req *kmsg.JoinGroupRequest) (kmsg.Response, error) {
	timeout := time.Duration(max(req.RebalanceTimeoutMillis, req.SessionTimeoutMillis)) * time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, min(timeout/2, maxHold))
	defer cancel()
	key := memberKey{req.Group, req.MemberID}
	for ; route.Revoke; route = homes.Route() {
		// The probe has no instance id: for a static member that has restarted, it would get the fatal FENCED_INSTANCE_ID.
		probe := &kmsg.HeartbeatRequest{
			Version: 3, Group: req.Group, MemberID: req.MemberID,
			Generation: max(c.Members.get(key).generation, statedGeneration(req)),
		}
		probed, err := send[*kmsg.HeartbeatResponse](homes, route, probe)
		if err != nil {
			return nil, err
		}
		code := probed.ErrorCode
		isMember := isCurrent(code) || code == kerr.IllegalGeneration.Code
		protocol, owns := ownedUnder(req)
		switch {
		case !isMember && (owns || code != kerr.UnknownMemberID.Code):
			return refuseJoin(req, code), nil
		case !isMember:
		case isOpaque(req), owns && !isCurrent(code):
			return c.passJoin(homes, route, req)
		case code != 0 && c.joinWaitsAtKafka(route, req.Group): // for this one
			return c.passJoin(homes, route, req)
		case owns:
			c.Members.update(key, func(n *note) {
				n.generation, n.released = probe.Generation, 0
				n.emptied, n.prompted = true, true
			})
			return joinAsFollower(req, protocol, probe.Generation), nil
		default:
			c.Members.update(key, func(n *note) {
				n.released, n.session = route.Epoch, sessionOf(req)
			})
		}
		if err := c.hold(ctx, homes, route, probe); err != nil {
			return nil, err
		}
		// A static newcomer may have died meanwhile, and its join would fence its successor.
		if ctx.Err() != nil || req.MemberID == "" && req.InstanceID != nil {
			return refuseJoin(req, kerr.NotCoordinator.Code), nil
		}
	}
	if resp, err := c.handBack(homes, route, req); resp != nil || err != nil {
		return resp, err
	}
	return c.passJoin(homes, route, req)
}

func sessionOf(req *kmsg.JoinGroupRequest) time.Duration {
	return time.Duration(req.SessionTimeoutMillis) * time.Millisecond
}

// joinWaitsAtKafka reports whether Kafka has yet to answer a join that this gateway has passed on.
func (c *Conn) joinWaitsAtKafka(route Route, group string) bool {
	return route.Kafka && c.Members.has(group, func(n *note) bool { return n.joining > 0 })
}

// hold waits until the route changes, ctx ends, or another join waits at Kafka for this one. A member sends no heartbeats while it joins,
// and the home does not know of its join.
func (c *Conn) hold(ctx context.Context, homes Homes, route Route, heartbeat *kmsg.HeartbeatRequest) error {
	for sentAt := time.Now(); await.Sleep(ctx, holdPoll) && homes.Route() == route; {
		if heartbeat.MemberID == "" || time.Since(sentAt) < keepAlive {
			continue
		}
		sentAt = time.Now()
		resp, err := send[*kmsg.HeartbeatResponse](homes, route, heartbeat)
		if err != nil {
			return err
		}
		if resp.ErrorCode == kerr.RebalanceInProgress.Code && c.joinWaitsAtKafka(route, heartbeat.Group) {
			return nil
		}
	}
	return nil
}

// passJoin leaves a join to the home. A member of the other home gets UNKNOWN_MEMBER_ID there, and joins as a new one.
func (c *Conn) passJoin(homes Homes, route Route, req *kmsg.JoinGroupRequest) (kmsg.Response, error) {
	if key := (memberKey{req.Group, req.MemberID}); key.id != Committers && c.Members.get(key).exists() {
		c.Members.update(key, func(n *note) {
			n.rejoin()
			n.round, n.limits = nil, nil
			n.opaque = isOpaque(req)
			n.joining++
		})
		defer c.Members.endJoin(key)
	}
	if route.toDaemon() {
		return nil, nil
	}
	resp, err := send[*kmsg.JoinGroupResponse](homes, route, req)
	if err == nil && resp.ErrorCode == kerr.MemberIDRequired.Code { // Kafka lists it as a member while its next join waits
		c.Members.update(memberKey{req.Group, resp.MemberID}, func(n *note) {
			n.session = sessionOf(req)
			n.joinedAt = n.seenAt
		})
	}
	if err == nil && resp.ErrorCode == 0 {
		c.led = resp
		if route.Epoch != 0 {
			c.round = newRound(req, *resp)
		}
		c.Members.update(memberKey{req.Group, resp.MemberID}, func(n *note) {
			n.generation, n.session = resp.Generation, sessionOf(req)
			n.opaque = isOpaque(req)
			if _, owns := ownedUnder(req); !owns {
				n.joinedAt = n.seenAt
			}
		})
	}
	return resp, err
}

func refuseJoin(req *kmsg.JoinGroupRequest, code int16) kmsg.Response {
	return &kmsg.JoinGroupResponse{Version: req.Version, ErrorCode: code, Generation: -1, MemberID: req.MemberID}
}

func joinAsFollower(req *kmsg.JoinGroupRequest, protocol string, generation int32) kmsg.Response {
	return &kmsg.JoinGroupResponse{
		Version: req.Version, Generation: generation, ProtocolType: &req.ProtocolType, Protocol: &protocol,
		LeaderID: gatewayLeader, MemberID: req.MemberID,
	}
}

func isOpaque(req *kmsg.JoinGroupRequest) bool {
	return req.ProtocolType != consumerproto.Type ||
		slices.ContainsFunc(req.Protocols, func(p kmsg.JoinGroupRequestProtocol) bool { return slices.Contains(opaqueProtocols, p.Name) })
}

// ownedUnder returns a protocol under which a joining member still owns partitions.
func ownedUnder(req *kmsg.JoinGroupRequest) (protocol string, owns bool) {
	hasPartitions := func(s consumerproto.PartitionSet) bool { return len(s.Partitions) > 0 }
	for _, p := range req.Protocols {
		if req.MemberID != "" && !consumerproto.IsEager(p.Name) && slices.ContainsFunc(consumerproto.ReadOwned(p.Metadata), hasPartitions) {
			return p.Name, true
		}
	}
	return "", false
}

// statedGeneration returns the generation in a member's subscription (KIP-792), or 0. Its heartbeats may have used another gateway.
func statedGeneration(req *kmsg.JoinGroupRequest) (generation int32) {
	for _, p := range req.Protocols {
		generation = max(generation, consumerproto.ReadGeneration(p.Metadata))
	}
	return generation
}
