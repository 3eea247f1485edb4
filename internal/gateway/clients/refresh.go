package clients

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

// libraryRenewal is how often a member's connection notes its library.
const libraryRenewal = time.Minute

// libraryNote is a connection's last note of its library. It belongs to the goroutine that reads from the client.
type libraryNote struct {
	clientID string
	at       time.Time // zero: never
}

// NoteLibrary remembers how the sender of a member's request refreshes its Metadata.
func (cn *Conn) NoteLibrary(req *wire.Request) {
	if key := kmsg.Key(req.Msg.Key()); key != kmsg.JoinGroup && key != kmsg.Heartbeat && key != kmsg.ConsumerGroupHeartbeat {
		return
	}
	cn.noteMember(req.Msg)
	if !cn.noted.at.IsZero() && cn.noted.clientID == req.ClientID && time.Since(cn.noted.at) < libraryRenewal {
		return
	}
	cn.noted = libraryNote{strings.Clone(req.ClientID), time.Now()}
	cn.noteVersion(req.ClientID, req.Msg)
	for signs := cn.libraryOf(req.ClientID, kmsg.Key(req.Msg.Key()), req.Msg.GetVersion()).signs; signs != 0; signs &= signs - 1 {
		cn.registry.activity.note(signs&-signs, cn.Sender(req.ClientID), anyTopic, time.Now())
	}
	cn.registry.activity.note(refreshSign(cn.refreshOf(req.ClientID)), cn.Sender(req.ClientID), anyTopic, time.Now())
}

// RefreshOf returns how the slowest member refreshes its Metadata that has lately used this daemon as a client.
func (reg *Registry) RefreshOf(c lane.Client) lane.Refresh {
	for r := lane.RefreshOnExpiry; r > lane.RefreshUnknown; r-- {
		if age, ok := reg.activity.age(refreshSign(r), c, anyTopic); ok && age < recentMemory {
			return r
		}
	}
	return lane.RefreshUnknown
}

// LeadAlone makes a member of a range group the leader of a group of one, if only that makes its library read Metadata before its
// assignment, or ask for a decoy. The coordinator ignores the assignments in its SyncGroup.
func (cn *Conn) LeadAlone(clientID string, req *kmsg.JoinGroupRequest, p wire.Permission) wire.Permission {
	l := cn.Library()
	if !l.refreshesAsLeader && !l.decoySubscription {
		return p
	}
	// Only the response decides, since a topic may get its first lanes while the join waits.
	return wire.Permission{Finish: func(msg kmsg.Response) (kmsg.Response, error) {
		resp := msg.(*kmsg.JoinGroupResponse)
		i := slices.IndexFunc(req.Protocols, func(p kmsg.JoinGroupRequestProtocol) bool { return resp.Protocol != nil && p.Name == *resp.Protocol })
		var subscription []byte
		if resp.LeaderID == lane.CoordinatorID && i >= 0 && cn.registry.subscribesToLanes(req.Protocols[i]) {
			subscription = req.Protocols[i].Metadata
			if cn.libraryOf(clientID, kmsg.JoinGroup, req.Version).decoySubscription {
				subscription = cn.decoySubscription(clientID, req.Group, subscription)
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
func (reg *Registry) subscribesToLanes(p kmsg.JoinGroupRequestProtocol) bool {
	topics, tables := make(map[string]struct{}), reg.catalog.LaneTables()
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
