package scheduler

import (
	"math"
	"time"

	"github.com/coordinatord/coordinatord/keyrange"
)

// maxRewind is the largest lag, in offsets, at which a slot is served by starting the main scan earlier instead of by a catch-up scan.
const maxRewind = 5000

// catchUpIdleTimeout is how long the catch-up scan may find no record before it is repositioned: the rest of its offsets may be gone from the log.
const catchUpIdleTimeout = time.Second

// Steer positions the partition's scans. The main scan serves the most advanced slots. The catch-up scan serves the slots behind it,
// starting at the lowest one with queue space, until they reach the main scan. Call Steer after any change; a scan whose Gen has
// changed must be fetched from its Pos.
func (sc *Scheduler) Steer(p *Partition, now time.Duration) {
	low, high := int64(math.MaxInt64), int64(-1)
	live := false
	p.Waits = p.Main.Blocked || p.CatchUp.Blocked
	sc.eachUnread(p, func(_ *heldRange, _ keyrange.Range, t int64) {
		low, high = min(low, t), max(high, t)
		live = live || t >= p.Main.Pos
		p.Waits = p.Waits || t < p.Main.Pos
	})
	if high < 0 {
		p.Main, p.CatchUp = Scan{}, Scan{}
		return
	}
	if !p.Main.On || (!live && !p.CatchUp.On) {
		at := high
		sc.eachUnread(p, func(_ *heldRange, _ keyrange.Range, t int64) {
			if t >= high-maxRewind {
				at = min(at, t)
			}
		})
		if !p.Main.On || p.Main.Pos != at {
			sc.put(&p.Main, at, now)
			p.Main.Epoch = p.epochAt(at) // The log may have been truncated since that position was committed.
		}
	}
	sc.steerCatchUp(p, now)
}

// epochAt returns the highest leader epoch of the held slots that are at an offset.
func (p *Partition) epochAt(offset int64) int32 {
	var epoch int32 = keyrange.NoLeaderEpoch
	for _, hr := range p.held {
		for _, t := range p.taken.In(hr.slots) {
			if t.Offset == offset {
				epoch = max(epoch, t.LeaderEpoch)
			}
		}
	}
	return epoch
}

func (sc *Scheduler) steerCatchUp(p *Partition, now time.Duration) {
	s := &p.CatchUp
	served := false
	hasSpace, starved := int64(math.MaxInt64), int64(math.MaxInt64)
	sc.eachUnread(p, func(hr *heldRange, r keyrange.Range, t int64) {
		if t >= p.Main.Pos {
			return
		}
		served = served || (s.On && t >= s.Pos)
		if !hr.worker.hasSpace(&sc.limits) {
			return
		}
		if q := p.queues[r.Lo]; r.Size() == 1 && q != nil && q.shelved {
			return
		}
		hasSpace = min(hasSpace, t)
		if hr.worker.Starved() {
			starved = min(starved, t)
		}
	})
	switch {
	case s.On && (s.Pos >= p.Main.Pos || !served):
		*s = Scan{}
	case s.On && starved < s.Pos && (s.Blocked && now-s.blockedSince >= 2*BlockTimeout || !s.Blocked && now-s.movedAt >= catchUpIdleTimeout):
		sc.put(s, starved, now)
	}
	if !s.On && hasSpace < p.Main.Pos {
		sc.put(s, hasSpace, now)
	}
}

// eachUnread calls f for each range that still needs records, with the next offset that it needs.
func (sc *Scheduler) eachUnread(p *Partition, f func(*heldRange, keyrange.Range, int64)) {
	for _, hr := range p.held {
		for r, t := range p.taken.In(hr.slots) {
			if t.Offset < hr.end() {
				f(hr, r, t.Offset)
			}
		}
	}
}

// Scan returns the main scan or the catch-up scan.
func (p *Partition) Scan(catchUp bool) *Scan {
	if catchUp {
		return &p.CatchUp
	}
	return &p.Main
}

// Lag returns how many offsets the catch-up scan is behind the main scan; 0 if there is none.
func (p *Partition) Lag() int64 {
	if !p.CatchUp.On || !p.Main.On {
		return 0
	}
	return max(0, p.Main.Pos-p.CatchUp.Pos)
}
