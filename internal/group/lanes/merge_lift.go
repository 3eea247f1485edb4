package lanes

import (
	"slices"
	"time"
)

// A lane that stands still below its hold has a stuck key, or a member whose next commit needs the records that the hold withholds. Fetches
// cannot tell which, because clients prefetch. Holds help in neither case, so they are lifted until the lane advances. If it then passes the
// hold, and stops just short of the next one, that is how its member commits, and no wait would level the lanes.

const (
	// strideTime is the longest time over which commits add up to one stride, and maxStrides how many of those a merge may repeat.
	strideTime = 10 * time.Second
	maxStrides = 3
	// liftGrace is how long lanes that advance again have to pass the lifted hold. After that they are merely slow.
	liftGrace = 30 * time.Second
	// maxPatience bounds each addition to the time for which a lane may stand still under holds. It is the usual max.poll.interval.ms.
	maxPatience = 5 * time.Minute
	// After quickLifts lifts, each lasts restFactor times as long as the lanes stood still before it.
	quickLifts = 3
	restFactor = 10
)

// lift is a time in which the holds of a [levelling] are not in force.
type lift struct {
	since     time.Duration
	restUntil time.Duration // it does not end earlier
	unmoved   []laggard     // the lanes that are where they were at its start
	movedAt   time.Duration // when the last of those advanced
	sample    []laggard     // the lanes that are below the hold, with their offsets at sampledAt
	sampledAt time.Duration
}

// liftHolds lets all lanes go on, and calls a revocation off.
func (mg *merger) liftHolds(m *merge, laggards []laggard) {
	v := m.level
	if m.phase == decided || v.attempts.ended {
		return
	}
	mg.group.Commits.Interrupt()
	v.lifts++
	v.lift = &lift{since: mg.leader.Now, unmoved: laggards, sample: slices.Clone(laggards), sampledAt: mg.leader.Now}
	switch a := &v.attempts; {
	case a.shared && v.lifts > quickLifts:
		v.lift.restUntil = mg.leader.Now + restFactor*(mg.leader.Now-a.since)
	case a.shared:
		v.lift.restUntil = mg.leader.Now + (mg.leader.Now - a.since)
	case v.lifts > quickLifts:
		v.lift.restUntil = mg.leader.Now + restFactor*(mg.leader.Now-v.movedAt)
	}
	m.giveBack()
	m.holdUntil, m.heldAt = 0, 0
}

// liftIsDue reports whether the slowest lane has stood still for longer than its commits explain.
func (mg *merger) liftIsDue(m *merge) bool {
	v := m.level
	limit := stalledAfter + v.patience + m.slack
	if !mg.transacts || v.lifts == 0 { // holds slow the pace down, but a revocation on trial waits for it, and must come first
		limit += min(2*mg.group.Commits.Pace(mg.leader.Now, false).Interval, maxPatience)
	}
	return mg.leader.Now >= v.movedAt+limit
}

// followLift holds the lanes anew, at the foremost one, when that may level them.
func (mg *merger) followLift(m *merge, cp *copartitioned, laggards []laggard) {
	v, l := m.level, m.level.lift
	mg.measureStride(m, laggards)
	if len(l.unmoved) > 0 {
		l.unmoved = slices.DeleteFunc(l.unmoved, func(was laggard) bool { return !slices.Contains(laggards, was) })
		l.movedAt = mg.leader.Now
	}
	slow := len(l.unmoved) == 0 && mg.leader.Now >= l.movedAt+liftGrace
	explained := mg.leader.Now >= l.since+firstTryDelay && !slices.ContainsFunc(laggards, func(l laggard) bool { return !mg.resumedAfterCommit(l) })
	if mg.leader.Now < l.restUntil || len(laggards) > 0 && !slow && !explained {
		return
	}
	if took := l.movedAt - l.since; took < maxPatience { // it may have been a long batch
		v.patience = min(v.patience+2*took, maxPatience)
	}
	v.lift, v.attempts.shared = nil, false
	v.failures, v.tried = 0, 0
	v.movedAt, v.behindAt = mg.leader.Now, mg.leader.Now
	mg.setHolds(m, mg.caughtUp(cp, nil))
}

// measureStride notes by how many offsets lanes have advanced when they pass the lifted hold.
func (mg *merger) measureStride(m *merge, laggards []laggard) {
	v, l := m.level, m.level.lift
	var below []laggard
	for _, was := range l.sample {
		if slices.ContainsFunc(laggards, func(is laggard) bool { return is.key == was.key && is.lane == was.lane }) {
			below = append(below, was)
		} else if mg.hasLanes(was.key) {
			v.stride = max(v.stride, mg.watcher.reachedBy(was.key, was.lane)-was.offset)
		}
	}
	l.sample = below
	if mg.leader.Now >= l.sampledAt+strideTime {
		l.sample, l.sampledAt = laggards, mg.leader.Now
	}
}

// endTrial follows a revocation that has found the lanes apart.
func (mg *merger) endTrial(m *merge, cp *copartitioned) {
	v := m.level
	switch fruitless := v.behind > 0 && v.behind == v.tried; {
	case !fruitless:
		m.resumeLevelling(mg.leader.Now)
	case mg.commitsFallShort(m):
		mg.completeMerge(m, cp)
	default:
		m.resumeLevelling(mg.leader.Now)
		mg.liftHolds(m, mg.laggardsOf(m))
	}
}

// commitsFallShort reports whether the way in which members commit explains all lanes that are behind. Transactions are left out, since
// their duplicates cannot be taken back.
func (mg *merger) commitsFallShort(m *merge) bool {
	return !mg.transacts && !m.level.unserved && !slices.ContainsFunc(mg.laggardsOf(m), func(l laggard) bool {
		return mg.partitionOf(l.key).Lanes.Transactional || m.holds[l.key]-l.offset > maxStrides*m.level.stride && !mg.resumedAfterCommit(l)
	})
}

// lanesAreIgnored reports whether the members have fetched no lane during the whole wait, like a new release that knows only real partitions.
func (mg *merger) lanesAreIgnored(m *merge, laggards []laggard) bool {
	v := m.level
	for _, key := range m.keys {
		if v.fetched || !mg.hasLanes(key) {
			continue
		}
		for r := range mg.partitionOf(key).Cut() {
			v.fetched = v.fetched || mg.watcher.watchOf(key).backlogs.of(r).Reading.Fetched
		}
	}
	return !v.fetched && !mg.transacts && len(laggards) > 0 && !slices.ContainsFunc(laggards, func(l laggard) bool {
		pi, b := mg.partitionOf(l.key), mg.watcher.watchOf(l.key).backlogs.of(l.lane)
		mb := mg.memberOf(l)
		return mb == nil || pi.Lanes.Transactional || mg.watchdog.unfetchedFor(heldLane{RangeBacklog: &b.RangeBacklog, pi: pi, owner: mb}) < stalledAfter
	})
}
