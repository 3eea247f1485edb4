package differential

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A group with lanes has other generations and partition numbers than on Kafka. So it is formed unrecorded, and its sequences record error
// codes, offsets and metadata.

const (
	laneKey     = "key" // of all records, so that the daemon never advances the owner's lane
	laneRecords = 100
	firstLane   = 100
)

// A lanedGroup has two static members, and a topic of one partition that is committed to its end. At the daemon that is split, or has been.
type lanedGroup struct {
	*Group
	topic        string
	split        bool
	number       int32 // the partition or lane that has the records
	owner, other *plainMember
}

// A plainMember speaks one of the two protocols.
type plainMember struct {
	classic  *Member
	consumer *consumer
	topic    string
	held     []int32
	pending  *Call // a JoinGroup or SyncGroup
}

// A sender is the identity that a request claims.
type sender struct {
	id         string
	generation int32
	instance   *string
}

func (m *plainMember) sender() sender {
	if m.classic != nil {
		return sender{m.classic.ID, m.classic.Gen, m.classic.Instance}
	}
	return sender{m.consumer.id, m.consumer.epoch, m.consumer.instance}
}

func (m *plainMember) conn() *Conn {
	if m.classic != nil {
		return m.classic.conn
	}
	return m.consumer.conn
}

func (m *plainMember) subscribe(topic string) {
	m.topic = topic
	if m.classic == nil {
		m.consumer.subscribe(topic)
		return
	}
	m.classic.Protos = protos("range", string((&kmsg.ConsumerMemberMetadata{Topics: []string{topic}}).AppendTo(nil)))
	m.classic.Gen = -1
}

func (s *Script) lanedGroup(e era, classic, split bool) *lanedGroup {
	g := &lanedGroup{Group: s.Group("g", e), topic: s.ownTopicName(), split: split}
	s.makeTopic(g.topic, 1)
	g.produce()
	s.must(g.CommitRequest(-1, "", nil, g.topic, 0, laneRecords))
	g.owner, g.other = g.plainMember("a", classic), g.plainMember("b", classic)
	if s.target.Daemon {
		s.must(g.alterRequest("coordinatord.lanes", "on"))
		g.number = firstLane + int32(keyrange.Slot([]byte(laneKey), 0)>>31)
	}
	g.settle()
	if !split {
		g.other.subscribe("clicks")
		g.number = 0
		g.settle()
	}
	if s.target.Daemon && g.describe().Protocol != "keyrange" {
		s.stop("the group is no range group")
	}
	return g
}

func (g *lanedGroup) plainMember(name string, classic bool) *plainMember {
	m := new(plainMember)
	if classic {
		m.classic = g.classic(name).static(name)
	} else {
		m.consumer = g.consumer(name).static(name)
	}
	m.subscribe(g.topic)
	return m
}

func (g *lanedGroup) produce() {
	client, err := kgo.NewClient(kgo.SeedBrokers(g.s.target.Broker), kgo.DisableIdempotentWrite())
	if err != nil {
		g.s.stop("%v", err)
	}
	defer client.Close()
	records := make([]*kgo.Record, laneRecords)
	for i := range records {
		records[i] = &kgo.Record{Topic: g.topic, Key: []byte(laneKey)}
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
		g.s.stop("%v", err)
	}
}

// settle lets the members obey the coordinator until one of them holds the number, and makes that one the owner.
func (g *lanedGroup) settle() {
	g.s.patient("the assignment", time.Minute, func() bool {
		if g.rebalance() {
			return false
		}
		if g.number != 0 {
			g.answerChallenge()
		}
		if g.other.topic == g.topic && slices.Contains(g.other.held, g.number) {
			g.owner, g.other = g.other, g.owner
		}
		return slices.Equal(g.owner.held, []int32{g.number}) && (g.number == 0 || len(g.other.held) > 0)
	})
}

