package protocol

// ConsumerGroupDescribe, key 69 (KIP-848).
//
//	v0  flexible; group ids, authorized operations when asked for
//	v1  which protocol each member speaks (KIP-1099)

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// The values of MemberType.
const (
	memberClassic  = 0
	memberConsumer = 1
)

type consumerDescribe struct {
	version    int16
	operations bool
	groups     []string
}

func newConsumerDescribe(msg *kmsg.ConsumerGroupDescribeRequest) *consumerDescribe {
	return &consumerDescribe{version: msg.Version, operations: msg.IncludeAuthorizedOperations, groups: cloneAll(msg.Groups)}
}

func (d *consumerDescribe) Event(id event.ReqID) event.Event {
	return event.DescribeConsumers{Req: id, Groups: d.groups}
}

func (d *consumerDescribe) Answer(res event.Result) kmsg.Response {
	r := res.(event.DescribeResult)
	resp := &kmsg.ConsumerGroupDescribeResponse{Version: d.version, Groups: make([]kmsg.ConsumerGroupDescribeResponseGroup, len(r.Groups))}
	for i := range r.Groups {
		resp.Groups[i] = d.group(&r.Groups[i])
	}
	return resp
}

func (d *consumerDescribe) group(g *event.DescribedGroup) kmsg.ConsumerGroupDescribeResponseGroup {
	out := kmsg.ConsumerGroupDescribeResponseGroup{
		ErrorCode: int16(g.Code), ErrorMessage: orNull(g.Message), Group: g.Group, AuthorizedOperations: noOperations,
	}
	if g.Code != image.None {
		return out
	}
	if d.operations {
		out.AuthorizedOperations = allGroupOperations
	}
	out.State, out.Epoch, out.AssignmentEpoch, out.AssignorName = g.State, g.Generation, g.Consumer.AssignmentEpoch, g.Protocol
	out.Members = make([]kmsg.ConsumerGroupDescribeResponseGroupMember, len(g.Members))
	for i := range g.Members {
		m, c := &g.Members[i], &g.Consumer.Members[i]
		out.Members[i] = kmsg.ConsumerGroupDescribeResponseGroupMember{
			MemberID: m.MemberID, InstanceID: m.InstanceID, RackID: orNull(c.Rack), MemberEpoch: c.Epoch,
			ClientID: m.Client.ID, ClientHost: m.Client.Host, SubscribedTopics: c.Topics, SubscribedTopicRegex: &c.Regex,
			Assignment: describedAssignment(c.Assignment), TargetAssignment: describedAssignment(c.Target), MemberType: memberConsumer,
		}
		if c.Classic {
			out.Members[i].MemberType = memberClassic
		}
	}
	return out
}

func describedAssignment(topics []event.TopicPartitions) (a kmsg.Assignment) {
	for _, t := range topics {
		a.TopicPartitions = append(a.TopicPartitions, kmsg.AssignmentTopicPartition{TopicID: t.ID, Topic: t.Topic, Partitions: t.Partitions})
	}
	return a
}

func (d *consumerDescribe) Fail(code image.Code) kmsg.Response {
	return d.Answer(undescribed(d.groups, code))
}
