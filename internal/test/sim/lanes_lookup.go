package sim

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

// The daemons' side of lanes: the lookups that the machine asks for, and the translation of numbers in commits.

// lookUp answers each lookup in its own time. A result may be old when it arrives.
func (l *laneWorld) lookUp(asked *event.LaneLookups) {
	for _, s := range asked.Surveys {
		s.Clients = slices.Clone(s.Clients)
		applied := l.w.now
		for i := range l.daemons {
			if d := &l.daemons[i]; d.cutTo <= l.w.now {
				applied = max(applied, d.applies)
			}
		}
		l.answer(applied, func(out *event.LanesLookedUp) { out.Surveys = append(out.Surveys, l.survey(s)) })
	}
	for _, b := range asked.Backlogs {
		b.Ranges = slices.Clone(b.Ranges)
		l.answer(l.w.now, func(out *event.LanesLookedUp) { out.Backlogs = append(out.Backlogs, l.backlog(b)) })
	}
	for _, e := range asked.EpochEnds {
		l.answer(l.w.now, func(out *event.LanesLookedUp) { out.EpochEnds = append(out.EpochEnds, l.epochEnd(e)) })
	}
}

func (l *laneWorld) answer(from time.Duration, fill func(*event.LanesLookedUp)) {
	w, term := l.w, l.w.cluster.term
	w.at(from+l.delay(), func() {
		out := &event.LanesLookedUp{}
		fill(out)
		w.soon(w.now+l.delay(), func() {
			if w.cluster.term == term {
				if w.trace != nil {
					w.trace("looked up %+v", *out)
				}
				w.cluster.step(out)
			}
		})
	})
}

func (l *laneWorld) delay() time.Duration {
	if l.w.faults() && l.dice.chance(50) {
		return l.dice.between(0, 2*time.Second)
	}
	return l.dice.around(l.w.ep.Setting.Delay)
}

func (l *laneWorld) survey(s event.Survey) event.Survey {
	s.Producers = nil
	for _, c := range s.Clients {
		if _, produces := l.producers[c]; produces {
			s.Producers = append(s.Producers, c)
		}
	}
	return s
}

// find returns the partition of a lookup, or the error that the lookup ends in.
func (l *laneWorld) find(of event.GroupPartition) (*partition, image.Code) {
	switch p := l.w.kafka.partition(of.Topic, of.Partition); {
	case l.w.faults() && l.dice.chance(60):
		return nil, image.CoordinatorNotAvailable
	case p == nil || p.topic.id != of.ID:
		return nil, image.UnknownTopicOrPartition
	default:
		return p, image.None
	}
}

func (l *laneWorld) backlog(b event.Backlog) event.Backlog {
	var p *partition
	if p, b.Code = l.find(b.GroupPartition); p == nil {
		return b
	}
	if l.w.now < l.deniedTo {
		b.Code = image.TopicAuthorizationFailed
		return b
	}
	for i := range b.Ranges {
		r := &b.Ranges[i]
		next, bound := max(r.From, p.start), p.end()
		if l.w.faults() && l.dice.chance(50) {
			bound = min(bound, next+int64(l.dice.below(4)))
		}
		for next < bound && !r.Range.Has(p.records[next].key.slot) {
			next++
		}
		r.Next, r.Pending, r.ManyKeys = position(next, keyrange.NoLeaderEpoch), next < bound, false
		if next > r.From && next > p.start {
			r.Next = p.position(next)
		}
		for o := next; o < bound && !r.ManyKeys; o++ {
			slot := p.records[o].key.slot
			r.ManyKeys = r.Range.Has(slot) && slot != p.records[next].key.slot
		}
	}
	return b
}

func (l *laneWorld) epochEnd(e event.EpochEnd) event.EpochEnd {
	var p *partition
	if p, e.Code = l.find(e.GroupPartition); p == nil {
		return e
	}
	e.End, e.Served = p.forkedAt(e.Epoch), 0
	for i := range l.daemons {
		for _, s := range l.daemons[i].served[p] {
			if s.LeaderEpoch <= e.Epoch {
				e.Served = max(e.Served, s.Offset)
			}
		}
	}
	return e
}

// serve notes that a daemon has served a lane of the partition up to an offset.
func (d *daemon) serve(p *partition, to int64) {
	at, served := p.position(to), d.served[p]
	if i := slices.IndexFunc(served, func(s keyrange.Position) bool { return s.LeaderEpoch == at.LeaderEpoch }); i >= 0 {
		served[i].Offset = max(served[i].Offset, to)
		return
	}
	d.served[p] = append(served, at)
}

// translate replaces the numbers of lanes in a commit, as package protocol does, and leaves out the numbers that it refuses. It
// reports whether any partition is left.
func (l *laneWorld) translate(c *event.Commit) bool {
	if c.Ranges != nil { // a worker's
		return true
	}
	var topics []image.OffsetTopic
	var frames []event.PartitionRanges
	for _, t := range c.Topics {
		now := l.w.kafka.byName(t.Name)
		if now == nil {
			return true
		}
		var kept []image.OffsetPartition
		for _, p := range t.Partitions {
			m, frame := resolve(l.tables, now, p.Partition), event.PartitionRanges{}
			if m.part == nil || m.isLane() && !l.w.cluster.observer.Image().Group(c.Group).IsRange() {
				continue
			}
			if p.Partition = m.part.number; m.isLane() {
				entry := keyrange.CommitRange{Range: m.slots, Position: position(p.Offset, p.LeaderEpoch)}
				frame = event.PartitionRanges{Lane: true, Form: image.CommitFine, Entries: []keyrange.CommitRange{entry}}
			}
			kept, frames = append(kept, p), append(frames, frame)
		}
		if t.Partitions = kept; len(kept) > 0 {
			topics = append(topics, t)
		}
	}
	c.Topics = topics
	if slices.ContainsFunc(frames, func(f event.PartitionRanges) bool { return f.Lane }) {
		c.Ranges = frames
	}
	return len(topics) > 0
}

// partitions returns Kafka's partition count of a topic as the daemon knows it. One that its peers can reach may know only that of its table.
func (d *daemon) partitions(t *topic) int32 {
	if table := d.tables.ByID(t.id); table != nil && d.cutTo == 0 {
		return table.Partitions
	}
	return int32(len(t.parts))
}

// shown returns the partition count of a topic in a Metadata response of the daemon.
func (d *daemon) shown(t *topic, c lane.Client) int32 {
	return d.tables.ByID(t.id).Shown(c, int32(len(t.parts)))
}
