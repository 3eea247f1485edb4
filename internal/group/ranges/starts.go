package ranges

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/keyrange"
)

// start is the start offset of a partition that has no frontier yet. It is looked up once and made durable by ChangeOpen, so that all
// workers of the partition start at the same offset.
type start struct {
	policy          resetPolicy
	timestamp       int64 // Ask.At
	position        keyrange.Position
	resolved        bool          // position is valid
	none            bool          // the reset policy is none: wait until an offset is committed
	requestInFlight bool          // a ListOffsets request is in flight
	retryAt         time.Duration // when the lookup is repeated
	delay           time.Duration // the current retry backoff
	reconciled      uint64        // the version of the last reconciliation that wanted it
}

// resetPolicy is the offset reset policy of a group's members.
type resetPolicy struct {
	reset keyrange.Reset
	age   int64 // milliseconds
}

// timestampFor returns the ListOffsets timestamp for a reset policy; earliest for the policy none.
func (g *Group) timestampFor(p resetPolicy) int64 {
	switch p.reset {
	case keyrange.ResetLatest:
		return event.AskLatest
	case keyrange.ResetDuration:
		return max(0, g.Leader.Wall-p.age)
	case keyrange.ResetEarliest, keyrange.ResetNone:
	}
	return event.AskEarliest
}

// startOf returns where a partition without a frontier begins, if the start offset is known.
func (g *Group) startOf(key layout.Key) (keyrange.Position, bool) {
	if p, ok := g.Image.Committed(key.Topic, key.ID, key.Partition); ok {
		return p, true
	}
	if g.active && g.hasLanes(key) { // it was empty, so every reset policy gave this offset
		return g.partitionOf(key).Frontier.LowWatermark(), true
	}
	if p := g.Image.Positions.Find(key.Topic, key.ID, key.Partition); p.Secured() {
		return keyrange.Position{Offset: p.Resume, LeaderEpoch: keyrange.NoLeaderEpoch}, true
	}
	if s := g.starts[key]; s != nil && s.resolved {
		return s.position, true
	}
	return keyrange.Position{}, false
}

// startPending reports whether the lookup of a partition's start offset is in progress.
func (g *Group) startPending(key layout.Key) bool {
	s := g.starts[key]
	return s != nil && !s.resolved && !s.none
}

// resolveStart determines the start offset of a partition that has a target owner.
func (g *Group) resolveStart(key layout.Key) {
	if _, ok := g.startOf(key); ok || g.lanes.OpensUncommitted(key) {
		g.canOpen = true
		return
	}
	policy := g.policyOf(key.Topic)
	s := g.starts[key]
	if s == nil || !s.resolved && s.policy != policy {
		s = &start{policy: policy, timestamp: g.timestampFor(policy), none: policy.reset == keyrange.ResetNone}
		g.starts[key] = s
		if s.none {
			g.structure++
		}
	}
	s.reconciled = g.reconciled
	g.requestStart(key, s)
}

// requestStart requests a start offset if a lookup is due.
func (g *Group) requestStart(key layout.Key, s *start) {
	if s.resolved || s.none || g.Leader.Now < s.retryAt {
		return
	}
	s.requestInFlight, s.retryAt = true, g.Leader.Now+lookupTimeout
	g.listOffset(key, s.timestamp)
}

func (g *Group) listOffset(key layout.Key, at int64) {
	g.Leader.Effects.Asks = append(g.Leader.Effects.Asks, event.Ask{Group: g.Name, Topic: key.Topic, ID: key.ID, Partition: key.Partition, At: at})
}

// policyOf is the reset policy of the range members that subscribe to a topic, or of all if none does. Where they differ the
// earliest is taken: it loses nothing.
func (g *Group) policyOf(topic string) resetPolicy {
	if p, ok := g.policies[topic]; ok {
		return p
	}
	p := resetPolicy{}
	found := false
	differ := false
	look := func(all bool) {
		for _, mb := range g.Members {
			if mb.Plain {
				continue
			}
			if _, subscribes := slices.BinarySearch(mb.Topics, topic); !all && !subscribes {
				continue
			}
			its := resetPolicy{reset: mb.reset}
			if mb.reset == keyrange.ResetDuration {
				its.age = mb.resetAge
			}
			differ = differ || found && its != p
			p, found = its, true
		}
	}
	look(false)
	if !found {
		look(true)
	}
	if differ {
		p = resetPolicy{reset: keyrange.ResetEarliest}
		g.Leader.Notice(event.Notice{
			Kind: event.ResetPoliciesDiffer, Group: g.Name, Generation: g.Generation, Subject: event.AboutTopic(topic),
			Reason: "topic " + topic + ": the earliest offset is taken",
		})
	}
	if g.policies == nil {
		g.policies = make(map[string]resetPolicy)
	}
	g.policies[topic] = p
	return p
}

// notePartitionCount records how many partitions a topic has. Partitions added later start at offset 0 if the group has consumed the
// topic before: records produced to them before the group notices must not be lost to the reset policy latest.
func (g *Group) notePartitionCount(t *image.Topic, im *image.Group) {
	key := layout.Key{Topic: t.Name, ID: t.ID}
	before, seen := g.sizes[key]
	if seen && before >= t.Partitions {
		return
	}
	g.sizes[key] = t.Partitions
	first := before
	if !seen {
		// After a change of Raft leader or a conversion, partitions above the group's highest one count as new.
		first = im.HighestPartition(t.Name, t.ID) + 1
	}
	if first == 0 || im.HighestPartition(t.Name, t.ID) < 0 {
		return
	}
	for n := first; n < t.Partitions; n++ {
		key.Partition = n
		if s := g.starts[key]; s == nil || !s.resolved {
			g.starts[key] = &start{resolved: true, position: keyrange.Position{LeaderEpoch: keyrange.NoLeaderEpoch}}
		}
	}
}

// startListed handles a ListOffsets result for a partition without a frontier.
func (g *Group) startListed(key layout.Key, a *event.ListedOffset) {
	s := g.starts[key]
	if s == nil || s.resolved || !s.requestInFlight || s.timestamp != a.At {
		return
	}
	if a.Code != image.None || a.Offset < 0 {
		s.requestInFlight = false
		s.delay = min(max(2*s.delay, minLookupBackoff), maxLookupBackoff)
		s.retryAt = g.Leader.Now + s.delay
		return
	}
	s.resolved, s.position = true, keyrange.Position{Offset: a.Offset, LeaderEpoch: max(a.LeaderEpoch, keyrange.NoLeaderEpoch)}
}

// nextStart returns the time of the next lookup of a start offset.
func (g *Group) nextStart() time.Duration {
	next := never
	for _, s := range g.starts { // the order is not seen
		if !s.resolved && !s.none && s.reconciled == g.reconciled { // the others no longer have a target owner
			next = min(next, s.retryAt)
		}
	}
	return next
}

// never is later than any instant on the machine's clock.
const never = time.Duration(1<<63 - 1)

// OffsetsListed handles Kafka's ListOffsets results: start offsets of partitions, and log start and end offsets.
func (g *Group) OffsetsListed(answers []event.ListedOffset) {
	for i := range answers {
		a := &answers[i]
		key := layout.NewKey(a.Topic, a.ID, a.Partition)
		g.startListed(key, a)
		if g.active {
			g.logListed(key, a)
		}
	}
	g.version++
	g.Proceed()
}
