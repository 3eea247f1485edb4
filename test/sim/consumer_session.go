package sim

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// A consumer's part in the two group protocols.

func (m *consumer) describe(j *event.Join) {
	if m.eager && m.w.ep.Setting.Lanes.KeepsPositions {
		m.kept = slices.Clone(m.held)
	}
	m.giveUp(m.eager)
	if m.has(TraitStalls) && !m.w.ep.Setting.Lanes.AsksAfterJoin || m.dice.chance(300) {
		m.refresh()
	}
	name := "cooperative-sticky"
	if m.eager {
		name = "range"
	}
	owned, _ := byTopic(inTopicOrder(m.held))
	j.Protocols = []image.Protocol{{Name: name, Metadata: subscription(m.topics, owned)}}
	j.Subscription = &event.Subscription{Topics: m.topics, Owned: owned, Cooperative: !m.eager}
}

// assign is the work of a classic leader. It assigns all numbers that it was ever shown, lanes and blanks too.
func (m *consumer) assign(r event.JoinResult) []image.Assignment {
	if m.w.ep.Setting.Lanes.AsksAfterJoin {
		m.refresh()
	}
	if m.assignedBy = nil; r.Leader != r.MemberID || len(r.Members) == 0 {
		return nil
	}
	m.cachedTo = 0
	m.refresh()
	m.assignedBy = m.counts()
	members := slices.SortedFunc(slices.Values(r.Members), func(a, b event.JoinMember) int { return strings.Compare(a.MemberID, b.MemberID) })
	type name struct {
		topic  string
		number int32
	}
	owners := make(map[name]int)
	for i, mb := range members {
		_, owned := subscribed(mb.Metadata)
		for _, s := range owned {
			for _, n := range s.Partitions {
				owners[name{s.Topic, n}] = i
			}
		}
	}
	given, first := make([]kmsg.ConsumerMemberAssignment, len(members)), 0
	for _, t := range m.w.kafka.topics {
		if t == nil {
			continue
		}
		var subscribers []int
		for i, mb := range members {
			if topics, _ := subscribed(mb.Metadata); slices.Contains(topics, t.name) {
				subscribers = append(subscribers, i)
			}
		}
		numbers := make([][]int32, len(members))
		for n := int32(0); n < m.known[t] && len(subscribers) > 0; n++ {
			to := subscribers[(first+int(n))%len(subscribers)]
			if owner, owned := owners[name{t.name, n}]; !owned || owner == to { // else it is given up first
				numbers[to] = append(numbers[to], n)
			}
		}
		for i := range given {
			given[i].Topics = append(given[i].Topics, kmsg.ConsumerMemberAssignmentTopic{Topic: t.name, Partitions: numbers[i]})
		}
		if !m.eager { // the assignor range gives a member the same partition of each topic
			first += len(t.parts)
		}
	}
	out := make([]image.Assignment, len(members))
	for i, mb := range members {
		out[i] = image.Assignment{MemberID: mb.MemberID, Bytes: given[i].AppendTo(nil)}
	}
	return out
}

func (m *consumer) synced(r event.SyncResult) bool {
	assigned := assignedParts(r.Assignment)
	if r.Shared != nil {
		if r.Shared.Range {
			return false
		}
		for _, t := range r.Shared.Topics {
			set := image.PartitionSet{Topic: t.Topic}
			for _, p := range t.Partitions {
				set.Partitions = append(set.Partitions, p.Partition)
			}
			assigned = append(assigned, set)
		}
	}
	if m.judged() {
		m.w.lanes.rebalanced(m.String() + " has joined")
	}
	revokes := m.revokeOthers(assigned)
	if m.take(assigned); revokes {
		m.wantJoin()
	}
	return true
}

// consumerSession speaks ConsumerGroupHeartbeat (KIP-848). It goes on heartbeating while its consumer revokes, takes new numbers after
// that, and then acknowledges.
type consumerSession struct {
	m        *consumer
	assigned []event.TopicPartitions // as last heard
	changed  bool                    // the consumer does not hold that yet
	ackDue   bool
	failed   bool // the last heartbeat did
	out      bool
	sleeps   int
}

func (s *consumerSession) start() {
	s.m.id, s.m.gen = fmt.Sprintf("k%d", s.m.number), event.EpochJoin
	s.sleep(s.m.dice.around(10 * time.Millisecond))
}

