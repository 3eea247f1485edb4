package guardmember

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/streams/topology"
)

// Group is a classic group, a consumer group or a streams group on Kafka.
type Group struct {
	State        string // Kafka's name; "Dead" for a group that is missing, or is a share group
	ProtocolType string
	Protocol     string // the assignor; of a classic group only while it is stable
	Consumer     bool   // the group's type is consumer (KIP-848)
	Streams      bool   // its type is streams (KIP-1071)
	Members      []Member

	notClassic bool // DescribeGroups has found it, but with another type

	assignmentEpoch int32              // of a consumer group or a streams group
	topology        *topology.Topology // of a streams group, as far as Kafka describes it
}

// Member is a member of a [Group].
type Member struct {
	ID       string
	Instance *string
	ClientID string
	Topics   []string // subscribed or assigned, sorted; in a classic group only while it is stable
	UserData bool     // its assignment has some; likewise
	HasRegex bool     // the broker matches further topics for it

	guard        bool
	subscription []byte // in a stable classic group
	assignment   []byte // likewise

	// Only in a consumer group, but for the epoch in a streams group:
	consumer bool // it uses the consumer protocol
	epoch    int32
	assigned assigned // including the partitions that it has to revoke
}

// IsGuard reports whether m is a guard member of this installation. That of another one counts as any member.
func (m Member) IsGuard() bool { return m.guard }

const stateDead = "Dead"

var errGroupOmitted = errors.New("the coordinator's response omits the group")

// errHiddenTopic is Kafka's response for a whole consumer group.
var errHiddenTopic = fmt.Errorf("the daemon's user lacks DESCRIBE on a topic of its members: %w", kerr.TopicAuthorizationFailed)

// Describe reads a group from Kafka.
func (p *Pool) Describe(ctx context.Context, group string) (Group, error) {
	if s := p.session(group); s != nil {
		return p.describe(ctx, group, expected(s.consumer, s.streams))
	}
	return p.describe(ctx, group, expectClassic)
}

// An expectation is the likely type of a group.
type expectation uint8

const (
	expectClassic expectation = iota
	expectConsumer
	expectStreams
)

func expected(consumer, streams bool) expectation {
	switch {
	case streams:
		return expectStreams
	case consumer:
		return expectConsumer
	}
	return expectClassic
}

// describe saves round trips if the expectation is right.
func (p *Pool) describe(ctx context.Context, group string, expect expectation) (Group, error) {
	var g Group
	err := p.describer.atCoordinator(ctx, group, func(addr string) (err error) {
		g, err = p.describeAt(ctx, addr, group, expect)
		return err
	})
	if err != nil {
		return Group{}, fmt.Errorf("cannot describe Kafka's group: %w", err)
	}
	for i, m := range g.Members {
		g.Members[i].guard = IsClientID(m.ClientID) && p.Owns(group, m.ID)
	}
	return g, nil
}

func (p *Pool) describeAt(ctx context.Context, addr, group string, expect expectation) (Group, error) {
	if expect == expectStreams {
		if g, err := p.describeStreams(ctx, addr, group); err == nil && g.State != stateDead {
			return g, nil
		}
	}
	if expect == expectConsumer && !p.classicOnly() {
		if g, err := p.describeConsumer(ctx, addr, group); err == nil && g.State != stateDead {
			return g, nil
		}
	}
	g, err := p.describeClassic(ctx, addr, group)
	// Kafka reports a consumer group as dead; dev's fake Kafka gives its state, without members.
	if err == nil && len(g.Members) == 0 && g.State != "Empty" && !p.classicOnly() {
		mayBeStreams := g.notClassic && p.hasStreams()
		g, err = p.describeConsumer(ctx, addr, group)
		if err == nil && g.State == stateDead && mayBeStreams {
			g, err = p.describeStreams(ctx, addr, group)
		}
		if err == nil && g.State == stateDead { // it may have become classic in between
			g, err = p.describeClassic(ctx, addr, group)
		}
	}
	return g, err
}

// classicOnly reports whether the brokers are known to be older than Kafka 4.0.
func (p *Pool) classicOnly() bool {
	d := p.cfg.Directory
	return d.Versions(-1) != nil && d.MaxVersion(int16(kmsg.ConsumerGroupHeartbeat), -1) < 1
}

