package sim

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

// The daemons' side of lanes: the lookups that the machine asks for, and the translation of numbers in commits.

// lookUp answers each survey in its own time. A result may be old when it arrives.
func (l *laneWorld) lookUp(surveys []event.Survey) {
	for _, s := range surveys {
		s.Clients = slices.Clone(s.Clients)
		applied := l.w.now
		for i := range l.daemons {
			if d := &l.daemons[i]; !d.isGone() {
				applied = max(applied, d.applies)
			}
		}
		w, term := l.w, l.w.cluster.term
		w.at(applied+w.lookupDelay(l.dice), func() {
			out := &event.LanesLookedUp{Surveys: []event.Survey{l.survey(s)}}
			w.soon(w.now+w.lookupDelay(l.dice), func() {
				if w.cluster.term == term {
					w.lookedUp(out)
				}
			})
		})
	}
}

func (l *laneWorld) survey(s event.Survey) event.Survey {
	s.Producers = nil
	for i := range l.daemons {
		switch d := &l.daemons[i]; {
		case d.isGone():
			s.Spread = event.SpreadToLiving
		case s.Sequence > 0 && (d.tables.ByID(s.ID) == nil || d.tables.ByID(s.ID).Sequence < s.Sequence):
			s.Spread = max(s.Spread, event.SpreadUnconfirmed)
		}
	}
	if l.w.ep.Setting.Lanes.Caches {
		s.Refreshes = slices.Repeat([]lane.Refresh{lane.RefreshOnExpiry}, len(s.Clients))
	}
	for _, c := range s.Clients {
		if _, produces := l.producers[c]; produces {
			s.Producers = append(s.Producers, c)
		}
		// Any report is safe: it changes the reach between other changes of the table, and makes idle members rejoin.
		signs := [...]lane.Signs{0, lane.Produced, lane.Hidden, lane.Hidden | lane.AsksBeforeJoin, lane.Hidden | lane.AsksAgain}
		s.Activity = append(s.Activity, lane.Activity{Signs: signs[int(l.w.now.Seconds()/7)%len(signs)]})
		if a := &s.Activity[len(s.Activity)-1]; l.w.ep.Setting.Lanes.AsksAfterJoin {
			a.Signs |= lane.AsksAfterJoin
		}
	}
	return s
}

// servedAnywhere returns the highest offset up to which a daemon has served lanes under a leader epoch or an earlier one.
func (l *laneWorld) servedAnywhere(p *partition, epoch int32) event.Evidence {
	e := event.Evidence{Position: position(0, epoch)}
	for i := range l.daemons {
		for _, s := range l.daemons[i].served[p] {
			if s.LeaderEpoch <= epoch {
				e.Offset = max(e.Offset, s.Offset)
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
			if m.isLane() {
				entry := keyrange.CommitRange{Range: m.slots, Position: position(p.Offset, p.LeaderEpoch)}
				frame = event.PartitionRanges{Lane: true, Number: p.Partition, Form: image.CommitFine, Entries: []keyrange.CommitRange{entry}}
				frame.LogEnd = position(m.part.end(), m.part.epoch())
			}
			p.Partition = m.part.number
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