// sleep sends the next heartbeat after a while, in place of one that was planned.
func (s *consumerSession) sleep(d time.Duration) {
	s.sleeps++
	n := s.sleeps
	s.m.after(d, func() {
		if n == s.sleeps && !s.out {
			s.heartbeat()
		}
	})
}

func (s *consumerSession) request(epoch int32) *event.ConsumerHeartbeat {
	m := s.m
	return &event.ConsumerHeartbeat{
		Version: 1, Group: m.group, MemberID: m.id, InstanceID: m.instance, Epoch: epoch, RebalanceTimeout: -1, Client: image.Client(m.client),
	}
}

func (s *consumerSession) send(h *event.ConsumerHeartbeat, done func(event.Result)) {
	s.out = true
	s.m.conn.send("consumer heartbeat", func(id event.ReqID) event.Event { h.Req = id; return h }, 2*s.m.w.ep.Setting.Session, done)
}

func (s *consumerSession) heartbeat() {
	m := s.m
	h, full := s.request(m.gen), m.gen == event.EpochJoin || s.failed
	if full {
		h.RebalanceTimeout, h.Topics = int32(m.w.ep.Setting.Rebalance.Milliseconds()), m.topics
	}
	if full || s.ackDue {
		h.Owned = []event.TopicPartitions{}
		sets, ids := byTopic(m.held)
		for i := range sets {
			h.Owned = append(h.Owned, event.TopicPartitions{ID: ids[i], Partitions: sets[i].Partitions})
		}
	}
	s.ackDue = false
	sent := m.w.now
	s.send(h, func(res event.Result) {
		if m.parted {
			return
		}
		s.out = false
		r, ok := res.(*event.ConsumerHeartbeatResult)
		if s.failed = !ok || r.Code != image.None; !s.failed {
			s.hear(r, sent)
			return
		}
		if s.sleep(3 * m.again()); ok {
			s.refused(r.Code)
		}
	})
}

func (s *consumerSession) hear(r *event.ConsumerHeartbeatResult, sent time.Duration) {
	m := s.m
	if m.gen == event.EpochJoin && sent >= m.explainedAt {
		m.explained = ""
	}
	if m.gen = r.Epoch; m.stand != leaving {
		m.stand = settled
	}
	if s.sleep(r.Interval); s.ackDue {
		s.sleep(0)
	}
	if r.Assignment != nil {
		s.assigned, s.changed = r.Assignment, true
		m.goOn()
	}
}

func (s *consumerSession) refused(code image.Code) {
	switch m := s.m; code { //nolint:exhaustive // the others are retried
	case image.UnknownMemberID, image.FencedMemberEpoch:
		m.w.oracle.orphan(m.process, "the coordinator does not know it")
		m.lost()
		if m.gen, s.assigned = event.EpochJoin, nil; m.stand != leaving {
			m.stand = joining
		}
	case image.GroupIDNotFound: // as in Kafka, if classic members have taken the group over
		if m.w.ep.Setting.Lanes.KIP848 == 1000 && m.gen != event.EpochJoin {
			m.w.fail("fatal answer: %s is told %s", m, code)
		}
		m.end()
	case image.FencedInstanceID, image.UnreleasedInstanceID:
		m.end()
	}
}

// reconcile brings the consumer, which is between two polls, to its assignment. It reports whether it may poll.
func (s *consumerSession) reconcile() bool {
	m := s.m
	if !s.changed {
		return true
	}
	var assigned []image.PartitionSet
	for _, t := range s.assigned {
		if now := m.w.kafka.byID(t.ID); now != nil && !now.gone {
			assigned = append(assigned, image.PartitionSet{Topic: now.name, Partitions: t.Partitions})
		}
	}
	revokes := m.revokeOthers(assigned)
	if revokes {
		if !m.ready() {
			return false
		}
		m.giveUp(false)
	}
	s.changed = false
	if m.take(assigned) || revokes {
		if s.ackDue = true; m.judged() {
			m.w.lanes.rebalanced(m.String() + " has another assignment")
		}
		s.sleep(0)
	}
	return true
}

// leave sends the last heartbeat.
func (s *consumerSession) leave() {
	epoch := int32(event.EpochLeave)
	if s.m.instance != nil {
		epoch = event.EpochAway
	}
	s.m.w.stats.add(PlainLeave)
	s.send(s.request(epoch), func(event.Result) { s.m.end() })
}
