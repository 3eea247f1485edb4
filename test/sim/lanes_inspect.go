package sim

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// inspect answers inspections, late or never. All members may read.
func (c *cursorLoop) inspect(all []event.Inspection) {
	if len(all) == 0 || c.w.faults() && c.dice.chance(30) {
		return
	}
	w, term := c.w, c.w.cluster.term
	for i := range all {
		in := &all[i]
		in.Complete, in.Unguarded = !w.lanes.someDaemonIsGone(), term%2 == 0
		for j := range in.Access {
			t := &in.Access[j]
			t.Allowed = make(map[string]bool)
			for _, id := range t.Members {
				if !w.faults() || c.dice.chance(700) {
					t.Allowed[id] = true
				}
			}
		}
		for j := range in.Holdings {
			c.fillHolding(in.Group, &in.Holdings[j])
		}
	}
	w.soon(w.now+w.lookupDelay(c.dice), func() {
		if w.cluster.term == term {
			w.lookedUp(&event.LanesLookedUp{Inspections: all})
		}
	})
}

func (c *cursorLoop) fillHolding(group string, q *event.Holding) {
	p := c.w.kafka.partition(q.Topic, q.Partition)
	for _, m := range c.w.consumers() {
		i := slices.IndexFunc(m.held, func(h *numbered) bool { return h.means.part == p && h.number == q.Number && h.next >= 0 && !h.revoked })
		if p == nil || i < 0 || m.group != group || m.client != lane.Client(q.Client) {
			continue
		}
		h := m.held[i]
		if !h.fetched && !h.means.isLane() || m.daemon.isGone() {
			continue
		}
		q.Own, q.Version = true, 17
		if c.w.ep.Setting.Lanes.ParkAfter > 0 || c.w.ep.Setting.Lanes.Retries {
			q.Fetched, q.Last = h.fetched, h.next
			q.Served = h.next
		}
		q.First, q.FirstKnown = h.first, c.w.now-h.takenAt <= q.Age
		if from, to := q.GapOffsets(); from < to && h.hasRival() { // the fetch may be that of the other group
			q.FirstKnown = false
		}
		if h.told == 0 && m.commitsLastProcessed() { // a real one would begin at 1; see [numbered.begin]
			q.FirstKnown = false
		}
		q.FromStart = h.told < 0 && !c.w.ep.Setting.Lanes.Latest
	}
	if !q.Own {
		c.fillClosed(group, p, q)
	}
	from, to := q.GapOffsets()
	if from >= to || p.cutWhen > 0 || q.Low.Offset < p.start || to > p.end() {
		return
	}
	for offset := from; offset < to; offset++ {
		if q.Range.Has(p.records[offset].key.slot) {
			q.Gap = event.GapRecords
		}
	}
}

// fillClosed reports the fetches of an owner that has died. The gateway remembers them, and sees its connections close.
func (c *cursorLoop) fillClosed(group string, p *partition, q *event.Holding) {
	for _, h := range slices.Backward(c.w.lanes.fetchers) {
		if h.means.part != p || h.number != q.Number || h.of.group != group {
			continue
		}
		if !h.of.alive && h.of.client == lane.Client(q.Client) && c.w.now-h.takenAt <= q.Age {
			q.Fetched, q.Closed = true, true
			q.Last, q.Served = h.next, h.served
		}
		return
	}
}

// hasRival tells whether a consumer of the other group reads the same number with the same client id and host.
func (h *numbered) hasRival() bool {
	return slices.ContainsFunc(h.of.w.consumers(), func(m *consumer) bool {
		return m.group != h.of.group && m.client == h.of.client && slices.ContainsFunc(m.held, h.sameNumber)
	})
}
