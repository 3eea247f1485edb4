package load

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

// RangeMember is a range member of a range group, driven step by step. It reads no records.
type RangeMember struct {
	Group    string
	Topics   []string
	Workers  []keyrange.DeclaredWorker
	Reset    keyrange.Reset
	Instance *string
	Session  time.Duration // default: SessionTimeout

	ID         string
	Generation int32
	// Assignment is the latest, less what was released since. A test may change it to say that it holds something else.
	Assignment krframe.Assignment
}

// NewRangeMember returns a member with one worker of the usual weight for each id.
func NewRangeMember(group, topic string, workers ...string) *RangeMember {
	m := &RangeMember{Group: group, Topics: []string{topic}}
	for _, id := range workers {
		m.Workers = append(m.Workers, keyrange.DeclaredWorker{ID: id, Weight: krframe.UsualWeight})
	}
	return m
}

// Subscription says what the member holds.
func (m *RangeMember) Subscription() *krframe.Subscription {
	s := &krframe.Subscription{Applied: m.Assignment.Epoch, Reset: m.Reset, Workers: m.Workers}
	for _, t := range m.Assignment.Topics {
		held := krframe.HeldTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			hp := krframe.HeldPartition{Partition: p.Partition}
			for _, r := range p.Ranges {
				hp.Ranges = append(hp.Ranges, krframe.HeldRange{Range: r.Range, Lease: r.Lease})
			}
			held.Partitions = append(held.Partitions, hp)
		}
		s.Held = append(s.Held, held)
	}
	return s
}

// JoinRequest returns the member's next JoinGroup (v9).
func (m *RangeMember) JoinRequest() *kmsg.JoinGroupRequest {
	req := kmsg.NewPtrJoinGroupRequest()
	req.SetVersion(9)
	req.Group, req.MemberID, req.InstanceID = m.Group, m.ID, m.Instance
	req.SessionTimeoutMillis = int32(cmp.Or(m.Session, SessionTimeout).Milliseconds())
	req.RebalanceTimeoutMillis = int32(RebalanceTimeout.Milliseconds())
	req.ProtocolType = "consumer"
	meta := kmsg.NewConsumerMemberMetadata()
	meta.Topics = m.Topics
	meta.UserData = krframe.AppendSubscription(nil, m.Subscription())
	p := kmsg.NewJoinGroupRequestProtocol()
	p.Name, p.Metadata = krframe.ProtocolName, meta.AppendTo(nil)
	req.Protocols = []kmsg.JoinGroupRequestProtocol{p}
	return req
}

// Join joins, or joins again, and syncs.
func (m *RangeMember) Join(c *Conn) error {
	for {
		resp, err := c.Request(m.JoinRequest())
		if err != nil {
			return err
		}
		r := resp.(*kmsg.JoinGroupResponse)
		if r.ErrorCode == kerr.MemberIDRequired.Code {
			m.ID = r.MemberID
			continue
		}
		if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
			return fmt.Errorf("join of group %s: %w", m.Group, err)
		}
		m.ID, m.Generation = r.MemberID, r.Generation
		return m.Sync(c)
	}
}

// Sync takes what the member gets.
func (m *RangeMember) Sync(c *Conn) error {
	req := kmsg.NewPtrSyncGroupRequest()
	req.SetVersion(5)
	req.Group, req.MemberID, req.InstanceID, req.Generation = m.Group, m.ID, m.Instance, m.Generation
	protocolType, name := "consumer", krframe.ProtocolName
	req.ProtocolType, req.Protocol = &protocolType, &name
	resp, err := c.Request(req)
	if err != nil {
		return err
	}
	r := resp.(*kmsg.SyncGroupResponse)
	if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
		return fmt.Errorf("sync of group %s: %w", m.Group, err)
	}
	var a kmsg.ConsumerMemberAssignment
	if err := a.ReadFrom(r.MemberAssignment); err != nil {
		return fmt.Errorf("assignment of %d bytes: %w", len(r.MemberAssignment), err)
	}
	f, err := krframe.ParseAssignment(a.UserData)
	if err != nil {
		return err
	}
	for _, t := range f.Topics {
		i := slices.IndexFunc(a.Topics, func(at kmsg.ConsumerMemberAssignmentTopic) bool { return at.Topic == t.Topic })
		if i < 0 || len(a.Topics[i].Partitions) != len(t.Partitions) {
			return fmt.Errorf("the frame has %d partitions of topic %s, which the assignment around it has not", len(t.Partitions), t.Topic)
		}
	}
	m.Assignment = *f
	return nil
}

