package protocol

// JoinGroup, key 11.
//
//	v0  group, session timeout, member id, protocol type, protocols; the rebalance timeout is the session timeout
//	v1  rebalance timeout
//	v2  throttle time in the response
//	v3  throttling after the response
//	v4  a dynamic member without an id is answered MEMBER_ID_REQUIRED (KIP-394)
//	v5  group instance id, also of the members in the response (KIP-345)
//	v6  flexible
//	v7  protocol type in the response; the protocol name there is nullable, and null where there is none
//	v8  reason (KIP-800)
//	v9  skip assignment in the response (KIP-814)

import (
	"bytes"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

type joinGroup struct {
	version      int16
	inRangeGroup bool
	ev           event.Join
}

func newJoinGroup(msg *kmsg.JoinGroupRequest, client image.Client, freshID string) *joinGroup {
	rebalance := msg.RebalanceTimeoutMillis
	if msg.Version == 0 {
		rebalance = msg.SessionTimeoutMillis
	}
	ev := event.Join{
		Version:          msg.Version,
		Group:            strings.Clone(msg.Group),
		MemberID:         strings.Clone(msg.MemberID),
		InstanceID:       clone(msg.InstanceID),
		Client:           image.Client{ID: strings.Clone(client.ID), Host: strings.Clone(client.Host)},
		SessionTimeout:   millis(msg.SessionTimeoutMillis),
		RebalanceTimeout: millis(rebalance),
		ProtocolType:     strings.Clone(msg.ProtocolType),
		Protocols:        make([]image.Protocol, len(msg.Protocols)),
		Reason:           strings.Clone(orEmpty(msg.Reason)),
		FreshID:          freshID,
	}
	for i, p := range msg.Protocols {
		ev.Protocols[i] = image.Protocol{Name: strings.Clone(p.Name), Metadata: bytes.Clone(p.Metadata)}
	}
	readConsumer(&ev)
	return &joinGroup{version: msg.Version, ev: ev}
}

// assignedTopics returns the topics that the coordinator itself will assign: the subscription of a range member, and of each member of a range group or
// consumer group. In a classic group the leader assigns, and the coordinator ignores subscriptions.
func (j *joinGroup) assignedTopics() []string {
	if j.ev.Subscription == nil || j.ev.Range == nil && !j.inRangeGroup {
		return nil
	}
	return j.ev.Subscription.Topics
}

// Question implements [Questioner].
func (j *joinGroup) Question(q *Question, isRange func(group string) bool) {
	j.inRangeGroup = isRange(j.ev.Group)
	q.Purpose = ToStore
	for _, name := range j.assignedTopics() {
		q.Topics = append(q.Topics, TopicRef{Name: name})
	}
}

// Accept implements [Questioner]. A member may subscribe to a topic that does not exist yet.
func (j *joinGroup) Accept(Answer) {}

func (j *joinGroup) Event(id event.ReqID) event.Event {
	j.ev.Req = id
	return j.ev
}

func (j *joinGroup) Answer(res event.Result) kmsg.Response {
	r := res.(event.JoinResult)
	resp := kmsg.NewPtrJoinGroupResponse()
	resp.Version = j.version
	resp.ErrorCode = int16(r.Code)
	resp.Generation = r.Generation
	resp.ProtocolType = r.ProtocolType
	resp.Protocol = r.ProtocolName
	if resp.Protocol != nil && *resp.Protocol == "" {
		resp.Protocol = nil // null from v7; kmsg writes "" before
	}
	resp.LeaderID = r.Leader
	resp.SkipAssignment = r.SkipAssignment
	resp.MemberID = r.MemberID
	resp.Members = make([]kmsg.JoinGroupResponseMember, len(r.Members))
	for i, m := range r.Members {
		resp.Members[i] = kmsg.JoinGroupResponseMember{MemberID: m.MemberID, InstanceID: m.InstanceID, ProtocolMetadata: m.Metadata}
	}
	return resp
}

func (j *joinGroup) Fail(code image.Code) kmsg.Response {
	return j.Answer(event.JoinResult{Code: code, Generation: -1, MemberID: j.ev.MemberID})
}
