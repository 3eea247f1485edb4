package scheduler

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

const (
	// sketchSize is how many slots a worker counts at a time.
	sketchSize = krframe.MaxSlotLoads
	// smallLoad is the lowest load that is reported, in thousandths of the worker's time.
	smallLoad = 50
	// hotLoad is the lowest load that is reported even if there is no progress to commit.
	hotLoad = 300
)

// sketch finds the slots that take most of a worker's time, in constant space (the Space-Saving algorithm, weighted by time). The time
// of a slot that replaced another is overestimated by at most over.
type sketch struct {
	since time.Duration // when counting began
	slots []slotTime
}

type slotTime struct {
	key        slotKey
	time, over time.Duration
}

func (s *sketch) add(k slotKey, d time.Duration) {
	if d <= 0 {
		return
	}
	least := 0
	for i := range s.slots {
		if s.slots[i].key == k {
			s.slots[i].time += d
			return
		}
		if s.slots[i].time < s.slots[least].time {
			least = i
		}
	}
	if len(s.slots) < sketchSize {
		s.slots = append(s.slots, slotTime{key: k, time: d})
		return
	}
	t := &s.slots[least]
	*t = slotTime{key: k, time: t.time + d, over: t.time}
}

// foldRunning adds the time of running handlers up to now, so that a handler that never returns is counted.
func (sc *Scheduler) foldRunning(now time.Duration) {
	for _, p := range sc.parts {
		for _, q := range p.queues {
			if q.task != nil {
				w := q.sp.w
				w.sketch.add(slotKey{p.Part, q.slot}, now-max(q.task.Begun, q.task.counted, w.sketch.since))
				q.task.counted = now
			}
		}
	}
}

// addLoads adds to a commit which slots of the partition take much of their workers' time.
func (sc *Scheduler) addLoads(p *Partition, c *Commit, now, every time.Duration) {
	if now-p.loads < every {
		return
	}
	hot := false
	for _, w := range sc.workers {
		span := now - w.sketch.since
		if span < every {
			continue
		}
		for _, t := range w.sketch.slots {
			if t.key.part != p.Part {
				continue
			}
			m := int64(t.time-t.over) * 1000 / (int64(span) * int64(w.concurrency))
			if m < smallLoad || p.spanAt(t.key.slot) == nil {
				continue
			}
			c.Loads = append(c.Loads, keyrange.SlotLoad{Slot: t.key.slot, PerMille: uint16(min(m, 1000))})
			hot = hot || m >= hotLoad
		}
	}
	slices.SortFunc(c.Loads, func(a, b keyrange.SlotLoad) int { return int(b.PerMille) - int(a.PerMille) })
	if len(c.Loads) > krframe.MaxSlotLoads {
		c.Loads = c.Loads[:krframe.MaxSlotLoads]
	}
	if hot && len(c.Ranges) == 0 { // Send a no-op commit to carry the loads.
		l := c.Loads[0]
		if sp := p.spanAt(l.Slot); sp != nil && !sp.releasing {
			r := keyrange.Range{Lo: l.Slot, Hi: l.Slot}
			at, _ := p.acked.Low(r)
			c.Ranges = append(c.Ranges, keyrange.CommitRange{Range: r, Lease: sp.lease, Position: at})
		}
	}
	if len(c.Ranges) > 0 {
		p.loads = now
	}
}

// resetLoads starts a new measuring window.
func (sc *Scheduler) resetLoads(now, every time.Duration) {
	for _, w := range sc.workers {
		if now-w.sketch.since >= every {
			w.sketch.since, w.sketch.slots = now, w.sketch.slots[:0]
		}
	}
}
