package groups

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway/errcode"
	"github.com/coordinatord/coordinatord/internal/gateway/messages"
	"github.com/coordinatord/coordinatord/wire"
)

const listByType = 5 // the first version of ListGroups with types

const (
	typeClassic  = "classic"
	typeConsumer = "consumer"
	typeShare    = "share"
	typeStreams  = "streams"
)

// kafkaGroupTypes are the types of Kafka's own groups that clients see beside the daemon's even if groups have no homes.
var kafkaGroupTypes = []string{typeShare, typeStreams}

func isKafkaGroupType(name string) bool {
	return slices.Contains(kafkaGroupTypes, strings.ToLower(name))
}

// permitOwn authorizes a request for the daemon. Kafka's groups are merged into a response last, since Kafka has authorized them itself.
func (cn *Conn) permitOwn(req *wire.Request) (wire.Permission, error) {
	if msg, ok := req.Msg.(*kmsg.StreamsGroupHeartbeatRequest); ok {
		return cn.permitStreamsHeartbeat(req, msg)
	}
	p, err := cn.upstream.Authorize(req)
	if err != nil || p.Resp != nil {
		return p, err
	}
	if err := cn.upstream.CheckMemberAccess(req.Msg); err != nil {
		return p, err
	}
	cn.client.NoteLibrary(req)
	if msg, ok := req.Msg.(*kmsg.JoinGroupRequest); ok {
		return cn.client.LeadAlone(req.ClientID, msg, p), nil
	}
	if msg, ok := req.Msg.(*kmsg.ConsumerGroupHeartbeatRequest); ok {
		p, err = cn.resolveRegex(req, msg)
		if err != nil || p.Resp != nil {
			return p, err
		}
		return cn.client.AssignDecoys(req.ClientID, msg, p), nil
	}
	merge := mergeOf(req.Msg)
	if merge == nil || req.Msg.Key() != int16(kmsg.ListGroups) && !cn.hasShareGroups() {
		return p, nil
	}
	return thenAmend(p, func(resp kmsg.Response) error { return merge(cn, req, resp) }), nil
}

// thenAmend adds a last step to a permission's Finish, which changes the response in place.
func thenAmend(p wire.Permission, amend func(kmsg.Response) error) wire.Permission {
	finish := p.Finish
	return wire.Permission{Finish: func(resp kmsg.Response) (_ kmsg.Response, err error) {
		if finish != nil {
			if resp, err = finish(resp); err != nil {
				return nil, err
			}
		}
		return resp, amend(resp)
	}}
}

// mergeOf returns the method that adds Kafka's groups to the daemon's response to a request, in place; nil if there is none.
func mergeOf(msg kmsg.Request) func(*Conn, *wire.Request, kmsg.Response) error {
	switch msg.(type) {
	case *kmsg.ListGroupsRequest:
		return (*Conn).mergeListGroups
	case *kmsg.DeleteGroupsRequest:
		return (*Conn).mergeDeleteGroups
	case *kmsg.StreamsGroupDescribeRequest:
		return (*Conn).mergeStreamsDescribe
	}
	return nil
}

// hasShareGroups reports whether the port offers share groups.
func (cn *Conn) hasShareGroups() bool {
	_, err := cn.upstream.ForwardedVersion(int16(kmsg.ShareGroupHeartbeat))
	return err == nil
}

// listKafkaGroups returns the groups that the port's broker coordinates, or the error code that says why they are not known.
func (cn *Conn) listKafkaGroups(clientID string, types, states []string) ([]kmsg.ListGroupsResponseGroup, int16, error) {
	version := min(listByType, cn.cfg.Metadata.MaxVersion(int16(kmsg.ListGroups), cn.brokerID))
	if version < 0 {
		return nil, errcode.CoordinatorNotAvailable, nil
	}
	brokerResp, err := cn.upstream.TryRoundTrip(clientID, &kmsg.ListGroupsRequest{Version: version, TypesFilter: types, StatesFilter: states}, messages.BrokerReadTimeout)
	if brokerResp == nil {
		return nil, errcode.CoordinatorNotAvailable, err
	}
	resp := brokerResp.(*kmsg.ListGroupsResponse)
	if version < listByType { // the broker has only classic groups, and may know neither filter
		resp.Groups = slices.DeleteFunc(resp.Groups, func(g kmsg.ListGroupsResponseGroup) bool {
			return !passesFilter(types, typeClassic) || !passesFilter(states, g.GroupState)
		})
		for i := range resp.Groups {
			resp.Groups[i].GroupType = typeClassic
		}
	}
	return resp.Groups, resp.ErrorCode, nil
}
