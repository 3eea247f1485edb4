package protocol

// ConsumerGroupHeartbeat, key 68 (KIP-848).
//
//	v0  flexible; the coordinator makes the id of a member that has none
//	v1  subscription by regex; the client makes the member id (KIP-1082)

import (
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/codec/topicregex"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// ConsumerHeartbeat is a ConsumerGroupHeartbeat request.
type ConsumerHeartbeat struct {
	ev         event.ConsumerHeartbeat
	wantsRegex bool // the gateway asks for the member's regex in the response

	memberID string
	resp     kmsg.ConsumerGroupHeartbeatResponse
}

func newConsumerHeartbeat(msg *kmsg.ConsumerGroupHeartbeatRequest, client image.Client, freshID func() string) *ConsumerHeartbeat {
	h := &ConsumerHeartbeat{ev: event.ConsumerHeartbeat{
		Version: msg.Version, Group: msg.Group, MemberID: msg.MemberID, Epoch: msg.MemberEpoch, Client: client,
		InstanceID: clone(msg.InstanceID), Rack: clone(msg.RackID), RebalanceTimeout: msg.RebalanceTimeoutMillis,
		Regex: clone(msg.SubscribedTopicRegex), Assignor: clone(msg.ServerAssignor),
	}}
	ev := &h.ev
	if h.Joins() {
		ev.Group, ev.MemberID = strings.Clone(ev.Group), strings.Clone(ev.MemberID)
		ev.Client = image.Client{ID: strings.Clone(client.ID), Host: strings.Clone(client.Host)}
		if ev.MemberID == "" {
			ev.FreshID = consumerproto.ShortID(freshID())
		}
	}
	if msg.SubscribedTopicNames != nil {
		ev.Topics = cloneAll(msg.SubscribedTopicNames)
	}
	if regex := orEmpty(ev.Regex); regex != "" {
		ev.RegexBad = topicregex.Check(regex)
	}
	if msg.Topics != nil {
		ev.Owned = make([]event.TopicPartitions, len(msg.Topics))
		for i, t := range msg.Topics {
			ev.Owned[i] = event.TopicPartitions{ID: t.TopicID, Partitions: t.Partitions}
		}
	}
	var note topicregex.Note
	note, h.wantsRegex = topicregex.Get(&msg.UnknownTags)
	if note.Regex != "" {
		ev.Match = &event.RegexMatch{Regex: note.Regex, Topics: note.Topics}
	}
	return h
}

// Group returns the group's name, which may point into the request.
func (h *ConsumerHeartbeat) Group() string { return h.ev.Group }

// Joins reports whether the member joins by this request.
func (h *ConsumerHeartbeat) Joins() bool { return h.ev.Epoch == event.EpochJoin }

// Subscribes reports whether the request states a subscription.
func (h *ConsumerHeartbeat) Subscribes() bool {
	return h.ev.Epoch >= 0 && (h.ev.Topics != nil || h.ev.Regex != nil)
}

// Matches returns the topics that the gateway has found for the member's regex, if the request has them. A heartbeat without matches
// or a subscription needs no [Question].
func (h *ConsumerHeartbeat) Matches() []string {
	if h.ev.Match == nil {
		return nil
	}
	return h.ev.Match.Topics
}

// Configure sets the group's configs; nil: it has none.
func (h *ConsumerHeartbeat) Configure(c *event.GroupConfig) { h.ev.Config = c }

// SetKafkaDelay sets [event.ConsumerHeartbeat.KafkaDelay].
func (h *ConsumerHeartbeat) SetKafkaDelay(d time.Duration) { h.ev.KafkaDelay = d }

// Question implements [Questioner].
func (h *ConsumerHeartbeat) Question(q *Question, _ func(string) bool) {
	q.Purpose = ToStore
	for _, name := range h.ev.Topics {
		q.Topics = append(q.Topics, TopicRef{Name: name})
	}
	for _, name := range h.Matches() {
		q.Topics = append(q.Topics, TopicRef{Name: name})
	}
}

// Accept implements [Questioner]. A member may subscribe to a topic that does not exist yet.
func (h *ConsumerHeartbeat) Accept(Answer) {}

// Event implements [Request].
func (h *ConsumerHeartbeat) Event(id event.ReqID) event.Event {
	h.ev.Req = id
	return &h.ev
}

// Answer implements [Request].
func (h *ConsumerHeartbeat) Answer(res event.Result) kmsg.Response {
	r, resp := res.(*event.ConsumerHeartbeatResult), &h.resp
	resp.Version = h.ev.Version
	resp.ErrorCode = int16(r.Code)
	resp.ErrorMessage = orNull(r.Message)
	if r.Code != image.None {
		return resp
	}
	h.memberID = r.MemberID
	resp.MemberID = &h.memberID
	resp.MemberEpoch = r.Epoch
	resp.HeartbeatIntervalMillis = int32(r.Interval.Milliseconds())
	if r.Assignment != nil {
		topics := make([]kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic, len(r.Assignment))
		for i, t := range r.Assignment {
			topics[i].TopicID, topics[i].Partitions = t.ID, t.Partitions
		}
		resp.Assignment = &kmsg.ConsumerGroupHeartbeatResponseAssignment{Topics: topics}
	}
	if h.wantsRegex {
		topicregex.Note{Regex: r.Regex}.Put(&resp.UnknownTags)
	}
	return resp
}

// Fail implements [Request].
func (h *ConsumerHeartbeat) Fail(code image.Code) kmsg.Response {
	return &kmsg.ConsumerGroupHeartbeatResponse{Version: h.ev.Version, ErrorCode: int16(code)}
}