// answerChallenge lets the holder of the whole partition fetch where OffsetFetch tells it to. The daemon splits nothing before that.
func (g *lanedGroup) answerChallenge() {
	for _, m := range []*plainMember{g.owner, g.other} {
		if !slices.Equal(m.held, []int32{0}) {
			continue
		}
		ask := g.stableRequest(tp{g.topic, []int32{0}})
		ask.Version = 7
		p := kmsg.NewFetchRequestTopicPartition()
		p.FetchOffset = m.conn().Send(ask).unrecorded().(*kmsg.OffsetFetchResponse).Topics[0].Partitions[0].Offset
		fetch := kmsg.NewPtrFetchRequest()
		fetch.Version, fetch.Topics = 11, []kmsg.FetchRequestTopic{{Topic: g.topic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
		m.conn().Send(fetch).unrecorded()
	}
}

// rebalance sends a round of heartbeats, and reports whether a member had to act.
func (g *lanedGroup) rebalance() (acted bool) {
	if g.owner.classic != nil {
		return g.rejoin()
	}
	for _, m := range []*plainMember{g.owner, g.other} {
		before := fmt.Sprint(m.consumer.epoch, m.held)
		m.consumer.full().summary()
		m.held = nil
		for _, t := range m.consumer.owned {
			m.held = append(m.held, t.Partitions...)
		}
		slices.Sort(m.held)
		acted = acted || before != fmt.Sprint(m.consumer.epoch, m.held)
	}
	return acted
}

// rejoin takes each classic member one request further. It waits for no JoinGroup or SyncGroup, which may need the other member.
func (g *lanedGroup) rejoin() (acted bool) {
	for _, m := range []*plainMember{g.owner, g.other} {
		if m.pending == nil && (m.classic.Gen < 0 || codes(m.classic.Heartbeat().unrecorded())[0] != 0) {
			m.held, m.pending = nil, m.classic.Join()
		}
		if m.pending == nil {
			continue
		}
		acted = true
		select {
		case <-m.pending.done:
			g.advance(m)
		default:
		}
	}
	return acted
}

func (g *lanedGroup) advance(m *plainMember) {
	call := m.pending
	m.pending = nil
	switch resp := call.unrecorded().(type) {
	case *kmsg.JoinGroupResponse:
		call.adopt(resp)
		all := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: g.topic, Partitions: []int32{0}}}}
		var assignments []string
		for _, joined := range resp.Members {
			if *joined.InstanceID == *g.owner.classic.Instance {
				assignments = []string{joined.MemberID, string(all.AppendTo(nil))}
			}
		}
		m.pending = m.classic.Sync(assignments...)
	case *kmsg.SyncGroupResponse:
		var a kmsg.ConsumerMemberAssignment
		if resp.ErrorCode != 0 {
			m.classic.Gen = -1
		} else if a.ReadFrom(resp.MemberAssignment) == nil && len(a.Topics) > 0 {
			m.held = a.Topics[0].Partitions
		}
	}
}

// at is a commit of the owner's number.
func (g *lanedGroup) at(offset int64, metadata string) commit {
	return commit{g.topic, g.number, offset, &metadata, -1}
}

func (g *lanedGroup) commitRequest(from sender, commits ...commit) *kmsg.OffsetCommitRequest {
	return g.CommitAll(from.generation, from.id, from.instance, commits...)
}

// answers records the error codes of a request.
func (g *lanedGroup) answers(what string, req kmsg.Request, want ...int16) {
	g.s.Observe(what, codes(g.owner.conn().Send(req).unrecorded()), want)
}

// stored returns the offset, leader epoch and metadata of a commit's partition, or the error code.
func (g *lanedGroup) stored(c commit) string {
	r := g.stableRequest(tp{c.topic, []int32{c.partition}})
	r.Version = 7
	resp := g.s.must(r).(*kmsg.OffsetFetchResponse)
	p := resp.Topics[0].Partitions[0]
	if p.ErrorCode != 0 {
		return fmt.Sprint("error ", p.ErrorCode)
	}
	return commit{offset: p.Offset, epoch: p.LeaderEpoch, metadata: p.Metadata}.value()
}

func (c commit) value() string {
	if c.metadata == nil {
		c.metadata = new("")
	}
	return fmt.Sprintf("%d in epoch %d with %.20q (%d bytes)", c.offset, c.epoch, *c.metadata, len(*c.metadata))
}

// stores records that a commit is acknowledged, and returned as it was sent.
func (g *lanedGroup) stores(what string, from *plainMember, c commit) {
	g.answers(what, g.commitRequest(from.sender(), c), 0)
	g.s.Observe(what+", fetched", g.stored(c), c.value())
}

// storesUnlessSplit is stores for a commit after which a lane has another value.
func (g *lanedGroup) storesUnlessSplit(divergence, what string, from *plainMember, c, inLane commit) {
	if !g.split {
		inLane = c
	}
	g.answers(what, g.commitRequest(from.sender(), c), 0)
	g.s.DivergesAs(divergence, what+", fetched", c.value(), inLane.value(), g.stored(c))
}
