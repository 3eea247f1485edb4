package migrate

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// Describe returns Kafka's group in the form of the daemon's own, for operators; ok is false if there is none. Kafka does not report a
// classic group's generation, which is -1, nor when members were heard. The tasks of a streams group are left out.
func (c Client) Describe(ctx context.Context, name string) (d coordinator.Description, ok bool, err error) {
	names := []string{name}
	g := reading{Client: c}.read(ctx, names)[name]
	if g.Err != nil || !g.Exists {
		return d, false, g.Err
	}
	d.Group, d.Generation = name, -1
	results := pipeline(ctx, c.Broker(int(g.broker)),
		&kmsg.DescribeGroupsRequest{Groups: names}, &kmsg.ConsumerGroupDescribeRequest{Groups: names}, &kmsg.StreamsGroupDescribeRequest{Groups: names})
	for _, r := range results {
		if r.err == nil { // older brokers lack two of the APIs
			fillDescription(&d.DescribedGroup, r.resp)
		}
	}
	d.Offsets = coordinator.MergeOffsets(nil, g.Offsets.ByTopic())
	return d, d.State != "", results[0].err
}

// fillDescription takes a response about one group, unless the group is of another type.
func fillDescription(d *event.DescribedGroup, msg kmsg.Response) {
	member := func(id string, instance *string, clientID, host string, assignment []byte) {
		d.Members = append(d.Members, event.DescribedMember{MemberID: id, InstanceID: instance, Client: image.Client{ID: clientID, Host: host}, Assignment: assignment})
	}
	switch resp := msg.(type) {
	case *kmsg.DescribeGroupsResponse:
		if len(resp.Groups) == 1 && resp.Groups[0].ErrorCode == 0 && resp.Groups[0].State != stateDead {
			g := &resp.Groups[0]
			*d = event.DescribedGroup{Group: d.Group, State: g.State, ProtocolType: g.ProtocolType, Protocol: g.Protocol, Generation: -1}
			for _, m := range g.Members {
				member(m.MemberID, m.InstanceID, m.ClientID, m.ClientHost, m.MemberAssignment)
			}
		}
	case *kmsg.ConsumerGroupDescribeResponse:
		if len(resp.Groups) == 1 && resp.Groups[0].ErrorCode == 0 {
			g := &resp.Groups[0]
			*d = event.DescribedGroup{Group: d.Group, State: g.State, ProtocolType: consumerproto.Type, Protocol: g.AssignorName, Generation: g.Epoch}
			d.Consumer = &event.ConsumerDescription{AssignmentEpoch: g.AssignmentEpoch}
			for i := range g.Members {
				m := &g.Members[i]
				member(m.MemberID, m.InstanceID, m.ClientID, m.ClientHost, nil)
				d.Consumer.Members = append(d.Consumer.Members, consumerOf(m))
			}
		}
	case *kmsg.StreamsGroupDescribeResponse:
		if len(resp.Groups) == 1 && resp.Groups[0].ErrorCode == 0 {
			g := &resp.Groups[0]
			*d = event.DescribedGroup{Group: d.Group, State: g.State, ProtocolType: image.StreamsProtocolType, Generation: g.Epoch}
			for _, m := range g.Members {
				member(m.MemberID, m.InstanceID, m.ClientID, m.ClientHost, nil)
			}
		}
	}
}

func consumerOf(m *kmsg.ConsumerGroupDescribeResponseGroupMember) event.DescribedConsumer {
	const classicMember = 0
	partitions := func(a kmsg.Assignment) (topics []event.TopicPartitions) {
		for _, t := range a.TopicPartitions {
			topics = append(topics, event.TopicPartitions{Topic: t.Topic, ID: t.TopicID, Partitions: t.Partitions})
		}
		return topics
	}
	return event.DescribedConsumer{
		Classic: m.MemberType == classicMember, Epoch: m.MemberEpoch, Rack: orEmpty(m.RackID), Topics: m.SubscribedTopics,
		Regex: orEmpty(m.SubscribedTopicRegex), Assignment: partitions(m.Assignment), Target: partitions(m.TargetAssignment),
	}
}

func orEmpty(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}
