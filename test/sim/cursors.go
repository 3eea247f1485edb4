package sim

import (
	"maps"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane/balance"
	"github.com/coordinatord/coordinatord/keyrange"
)

// cursorLoop is the model of the leader's loop over the cursors of all groups.
type cursorLoop struct {
	w     *world
	dice  dice
	woken bool
	busy  map[event.GroupPartition]bool // a lookup is in flight, and later ones get no result
}

func (c *cursorLoop) run() {
	c.round()
	c.w.after(time.Second, c.run)
}

func (c *cursorLoop) wake() {
	if !c.woken {
		c.woken = true
		c.w.after(c.dice.between(time.Millisecond, 50*time.Millisecond), c.round)
	}
}

func (c *cursorLoop) round() {
	c.woken = false
	c.w.cluster.step(event.ListBacklogs{})
}

// lookUp answers the lookups of a round in batches, each in its own time. A result may be old when it arrives.
func (c *cursorLoop) lookUp(asked []event.Backlog) {
	var batch []event.Backlog
	busy := maps.Clone(c.busy) // a group and its probe may ask about the same log
	for i, b := range asked {
		if !busy[b.GroupPartition] {
			c.busy[b.GroupPartition] = true
			batch = append(batch, b)
		}
		if len(batch) > 0 && (i == len(asked)-1 || c.dice.chance(200)) {
			c.answer(batch)
			batch = nil
		}
	}
}

func (c *cursorLoop) answer(batch []event.Backlog) {
	w, term := c.w, c.w.cluster.term
	w.soon(w.now+w.lookupDelay(c.dice), func() {
		for i := range batch {
			batch[i].Code = c.fill(&batch[i])
		}
		w.soon(w.now+w.lookupDelay(c.dice), func() {
			for i := range batch {
				delete(c.busy, batch[i].GroupPartition)
			}
			if w.cluster.term == term {
				w.lookedUp(&event.LanesLookedUp{Backlogs: batch})
			}
		})
	})
}

func (w *world) lookedUp(results *event.LanesLookedUp) {
	if w.trace != nil {
		w.trace("looked up %+v", *results)
	}
	w.cluster.step(results)
}

func (w *world) lookupDelay(d dice) time.Duration {
	if w.faults() && d.chance(50) {
		return d.between(0, 2*time.Second)
	}
	return d.around(w.ep.Setting.Delay)
}

func (c *cursorLoop) fill(b *event.Backlog) image.Code {
	w, p := c.w, c.w.kafka.partition(b.Topic, b.Partition)
	switch {
	case w.faults() && c.dice.chance(60):
		return image.CoordinatorNotAvailable
	case p == nil || p.topic.id != b.ID:
		return image.UnknownTopicOrPartition
	case b.CheckRead && w.now < w.lanes.deniedTo:
		return image.TopicAuthorizationFailed
	}
	b.Start, b.Limit = p.start, p.end()
	b.End = position(p.end(), p.epoch())
	if b.Split && b.Verified < p.epoch() {
		b.Evidence = append(b.Evidence, w.lanes.servedAnywhere(p, b.Verified), w.lanes.servedAnywhere(p, p.epoch()-1))
	}
	for e := range b.Judged {
		switch {
		case e.LeaderEpoch >= 0 && e.LeaderEpoch < p.epoch():
			e.At = p.forkedAt(e.LeaderEpoch)
		case e.Offset > p.end():
			e.At = p.forkedAt(p.epoch() - 1)
		default:
			e.At = e.Offset
		}
		e.Truncated = e.At < e.Offset
	}
	if b.WantsProfile {
		b.Profile = p.profile(b.ProfileFrom)
	}
	if b.ForOrder {
		p.searchKeyless(&b.Ranges[0])
		return image.None
	}
	for i := range b.Ranges {
		c.search(p, &b.Ranges[i])
		if b.List > 0 {
			b.Records = append(b.Records, p.list(&b.Ranges[i], b.List))
		}
		if w.lanes != nil {
			r, now := &b.Ranges[i].Reading, w.lanes.reading(b.Group, meaning{part: p, slots: b.Ranges[i].Range})
			now.First, now.FirstKnown = r.First, r.FirstKnown // known from inspections
			*r = now
		}
	}
	return image.None
}

// profile samples all records from an offset on, and some hundred at least.
func (p *partition) profile(from int64) *balance.Profile {
	var records []balance.Record
	for at := max(p.start, min(from, p.end()-256)); at < p.end(); at++ {
		records = append(records, balance.Record{Offset: at, Slot: p.records[at].key.slot, Weight: 1})
	}
	return balance.NewProfile(records, p.end())
}

// search finds the next record of a range. It knows the deleted records, as the cache does of a lane that it has followed.
func (c *cursorLoop) search(p *partition, r *event.RangeBacklog) {
	if r.WantsAgeAfter {
		after := event.RangeBacklog{Range: r.Range, From: r.From + 1}
		c.search(p, &after)
		r.AgeAfter = after.Age
	}
	next, bound := r.From, p.end()
	if c.w.faults() && c.dice.chance(50) {
		bound = min(bound, next+int64(c.dice.below(4)))
	}
	for next < bound && !r.Range.Has(p.records[next].key.slot) {
		next++
	}
	r.Next, r.Pending = position(next, keyrange.NoLeaderEpoch), next < bound
	r.Lost = r.Pending && next < p.start
	if next > r.From && next > p.start {
		r.Next = p.position(next)
	}
	if next < p.end() {
		r.Age = c.w.now - min(c.w.now, p.records[next].written.Truncate(time.Second)+time.Second) // as seen by the next round
	}
	for o := next; o < bound && !r.ManyKeys; o++ {
		slot := p.records[o].key.slot
		r.ManyKeys = r.Range.Has(slot) && slot != p.records[next].key.slot
	}
}
