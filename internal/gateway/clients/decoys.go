package clients

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/gateway/errcode"
	"github.com/coordinatord/coordinatord/internal/gateway/messages"
	"github.com/coordinatord/coordinatord/wire"
)

// A decoy is a topic that does not exist. The gateway mentions one to a member so that its library asks for it in Metadata: at the right
// time (librdkafka), or in a request that no producer would send (franz-go). It never reaches the application's assignment.

// decoyID maps a topic's id to that of its decoy, and back.
func decoyID(id [16]byte) [16]byte {
	for i := range id {
		id[i] = ^id[i]
	}
	return id
}

// decoySubscription returns a franz-go member's subscription with a decoy, or nil if it needs none. franz-go asks a random broker for
// Metadata, and in a narrow scope few of its connections are shown lanes; each miss costs 5 s. As a leader it adds its group's topics to
// each request.
func (cn *Conn) decoySubscription(clientID, group string, subscription []byte) []byte {
	var m kmsg.ConsumerMemberMetadata
	if m.ReadFrom(subscription) != nil {
		return nil
	}
	narrow := slices.ContainsFunc(m.Topics, func(topic string) bool {
		reach, _ := cn.registry.catalog.LaneTables().ByName(topic).ReachOf(cn.Sender(clientID))
		return reach != 0
	})
	if !narrow {
		return nil
	}
	return consumerproto.WithDecoy(subscription, group)
}

// decoyedAssignment is the last assignment on a connection, if it was sent with decoys. It belongs to the goroutine that reads from the
// client.
type decoyedAssignment struct {
	member     messages.Member
	assignment *kmsg.ConsumerGroupHeartbeatResponseAssignment // without them; nil: there is none
	requested  bool                                           // the client has since asked for a decoy
}

// AssignDecoys makes librdkafka read Metadata before it hands lanes to the application. With the consumer protocol it does so only for an
// unknown topic id, and then goes on without that topic. It would ask again at each heartbeat, so the next response drops the decoys.
func (cn *Conn) AssignDecoys(clientID string, req *kmsg.ConsumerGroupHeartbeatRequest, p wire.Permission) wire.Permission {
	if !cn.libraryOf(clientID, kmsg.ConsumerGroupHeartbeat, req.Version).decoyTopicID || cn.registry.catalog.LaneTables() == nil && cn.decoyed.assignment == nil {
		return p
	}
	member := messages.Member{Group: strings.Clone(req.Group), ID: strings.Clone(req.MemberID)}
	return wire.Permission{Finish: func(msg kmsg.Response) (kmsg.Response, error) {
		switch resp := msg.(*kmsg.ConsumerGroupHeartbeatResponse); {
		case resp.ErrorCode != errcode.None || resp.MemberEpoch < 0:
			cn.decoyed = decoyedAssignment{}
		case resp.Assignment != nil:
			cn.decoyed = decoyedAssignment{}
			if decoys := cn.registry.decoysFor(resp.Assignment); len(decoys) > 0 {
				cn.decoyed = decoyedAssignment{member: member, assignment: resp.Assignment}
				resp.Assignment = &kmsg.ConsumerGroupHeartbeatResponseAssignment{Topics: slices.Concat(resp.Assignment.Topics, decoys)}
			}
		case cn.decoyed.requested && cn.decoyed.member == member:
			resp.Assignment = cn.decoyed.assignment
			cn.decoyed = decoyedAssignment{}
		}
		if p.Finish != nil {
			return p.Finish(msg)
		}
		return msg, nil
	}}
}

// decoysFor returns a decoy for each topic of which an assignment has lanes.
func (reg *Registry) decoysFor(a *kmsg.ConsumerGroupHeartbeatResponseAssignment) (decoys []kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic) {
	for _, topic := range a.Topics {
		t := reg.catalog.LaneTables().ByID(topic.TopicID)
		if t != nil && slices.ContainsFunc(topic.Partitions, func(number int32) bool { return number >= t.Partitions }) {
			decoys = append(decoys, kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic{TopicID: decoyID(t.ID), Partitions: []int32{0}})
		}
	}
	return decoys
}

// TakeDecoys notes and removes the decoys of a Metadata request. One with an id is replaced by its topic. For those with a name it returns
// the entries of the response.
func (cn *Conn) TakeDecoys(req *kmsg.MetadataRequest) (named []kmsg.MetadataResponseTopic, found bool) {
	tables, kept := cn.registry.catalog.LaneTables(), req.Topics[:0]
	for _, t := range req.Topics {
		if t.Topic != nil && strings.HasPrefix(*t.Topic, consumerproto.DecoyPrefix) {
			cn.role.noteGroup(strings.TrimPrefix(*t.Topic, consumerproto.DecoyPrefix))
			entry := kmsg.NewMetadataResponseTopic()
			entry.Topic = t.Topic
			named = append(named, entry)
			found = true
			continue
		}
		if id := decoyID(t.TopicID); tables.ByID(id) != nil {
			t.TopicID = id
			cn.decoyed.requested = true
			found = true
		}
		kept = append(kept, t)
	}
	req.Topics = kept
	cn.role.namedDecoy = len(named) > 0
	return named, found
}
