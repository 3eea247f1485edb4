package gateway

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/gateway/internal/errcode"
	"github.com/coordinatord/coordinatord/gateway/internal/messages"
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
func (u *upstream) permitOwn(req *wire.Request) (wire.Permission, error) {
	if msg, ok := req.Msg.(*kmsg.StreamsGroupHeartbeatRequest); ok {
		return u.permitStreamsHeartbeat(req, msg)
	}
	p, err := u.Authorize(req)
	if err != nil || p.Resp != nil {
		return p, err
	}
	if err := u.CheckMemberAccess(req.Msg); err != nil {
		return p, err
	}
	u.client.NoteLibrary(req)
	if msg, ok := req.Msg.(*kmsg.JoinGroupRequest); ok {
		return u.client.LeadAlone(req.ClientID, msg, p), nil
	}
	if msg, ok := req.Msg.(*kmsg.ConsumerGroupHeartbeatRequest); ok {
		p, err = u.resolveRegex(req, msg)
		return u.client.AssignDecoys(req.ClientID, msg, p), err
	}
	merge := apiOf(req.Msg.Key()).merge
	if merge == nil || req.Msg.Key() != int16(kmsg.ListGroups) && !u.hasShareGroups() {
		return p, nil
	}
	finish := p.Finish
	return wire.Permission{Finish: func(resp kmsg.Response) (_ kmsg.Response, err error) {
		if finish != nil {
			if resp, err = finish(resp); err != nil {
				return nil, err
			}
		}
		return resp, merge(u, req, resp)
	}}, nil
}

// hasShareGroups reports whether the port offers share groups.
func (u *upstream) hasShareGroups() bool {
	_, err := u.ForwardedVersion(int16(kmsg.ShareGroupHeartbeat))
	return err == nil
}

// listKafkaGroups returns the groups that the port's broker coordinates, or the error code that says why they are not known.
func (u *upstream) listKafkaGroups(clientID string, types, states []string) ([]kmsg.ListGroupsResponseGroup, int16, error) {
	version := min(listByType, u.srv.dir.metadata.MaxVersion(int16(kmsg.ListGroups), u.broker))
	if version < 0 {
		return nil, errcode.CoordinatorNotAvailable, nil
	}
	brokerResp, err := u.TryRoundTrip(clientID, &kmsg.ListGroupsRequest{Version: version, TypesFilter: types, StatesFilter: states}, messages.BrokerReadTimeout)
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
