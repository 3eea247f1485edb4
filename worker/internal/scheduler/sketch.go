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
	// minReportedLoad is the lowest load that is reported, in thousandths of the worker's time.
	minReportedLoad = 50
	// hotLoad is the lowest load that is reported even if there is no progress to commit.
	hotLoad = 300
)

// sketch finds the slots (32-bit hashes of keys) that take most of a worker's time, in constant space (the Space-Saving algorithm, weighted by time).
type sketch struct {
	since time.Duration // when counting began
	slots []slotTime
}

type slotTime struct {
	key      slotKey
	time     time.Duration
	maxError time.Duration // by which time is overestimated, if the slot has replaced another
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
	*t = slotTime{key: k, time: t.time + d, maxError: t.time}
}

// addRunningTime adds the time of running handlers up to now, so that a handler that never returns is counted.
func (sc *Scheduler) addRunningTime(now time.Duration) {
	for _, p := range sc.parts {
		for _, q := range p.queues {
			if q.task != nil {
				w := q.held.worker
				w.sketch.add(slotKey{p.Part, q.slot}, now-max(q.task.Begun, q.task.countedUntil, w.sketch.since))
				q.task.countedUntil = now
			}
		}
	}
}

// addLoads attaches the loads of a partition's busiest slots to a commit, once in each interval.
func (sc *Scheduler) addLoads(p *Partition, c *Commit, now, interval time.Duration) {
	if now-p.loadsReportedAt < interval {
		return
	}
	hot := false
	for _, w := range sc.workers {
		window := now - w.sketch.since
		if window < interval {
			continue
		}
		for _, t := range w.sketch.slots {
			if t.key.part != p.Part {
				continue
			}
			perMille := int64(t.time-t.maxError) * 1000 / (int64(window) * int64(w.concurrency))
			if perMille < minReportedLoad || p.heldAt(t.key.slot) == nil {
				continue
			}
			c.Loads = append(c.Loads, keyrange.SlotLoad{Slot: t.key.slot, PerMille: uint16(min(perMille, 1000))})
			hot = hot || perMille >= hotLoad
		}
	}
	slices.SortFunc(c.Loads, func(a, b keyrange.SlotLoad) int { return int(b.PerMille) - int(a.PerMille) })
	if len(c.Loads) > krframe.MaxSlotLoads {
		c.Loads = c.Loads[:krframe.MaxSlotLoads]
	}
	if hot && len(c.Ranges) == 0 { // Send a no-op commit to carry the loads.
		l := c.Loads[0]
		if hr := p.heldAt(l.Slot); hr != nil && !hr.releasing {
			r := keyrange.Range{Lo: l.Slot, Hi: l.Slot}
			position, _ := p.acked.Low(r)
			c.Ranges = append(c.Ranges, keyrange.CommitRange{Range: r, Lease: hr.lease, Position: position})
		}
	}
	if len(c.Ranges) > 0 {
		p.loadsReportedAt = now
	}
}

// resetLoads starts a new measuring window.
func (sc *Scheduler) resetLoads(now, interval time.Duration) {
	for _, w := range sc.workers {
		if now-w.sketch.since >= interval {
			w.sketch.since, w.sketch.slots = now, w.sketch.slots[:0]
		}
	}
}