// Heartbeat returns the answer's error code.
func (m *RangeMember) Heartbeat(c *Conn) (code int16, err error) {
	req := kmsg.NewPtrHeartbeatRequest()
	req.SetVersion(4)
	req.Group, req.MemberID, req.InstanceID, req.Generation = m.Group, m.ID, m.Instance, m.Generation
	resp, err := c.Request(req)
	if err != nil {
		return 0, err
	}
	return resp.(*kmsg.HeartbeatResponse).ErrorCode, nil
}

// CommitRequest returns an OffsetCommit (v8) of one partition.
func (m *RangeMember) CommitRequest(topic string, partition int32, f *krframe.Commit) *kmsg.OffsetCommitRequest {
	req := kmsg.NewPtrOffsetCommitRequest()
	req.SetVersion(8)
	req.Group, req.MemberID, req.InstanceID, req.Generation = m.Group, m.ID, m.Instance, m.Generation
	p := kmsg.NewOffsetCommitRequestTopicPartition()
	p.Partition, p.Offset = partition, -1
	p.UnknownTags.Set(krframe.Tag, krframe.AppendCommit(nil, f))
	t := kmsg.NewOffsetCommitRequestTopic()
	t.Topic, t.Partitions = topic, []kmsg.OffsetCommitRequestTopicPartition{p}
	req.Topics = []kmsg.OffsetCommitRequestTopic{t}
	return req
}

// Commit commits one partition, and returns its code and which ranges were refused.
func (m *RangeMember) Commit(c *Conn, topic string, partition int32, f *krframe.Commit) (code int16, refused []krframe.RefusedRange, err error) {
	resp, err := c.Request(m.CommitRequest(topic, partition, f))
	if err != nil {
		return 0, nil, err
	}
	p := &resp.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0]
	p.UnknownTags.Each(func(tag uint32, b []byte) {
		if tag != krframe.Tag {
			return
		}
		var res *krframe.CommitResult
		if res, err = krframe.ParseCommitResult(b); err == nil {
			refused = res.Refused
		}
	})
	return p.ErrorCode, refused, err
}

// Ranges returns what the member holds of a partition.
func (m *RangeMember) Ranges(topic string, partition int32) []krframe.AssignedRange {
	for _, t := range m.Assignment.Topics {
		for _, p := range t.Partitions {
			if t.Topic == topic && p.Partition == partition {
				return p.Ranges
			}
		}
	}
	return nil
}

// CommitAll commits all that the member holds of a partition at one offset, and releases what is draining.
func (m *RangeMember) CommitAll(c *Conn, topic string, partition int32, offset int64) error {
	f := new(krframe.Commit)
	for _, r := range m.Ranges(topic, partition) {
		f.Ranges = append(f.Ranges, keyrange.CommitRange{
			Range: r.Range, Lease: r.Lease, Release: r.Draining, Position: keyrange.Position{Offset: offset, LeaderEpoch: -1},
		})
	}
	if f.Ranges == nil {
		return nil
	}
	code, refused, err := m.Commit(c, topic, partition, f)
	if err == nil {
		err = kerr.ErrorForCode(code)
	}
	if err != nil {
		return fmt.Errorf("commit of group %s: %w (refused: %v)", m.Group, err, refused)
	}
	m.forgetReleased(topic, partition)
	return nil
}

func (m *RangeMember) forgetReleased(topic string, partition int32) {
	for i := range m.Assignment.Topics {
		t := &m.Assignment.Topics[i]
		for j := range t.Partitions {
			if p := &t.Partitions[j]; t.Topic == topic && p.Partition == partition {
				p.Ranges = slices.DeleteFunc(p.Ranges, func(r krframe.AssignedRange) bool { return r.Draining })
			}
		}
	}
}

// Slots returns how many slots of a partition the member holds, less what is draining.
func (m *RangeMember) Slots(topic string, partition int32) (n uint64) {
	for _, r := range m.Ranges(topic, partition) {
		if !r.Draining {
			n += r.Range.Size()
		}
	}
	return n
}

// Leave leaves the group.
func (m *RangeMember) Leave(c *Conn) error {
	req := kmsg.NewPtrLeaveGroupRequest()
	req.SetVersion(5)
	req.Group = m.Group
	who := kmsg.NewLeaveGroupRequestMember()
	who.MemberID, who.InstanceID = m.ID, m.Instance
	req.Members = []kmsg.LeaveGroupRequestMember{who}
	resp, err := c.Request(req)
	if err != nil {
		return err
	}
	r := resp.(*kmsg.LeaveGroupResponse)
	if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
		return fmt.Errorf("leave of group %s: %w", m.Group, err)
	}
	m.Assignment = krframe.Assignment{}
	return nil
}
