package gateway

import (
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/wire"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

const (
	libraryRenewal = time.Minute // how often a member's connection notes its library
	libraryMemory  = 5 * time.Minute
	maxLibraryKeys = 1 << 17
)

// libraryNote is a connection's last note of its library. It belongs to the goroutine that reads from the client.
type libraryNote struct {
	clientID string
	at       int64 // by the server's clock; 0: never
}

// noteLibrary remembers how the sender of a member's request refreshes its Metadata.
func (u *upstream) noteLibrary(req *wire.Request) {
	if key := kmsg.Key(req.Msg.Key()); key != kmsg.JoinGroup && key != kmsg.Heartbeat && key != kmsg.ConsumerGroupHeartbeat {
		return
	}
	u.role.noteMember(req.Msg)
	now := u.srv.clock()
	if u.library.at != 0 && u.library.clientID == req.ClientID && time.Duration(now-u.library.at) < libraryRenewal {
		return
	}
	u.library = libraryNote{strings.Clone(req.ClientID), now}
	if l := u.libraryOf(req.ClientID, kmsg.Key(req.Msg.Key()), req.Msg.GetVersion()); l != nil && l.signs != 0 {
		u.srv.activity.note(l.signs, u.sender(req.ClientID), anyTopic, time.Now())
	}
	refresh := u.traits.Load().refresh
	switch {
	case refresh != lane.RefreshUnknown:
	case req.ClientID == "kafkajs" || strings.HasPrefix(req.ClientID, "kafka-python-"): // these do not name themselves on each connection
		refresh = lane.RefreshOnDemand
	default:
		refresh = lane.RefreshOnExpiry // it must outweigh a known library with the same client id
	}
	for _, c := range []lane.Client{u.sender(req.ClientID), {ID: req.ClientID}} {
		u.srv.libraries.add(u.srv.libraryKey(c, refresh), time.Now())
	}
}

func (s *Server) libraryKey(c lane.Client, r lane.Refresh) uint64 {
	return s.libraries.key(string(rune(r)), c.ID, c.Host)
}

// RefreshOf returns how the slowest member refreshes its Metadata that has lately used this daemon as a client.
func (s *Server) RefreshOf(c lane.Client) lane.Refresh {
	r := lane.RefreshOnExpiry
	for r > lane.RefreshUnknown && !s.libraries.has(s.libraryKey(c, r), time.Now()) {
		r--
	}
	return r
}

// leadAlone makes a member of a range group the leader of a group of one, if only that makes its library read Metadata before its
// assignment, or ask for a decoy. The coordinator ignores the assignments in its SyncGroup.
func (u *upstream) leadAlone(clientID string, req *kmsg.JoinGroupRequest, p wire.Permission) wire.Permission {
	traits := u.traits.Load()
	if !traits.refreshesAsLeader && traits.library != libFranz || !slices.ContainsFunc(req.Protocols, u.srv.subscribesToLanes) {
		return p
	}
	return wire.Permission{Finish: func(msg kmsg.Response) (kmsg.Response, error) {
		resp := msg.(*kmsg.JoinGroupResponse)
		i := slices.IndexFunc(req.Protocols, func(p kmsg.JoinGroupRequestProtocol) bool { return resp.Protocol != nil && p.Name == *resp.Protocol })
		var subscription []byte
		if resp.LeaderID == lane.CoordinatorID && i >= 0 && u.srv.subscribesToLanes(req.Protocols[i]) {
			subscription = req.Protocols[i].Metadata
			if u.libraryOf(clientID, kmsg.JoinGroup, req.Version) == libFranz {
				subscription = u.decoySubscription(clientID, req.Group, subscription)
			}
		}
		if subscription != nil {
			resp.LeaderID = resp.MemberID
			resp.Members = []kmsg.JoinGroupResponseMember{{MemberID: resp.MemberID, InstanceID: req.InstanceID, ProtocolMetadata: subscription}}
		}
		if p.Finish != nil {
			return p.Finish(resp)
		}
		return resp, nil
	}}
}

// subscribesToLanes reports whether a protocol is that of a plain consumer of a topic with a lane table.
func (s *Server) subscribesToLanes(p kmsg.JoinGroupRequestProtocol) bool {
	topics, tables := make(map[string]struct{}), s.catalog.LaneTables()
	if tables == nil || p.Name == krframe.ProtocolName || !consumerproto.ReadTopics(p.Metadata, topics) {
		return false
	}
	for name := range topics {
		if tables.ByName(name) != nil {
			return true
		}
	}
	return false
}
