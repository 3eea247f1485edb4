package groups

import (
	"context"
	"errors"
	"maps"
	"net"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/gateway/errcode"
	"github.com/coordinatord/coordinatord/internal/gateway/messages"
	"github.com/coordinatord/coordinatord/internal/home/proof"
	"github.com/coordinatord/coordinatord/internal/home/transit"
	"github.com/coordinatord/coordinatord/wire"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

// Homes says whether Kafka or the daemon coordinates a group. Its methods are safe for concurrent use. Only MissingACL waits for
// another node.
type Homes interface {
	// Route is called for each group request. It must not keep group.
	Route(group string) transit.Route
	// DeletesCopy reports whether DeleteGroups concerns only the daemon's copy of a group, whatever its route.
	DeletesCopy(group string) bool
	// ListsBoth reports whether a client's ListGroups includes the groups whose home is Kafka.
	ListsBoth(clientID string) bool
	// MissingACL returns the ACL for want of which the daemon does not take a group that is to use some topics; "": none is known.
	MissingACL(ctx context.Context, group string, topics ...string) proof.MissingACL
	// Refuse returns the response that fails a whole group request with an error code.
	Refuse(req kmsg.Request, code int16) (kmsg.Response, error)
}

// Route returns the route to the home of a group.
func (s *Service) Route(group string) transit.Route {
	if s.cfg.Homes == nil {
		return transit.Route{}
	}
	return s.cfg.Homes.Route(group)
}

// Permit routes and authorizes a group request. It sends the requests for Kafka's groups on the client's own broker connection, one at a
// time, as Kafka would take them.
func (cn *Conn) Permit(req *wire.Request) (wire.Permission, error) {
	if refusal := cn.refuseOversized(req.Msg); refusal != nil {
		return wire.Permission{Resp: refusal}, nil
	}
	cn.service.noteOffsetUses(req)
	p, err := cn.permitAtHome(req)
	if fetch, ok := req.Msg.(*kmsg.OffsetFetchRequest); ok && err == nil && fetch.RequireStable && cn.client.Library().StartsAtUnstable {
		p = withUnstableMarked(p)
	}
	return p, err
}

func (cn *Conn) permitAtHome(req *wire.Request) (wire.Permission, error) {
	if cn.cfg.Homes == nil {
		return cn.permitOwn(req)
	}
	if resp, err := cn.refuseUnprovedFetch(req); resp != nil || err != nil {
		return wire.Permission{Resp: resp}, err
	}
	member, ofMember, ok := messages.GroupOf(req.Msg)
	if !ok {
		return cn.permitBatch(req)
	}
	if cn.service.joinsLost(member.Group, req.Msg) {
		resp, err := cn.cfg.Homes.Refuse(req.Msg, errcode.CoordinatorLoading)
		return wire.Permission{Resp: resp}, err
	}
	if route := cn.service.Route(member.Group); !ofMember && !route.Kafka && !route.Unknown {
		if route.New {
			if err := cn.proveUnknownIDs(req.ClientID, member.Group, req.Msg); err != nil {
				return wire.Permission{}, err
			}
		}
		return cn.permitOwn(req)
	}
	cn.homes = groupHomes{cn, req, member.Group}
	cn.transit.RestatesAfterAnyError = cn.client.Library().RestatesAfterAnyError
	resp, err := cn.transit.Serve(cn.upstream.Accepting(), &cn.homes, req.Msg)
	cn.homes = groupHomes{}
	if resp == nil && err == nil {
		return cn.permitOwn(req)
	}
	return wire.Permission{Resp: resp}, err
}

// groupHomes implements transit.Homes for one request of a client.
type groupHomes struct {
	cn    *Conn
	req   *wire.Request
	group string
}

// Route implements transit.Homes.
func (h *groupHomes) Route() transit.Route { return h.cn.service.Route(h.group) }

// Send implements transit.Homes.
func (h *groupHomes) Send(route transit.Route, msg kmsg.Request) (kmsg.Response, error) {
	if route.Kafka && route.Epoch != 0 && msg.Key() != int16(kmsg.OffsetFetch) {
		if resp, err := h.cn.refuseUnproved(h.req.ClientID, h.group, msg); resp != nil || err != nil {
			return resp, err
		}
	}
	switch {
	case route.Expiring: // a client that looks for its coordinator sends no heartbeats
		return h.cn.cfg.Homes.Refuse(msg, errcode.CoordinatorLoading)
	case route.Unknown:
		h.cn.upstream.NeedOtherDaemon()
		return h.cn.cfg.Homes.Refuse(msg, errcode.NotCoordinator)
	case route.Kafka && h.cn.service.needsDaemon(msg):
		return h.refuseOnKafka(route, msg)
	case route.Kafka:
		h.cn.client.NoteLibrary(h.req)
		return h.cn.askKafka(h.req.ClientID, msg, passTimeout)
	}
	return h.cn.askDaemon(h.req, msg)
}

// needsDaemon reports whether a request is the join of a worker or of a view's consumer. Kafka could not store their progress.
func (s *Service) needsDaemon(msg kmsg.Request) bool {
	switch req := msg.(type) {
	case *kmsg.JoinGroupRequest:
		topics := make(map[string]struct{})
		for _, p := range req.Protocols {
			if p.Name == krframe.ProtocolName {
				return true
			}
			consumerproto.ReadTopics(p.Metadata, topics)
		}
		return req.ProtocolType == consumerproto.Type && slices.ContainsFunc(slices.Collect(maps.Keys(topics)), s.isView)
	case *kmsg.ConsumerGroupHeartbeatRequest:
		return req.MemberEpoch >= 0 && slices.ContainsFunc(req.SubscribedTopicNames, s.isView)
	}
	return false
}

// refuseOnKafka makes such a member wait for the takeover, or fail if none is to come.
func (h *groupHomes) refuseOnKafka(route transit.Route, msg kmsg.Request) (kmsg.Response, error) {
	code, fix := errcode.CoordinatorLoading, "it waits until the daemon has the group"
	if route.Epoch == 0 {
		code, fix = kerr.InconsistentGroupProtocol.Code, "add the group to --coordinate-groups"
	}
	h.cn.cfg.Log.Warn("a worker or a view's consumer cannot join a group that runs on Kafka; "+fix, zap.String("group", h.group))
	return h.cn.cfg.Homes.Refuse(msg, code)
}

// RealPartitions implements transit.Homes.
func (h *groupHomes) RealPartitions(topic string) (count int32, hasLanes bool) {
	t := h.cn.cfg.Catalog.LaneTables().ByName(topic)
	if t == nil {
		return 0, false
	}
	state := h.cn.cfg.Catalog.TopicOfTable(t)
	return t.Real(state.Partitions), !state.Recreated
}

var errUnanswered = errors.New("the coordinator has no response to the request")

// askDaemon has the daemon authorize and serve msg in the place of a client's request.
func (cn *Conn) askDaemon(client *wire.Request, msg kmsg.Request) (kmsg.Response, error) {
	replies := make(chan kmsg.Response, 1)
	req := wire.NewRequest(msg, client.ClientID, client.Host, client.Broker, func(resp kmsg.Response) { replies <- resp })
	req.Body = msg.AppendTo(nil)
	p, err := cn.permitOwn(req)
	if err != nil || p.Resp != nil {
		return p.Resp, err
	}
	if err := client.AwaitTurn(); err != nil {
		return nil, err
	}
	cn.upstream.ServeLocal(req)
	ctx, cancel := cn.upstream.UntilClosed()
	defer cancel()
	select {
	case <-ctx.Done():
		return nil, net.ErrClosed
	case reply := <-replies:
		if reply == nil {
			return nil, errUnanswered
		}
		resp := msg.ResponseKind()
		if err := resp.ReadFrom(reply.AppendTo(nil)); err != nil || p.Finish == nil { // on a follower it arrives encoded
			return resp, err
		}
		return p.Finish(resp)
	}
}

// joinsLost reports whether a request could give a task to a member of an application whose scaling the daemon lacks. Heartbeats pass:
// they tell the members from before a restore to give up their tasks. So do clients other than Kafka Streams, which have no tasks.
func (s *Service) joinsLost(group string, msg kmsg.Request) bool {
	switch req := msg.(type) {
	case *kmsg.JoinGroupRequest:
		return len(req.Protocols) > 0 && req.Protocols[0].Name == consumerproto.StreamsAssignor && s.cfg.Catalog.Knowledge().Lost(group)
	case *kmsg.SyncGroupRequest:
		return req.Protocol != nil && *req.Protocol == consumerproto.StreamsAssignor && s.cfg.Catalog.Knowledge().Lost(group)
	case *kmsg.StreamsGroupHeartbeatRequest:
		return req.MemberEpoch == 0 && s.cfg.Catalog.Knowledge().Lost(group)
	}
	return false
}

// Follow makes the slow members of a group revoke before a hand-over.
func (s *Service) Follow(o transit.Order) { s.members.Follow(o) }

// Transit returns the members of a group that pass through to Kafka, or are being handed over.
func (s *Service) Transit(group string) []transit.Member { return s.members.Report(group) }
