package guardmember

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

// Two applications may share a group id. If the guard member stands for one that reads orders, a member of Kafka's group that reads
// payments is a visitor: it gets its partitions, and is no reason for a return. Any other member is a reader, and waits.
//
// A member is a visitor only on proof. It counts as a reader if it has a regex, no topic, a topic that the daemon may not describe, or an
// assignor that the guard member cannot stand in for. Beside Kafka Streams and Kafka Connect, Kafka admits only their own kind.
//
// In a consumer group the broker assigns, and its description shows each subscription. In a classic group only the leader sees them during
// a rebalance. So the guard member joins each rebalance, and assigns (assign.go). It has to be the leader for that, and Kafka keeps the
// present one. So where visitors were first, it joins with the consumer protocol, for which Kafka converts the group.

// ErrBesideVisitors means that Kafka's group has only members of other topics, beside which no guard member could keep a reader waiting.
var ErrBesideVisitors = errors.New("members of other topics run in its classic group at Kafka, which cannot be converted to a consumer group")

// Visits reports whether m is known to read none of some real topics. Without any, those of the group are unknown.
func (m Member) Visits(topics []string) bool {
	isOwn := func(topic string) bool { return slices.Contains(topics, topic) }
	return len(topics) > 0 && len(m.Topics) > 0 && !m.HasRegex && !slices.ContainsFunc(m.Topics, isOwn)
}

// admitsVisitors reports whether the guard member finds out the topics of a newcomer. A classic one has to complete the rebalance for that,
// and an assignor of the application's own might fail at an assignment without its data.
func (s *session) admitsVisitors() bool {
	isCustom := func(name string) bool { return !consumerproto.IsReplaceable(name) && name != krframe.ProtocolName }
	return s.dialect == dialect{} && (s.consumer || s.converted || !slices.ContainsFunc(s.assignors, isCustom))
}

// noteOthers takes the members that share Kafka's group with the guard member.
func (s *session) noteOthers(others []Member) {
	var visited []string
	s.Contested, s.visitors = false, nil
	for _, m := range others {
		if s.admitsVisitors() && m.Visits(s.own) {
			s.visitors, visited = append(s.visitors, m.ID), append(visited, m.Topics...)
		} else {
			s.Contested = true
		}
	}
	s.visited = sortedSet(visited)
}

// others returns the members but one.
func (g *Group) others(id string) []Member {
	return slices.DeleteFunc(slices.Clone(g.Members), func(m Member) bool { return m.ID == id })
}

// joinBesideVisitors replaces any earlier guard member in a group whose other members read other topics.
func (s *session) joinBesideVisitors(ctx context.Context, g *Group) error {
	if s.dialect != (dialect{}) || s.pool.classicOnly() || !g.Consumer && !consumerproto.IsReplaceable(g.Protocol) {
		return ErrBesideVisitors
	}
	if !g.Consumer && g.Protocol == rangeAssignor { // they may join topics by partition number
		s.serverAssignor = new(rangeAssignor)
	}
	s.consumer, s.besideVisitors = true, true
	s.Generation = 0
	return s.joinConsumer(ctx, slices.DeleteFunc(slices.Clone(g.Members), func(m Member) bool { return !m.IsGuard() }))
}

// joinAfterLeader follows a classic join in which another member has become the leader. The end of that rebalance shows its topics.
func (s *session) joinAfterLeader(ctx context.Context) error {
	for await.Sleep(ctx, pollInterval) {
		g, err := s.pool.Describe(ctx, s.group)
		switch others := g.others(s.MemberID); {
		case err != nil:
			return err
		case g.State == "CompletingRebalance":
		case len(others) == 0 || slices.ContainsFunc(others, func(m Member) bool { return !m.Visits(s.own) }):
			return ErrNotAlone
		default:
			return s.joinBesideVisitors(ctx, &g)
		}
	}
	return ctx.Err()
}

// Holdings are the partitions that Kafka has assigned to a guard member. No other member can have them, since the guard member releases
// none for as long as it subscribes to their topic. A value is never changed.
type Holdings struct {
	Topics []Held // by name; all to which it subscribes
	Shared bool   // Kafka's group has other members, which may have or get any other partition
}

// Held is the part of [Holdings] in one topic.
type Held struct {
	Topic      string
	ID         [16]byte
	Partitions []int32 // ascending
}

// Holdings returns nil unless the pool holds the group, and for a guard member of Kafka Streams or Kafka Connect: their newcomers get
// nothing at all. The same holdings have the same pointer. It never blocks.
func (p *Pool) Holdings(group string) *Holdings {
	if s := p.session(group); s != nil {
		if st := s.published.Load(); st.Held {
			return st.holdings
		}
	}
	return nil
}

// hold adds to the holdings. granted returns the partitions that Kafka has just assigned in a topic.
func (s *session) hold(granted func(topic) []int32) {
	if s.dialect != (dialect{}) {
		return
	}
	next := Holdings{Shared: s.Contested || len(s.visited) > 0}
	for _, t := range s.topics {
		partitions := slices.Concat(s.held(t), granted(t))
		slices.Sort(partitions)
		next.Topics = append(next.Topics, Held{t.name, t.id, slices.Compact(partitions)})
	}
	same := func(a, b Held) bool {
		return a.Topic == b.Topic && a.ID == b.ID && slices.Equal(a.Partitions, b.Partitions)
	}
	if s.holdings == nil || s.holdings.Shared != next.Shared || !slices.EqualFunc(s.holdings.Topics, next.Topics, same) {
		s.holdings = &next
	}
}

// held returns the holdings in a topic.
func (s *session) held(t topic) []int32 {
	if s.holdings == nil {
		return nil
	}
	i, found := slices.BinarySearchFunc(s.holdings.Topics, t.name, func(h Held, name string) int { return strings.Compare(h.Topic, name) })
	if !found || s.holdings.Topics[i].ID != t.id {
		return nil
	}
	return s.holdings.Topics[i].Partitions
}

func (a assigned) in(t topic) []int32 { return a[t.id] }

func (a assigned) equal(other assigned) bool { return maps.EqualFunc(a, other, slices.Equal[[]int32]) }

// inAssignment reads the assignment of a classic member, for [session.hold].
func inAssignment(b []byte) func(topic) []int32 {
	sets, _ := consumerproto.ReadAssignment(b)
	return func(t topic) (partitions []int32) {
		for _, set := range sets {
			if set.Topic == t.name {
				partitions = append(partitions, set.Partitions...)
			}
		}
		return partitions
	}
}
