package scheduler

import (
	"math"
	"time"

	"github.com/coordinatord/coordinatord/keyrange"
)

// maxRewind is the largest lag, in offsets, at which a slot is served by starting the main scan earlier instead of by a catch-up scan.
// It is also the longest stretch that the catch-up scan reads for no slot, instead of seeking.
const maxRewind = 5000

// catchUpIdleTimeout is how long the catch-up scan may find no record before it is repositioned: the rest of its offsets may be gone from the log.
const catchUpIdleTimeout = time.Second

// catchUpTurn is how long the catch-up scan goes on at the pace of a full queue while a starved worker's slots lie behind it or far ahead.
// It bounds the rate of seeks, each of which discards a fetch.
const catchUpTurn = time.Second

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
	next := int64(math.MaxInt64) // the lowest offset at which the scan serves a slot
	lastStarved := int64(-1)
	hasSpace, starved := int64(math.MaxInt64), int64(math.MaxInt64)
	sc.eachUnread(p, func(hr *heldRange, r keyrange.Range, t int64) {
		if t >= p.Main.Pos {
			return
		}
		if t >= s.Pos {
			next = min(next, t)
		}
		if !hr.worker.hasSpace(&sc.limits) {
			return
		}
		if q := p.queues[r.Lo]; r.Size() == 1 && q != nil && q.shelved {
			return
		}
		hasSpace = min(hasSpace, t)
		if hr.worker.Starved() {
			starved = min(starved, t)
			lastStarved = max(lastStarved, t)
		}
	})
	behind, farAhead := starved < s.Pos, lastStarved > s.Pos+maxRewind
	if s.Blocked && (behind || farAhead) && s.turnEnd == 0 {
		s.turnEnd = now + catchUpTurn
	}
	switch {
	case !s.On:
	case next >= p.Main.Pos:
		*s = Scan{}
	case behind && s.mayRewind(now):
		sc.put(s, starved, now)
	case next > s.Pos+maxRewind: // The slots that it went back for are shelved again, or gone.
		sc.put(s, next, now)
	case farAhead && s.Blocked && now >= s.turnEnd:
		sc.put(s, lastStarved, now)
		s.turnEnd = now // The oldest records come first: it fills the queues there, and returns.
	}
	if !s.On && hasSpace < p.Main.Pos {
		sc.put(s, hasSpace, now)
	}
}

// mayRewind reports whether the catch-up scan is stuck, or has had its turn.
func (s *Scan) mayRewind(now time.Duration) bool {
	if s.Blocked {
		return now-s.blockedSince >= 2*BlockTimeout || now >= s.turnEnd
	}
	return now-s.movedAt >= catchUpIdleTimeout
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