func (p *Pool) describeClassic(ctx context.Context, addr, group string) (Group, error) {
	msg, err := p.describer.request(ctx, queueKey{kmsg.DescribeGroups, addr}, group)
	if err != nil {
		return Group{}, err
	}
	resp := msg.(*kmsg.DescribeGroupsResponse)
	i := slices.IndexFunc(resp.Groups, func(g kmsg.DescribeGroupsResponseGroup) bool { return g.Group == group })
	switch {
	case i < 0:
		return Group{}, errGroupOmitted
	case resp.Groups[i].ErrorCode == kerr.GroupIDNotFound.Code:
		message := resp.Groups[i].ErrorMessage
		return Group{State: stateDead, notClassic: message != nil && strings.Contains(*message, "not a classic group")}, nil
	}
	d := &resp.Groups[i]
	g := Group{State: d.State, ProtocolType: d.ProtocolType, Protocol: d.Protocol}
	for _, m := range d.Members {
		topics := make(map[string]struct{})
		if d.ProtocolType == consumerproto.Type {
			consumerproto.ReadTopics(m.ProtocolMetadata, topics)
		}
		g.Members = append(g.Members, Member{
			ID: m.MemberID, Instance: m.InstanceID, ClientID: m.ClientID, Topics: slices.Sorted(maps.Keys(topics)),
			UserData: consumerproto.HasUserData(m.MemberAssignment), subscription: m.ProtocolMetadata, assignment: m.MemberAssignment,
		})
	}
	return g, kerr.ErrorForCode(d.ErrorCode)
}

func (p *Pool) describeConsumer(ctx context.Context, addr, group string) (Group, error) {
	const classicMember = 0
	msg, err := p.describer.request(ctx, queueKey{kmsg.ConsumerGroupDescribe, addr}, group)
	if err != nil {
		return Group{}, err
	}
	resp := msg.(*kmsg.ConsumerGroupDescribeResponse)
	i := slices.IndexFunc(resp.Groups, func(g kmsg.ConsumerGroupDescribeResponseGroup) bool { return g.Group == group })
	switch {
	case i < 0:
		return Group{}, errGroupOmitted
	case resp.Groups[i].ErrorCode == kerr.GroupIDNotFound.Code, resp.Groups[i].ErrorCode == kerr.UnsupportedVersion.Code:
		return Group{State: stateDead}, nil
	case resp.Groups[i].ErrorCode == kerr.TopicAuthorizationFailed.Code:
		return Group{}, errHiddenTopic
	}
	d := &resp.Groups[i]
	g := Group{State: d.State, ProtocolType: consumerproto.Type, Protocol: d.AssignorName, Consumer: true, assignmentEpoch: d.AssignmentEpoch}
	for _, m := range d.Members {
		topics, has := slices.Clone(m.SubscribedTopics), make(assigned)
		for _, t := range m.Assignment.TopicPartitions {
			if t.Topic != "" { // dev's fake Kafka gives only the id
				topics = append(topics, t.Topic)
			}
			has[t.TopicID] = slices.Sorted(slices.Values(t.Partitions))
		}
		g.Members = append(g.Members, Member{
			ID: m.MemberID, Instance: m.InstanceID, ClientID: m.ClientID, Topics: sortedSet(topics),
			HasRegex: m.SubscribedTopicRegex != nil && *m.SubscribedTopicRegex != "",
			consumer: m.MemberType != classicMember, epoch: m.MemberEpoch, assigned: has,
		})
	}
	return g, kerr.ErrorForCode(d.ErrorCode)
}

func (g *Group) member(id string) (Member, bool) {
	i := slices.IndexFunc(g.Members, func(m Member) bool { return m.ID == id })
	if i < 0 {
		return Member{}, false
	}
	return g.Members[i], true
}

// removeFrom removes members from a group of any type.
func (p *Pool) removeFrom(ctx context.Context, group string, g *Group, members []Member) error {
	if g.Streams && len(members) > 0 {
		return p.leaveStreams(ctx, group, members, len(members) == len(g.Members))
	}
	return p.remove(ctx, group, members)
}

// remove removes classic members and those with the consumer protocol, static ones too. Members that are gone or replaced are no error.
func (p *Pool) remove(ctx context.Context, group string, members []Member) error {
	return p.removeVia(ctx, p.steps.To, group, members)
}

func (p *Pool) removeVia(ctx context.Context, to func(addr string) kmsg.Requestor, group string, members []Member) error {
	if len(members) == 0 {
		return nil
	}
	if err := p.describer.atCoordinator(ctx, group, func(addr string) error { return removeAt(ctx, to(addr), group, members) }); err != nil {
		return fmt.Errorf("cannot remove members from Kafka's group: %w", err)
	}
	return nil
}

func removeAt(ctx context.Context, coordinator kmsg.Requestor, group string, members []Member) error {
	req := kmsg.LeaveGroupRequest{Group: group}
	for _, m := range members {
		req.Members = append(req.Members, kmsg.LeaveGroupRequestMember{MemberID: m.ID, InstanceID: m.Instance, Reason: new("coordinatord hands the group over")})
	}
	resp, err := req.RequestWith(ctx, coordinator)
	if err != nil {
		return err
	}
	codes := []int16{resp.ErrorCode}
	for _, m := range resp.Members {
		codes = append(codes, m.ErrorCode)
	}
	for _, code := range codes {
		if code != 0 && code != kerr.UnknownMemberID.Code && code != kerr.FencedInstanceID.Code {
			return kerr.ErrorForCode(code)
		}
	}
	return nil
}

func sortedSet(lists ...[]string) []string {
	all := slices.Concat(lists...)
	slices.Sort(all)
	return slices.Compact(all)
}
