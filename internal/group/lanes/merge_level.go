package lanes

import (
	"cmp"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/keyrange"
)

// When lanes are switched off, or the group returns to Kafka, a merge cannot wait for the end of a backlog. It holds all lanes at the
// foremost one, and waits for the others without a time limit. The members keep their lanes meanwhile, and new members get some.

const (
	// stalledAfter is how long the slowest lane may stand still before operators are warned.
	stalledAfter = time.Minute
	// firstTryDelay is how long all lanes stand still before they are revoked on trial. It exceeds the usual commit interval.
	firstTryDelay = 6 * time.Second
)

// levelling is the part of a [merge] that waits for its slowest lane.
type levelling struct {
	laggards  []laggard
	slowest   laggard       // the zero value: all lanes have reached the holds
	changedAt time.Duration // when slowest last changed
	movedAt   time.Duration // from when it counts as standing still
	stalled   bool

	behind   int64         // the sum of the lanes' distances from their holds
	behindAt time.Duration // when that last changed

	failures int           // revocations that have found the lanes apart
	failedAt time.Duration // of the last one
	tried    int64         // behind before the last one
	// inexact says that no wait would level the lanes: those behind have processed the records at their commits, or none is ever fetched.
	inexact bool
	fetched bool // a member has fetched a lane
	// unserved says that a lane was behind before the last revocation because its member had not got its next record.
	unserved bool

	lift     *lift // nil: the holds are in force
	lifts    int
	stride   int64         // the most offsets by which a lane has advanced as it passed a lifted hold
	patience time.Duration // how much longer the slowest lane may stand still before the next lift
	attempts attempts
	starving starving
}

// laggard is a lane that has yet to reach its hold.
type laggard struct {
	key    layout.Key
	lane   keyrange.Range
	offset int64 // it has no unprocessed record below
}

// beginLevelling sets the holds of a new merge.
func (mg *merger) beginLevelling(m *merge, caughtUp bool) {
	m.level = &levelling{movedAt: mg.leader.Now}
	m.holds = make(map[layout.Key]int64)
	if !mg.holdsLanes(m.keys) {
		m.revoke()
	}
	mg.setHolds(m, caughtUp)
}

// setHolds chooses the target. Lanes without a backlog would pass a hold at the foremost commit before it takes effect.
func (mg *merger) setHolds(m *merge, caughtUp bool) {
	for _, key := range m.keys {
		if caughtUp && mg.hasLanes(key) {
			m.holds[key] = mg.watcher.watches[key].endSoon(mg.leader.Now + mg.lookupTime(key))
		}
	}
}

// followLevelling renews the holds, follows the slowest lane, and begins the revocation when it is due.
func (mg *merger) followLevelling(m *merge, cp *copartitioned) {
	v := m.level
	if v.attempts.ended {
		m.revoke()
		return
	}
	var laggards []laggard
	if v.lift != nil {
		laggards = mg.laggardsOf(m)
		mg.followLift(m, cp, laggards)
	}
	if v.lift == nil {
		m.holdUntil = renewedUntil(mg.leader.Wall)
		mg.raiseHoldsToCommits(m)
		laggards = mg.laggardsOf(m)
	}
	v.measure(laggards, m.holds, mg.leader.Now)
	mg.followTurns(v, laggards)
	wasStalled := v.stalled
	still := mg.watcher.servedSince(cmp.Or(v.slowest.key, m.keys[0]), v.movedAt)
	if mb := mg.memberOf(v.slowest); mb != nil {
		still = mb.unexcused(still)
	}
	if mg.group.AtRate() && mg.memberOf(v.slowest) != nil && mg.isUnserved(v.slowest) { // it waits for its turn
		still = 0
	}
	v.stalled = still >= stalledAfter+m.slack || v.lifts > quickLifts
	if v.stalled && !wasStalled {
		mg.leader.Notice(event.NoticeOf(new(mg.stallFinding(m)), mg.group.Name, mg.group.Generation))
	}
	if mg.lanesAreIgnored(m, laggards) {
		m.revoke()
		v.inexact = true
		v.lift, v.movedAt = nil, mg.leader.Now
	}
	if v.lift == nil {
		mg.limitAttempt(m, laggards)
		mg.limitOrderChange(m, cp, laggards)
	}
	if v.lift == nil && len(laggards) > 0 && mg.liftIsDue(m) {
		mg.liftHolds(m, laggards)
	}
	if v.lift != nil || m.revokes() || !mg.heldLongEnough(m) {
		return
	}
	v.inexact = len(laggards) > 0 && !slices.ContainsFunc(laggards, func(l laggard) bool { return !mg.resumedAfterCommit(l) })
	if mg.mayBeLevel(m) {
		m.revoke()
		v.tried = v.behind
		v.unserved = slices.ContainsFunc(laggards, mg.isUnserved)
	}
}

func (v *levelling) measure(laggards []laggard, holds map[layout.Key]int64, now time.Duration) {
	var slowest laggard
	var most, sum int64
	for _, l := range laggards {
		distance := holds[l.key] - l.offset
		sum += distance
		if distance > most {
			slowest, most = l, distance
		}
	}
	if slowest != v.slowest {
		v.slowest = slowest
		v.changedAt, v.movedAt = now, now
	}
	if sum != v.behind {
		v.behind, v.behindAt = sum, now
	}
}

// followTurns leaves out the time in which the slowest lane's member brings other lanes to their holds, in any merge. Clients end the
// fetched records of one lane before they begin the next, and a revocation would put the lane at the end of their queue again. That time
// is bounded, since a member with a thread for each lane may have a stuck key meanwhile.
func (mg *merger) followTurns(v *levelling, laggards []laggard) {
	for _, was := range v.laggards {
		if mb := mg.memberOf(was); mb != nil && mg.watcher.reachedBy(was.key, was.lane) > was.offset {
			mb.nearedHoldAt = mg.leader.Now
		}
	}
	v.laggards = slices.Clone(laggards) // a lift edits the original
	if mb := mg.memberOf(v.slowest); mb != nil && !v.attempts.shared && mg.leader.Now < v.changedAt+maxPatience {
		v.movedAt = max(v.movedAt, mb.nearedHoldAt)
		v.behindAt = max(v.behindAt, mb.nearedHoldAt)
	}
}

// memberOf returns the owner of a lane; nil if it has none.
func (mg *merger) memberOf(l laggard) *Member {
	if !mg.hasLanes(l.key) {
		return nil
	}
	return mg.host.Owner(mg.partitionOf(l.key).SoleOwner(l.lane).Worker)
}

// resumedAfterCommit reports whether a lane's member has begun after the record at its committed offset, and has committed no other since.
// Such a client commits its last processed record, so its lanes never look level, and a wait would stop the group for good.
func (mg *merger) resumedAfterCommit(l laggard) bool {
	w := mg.watcher.watchOf(l.key)
	r := w.backlogs.of(l.lane).Reading
	return w.hasRecordAtCommit(l.lane) && r.FirstKnown && r.First == l.offset+1 && !mg.partitionOf(l.key).Lanes.Transactional
}

// isUnserved reports whether the fetches of a lane are followed, and do not show that its member has got its next record.
func (mg *merger) isUnserved(l laggard) bool {
	r := mg.watcher.watchOf(l.key).backlogs.of(l.lane).Reading
	return r.GrantedAt != 0 && max(r.Served, r.Last) <= l.offset
}

// raiseHoldsToCommits follows the commits of records that a member had fetched before the hold.
func (mg *merger) raiseHoldsToCommits(m *merge) {
	for _, key := range m.keys {
		if !mg.hasLanes(key) {
			continue
		}
		high, _ := mg.partitionOf(key).Frontier.High(keyrange.Whole())
		if hold, held := m.holds[key]; !held || high.Offset > hold {
			m.holds[key], m.heldAt = high.Offset, 0
			m.level.tried = 0 // distances from different holds cannot be compared
		}
	}
}

func (mg *merger) laggardsOf(m *merge) (laggards []laggard) {
	for _, key := range m.keys {
		if !mg.hasLanes(key) || mg.host.ShowsLoss(key) {
			continue
		}
		for r := range layout.UnparkedCut(mg.partitionOf(key)) {
			if offset := mg.watcher.reachedBy(key, r); !mg.watcher.watchOf(key).backlogs.of(r).atEnd && offset < m.holds[key] {
				laggards = append(laggards, laggard{key, r, offset})
			}
		}
	}
	return laggards
}

// mayBeLevel reports whether a revocation is worth its pause. Commits need not show that lanes are level: a client without further records
// may commit only when it loses them.
func (mg *merger) mayBeLevel(m *merge) bool {
	v := m.level
	delay := min(firstTryDelay<<min(v.failures, 8), maxMergeDelay)
	if v.behind == 0 {
		return v.failures == 0 || mg.leader.Now >= v.failedAt+delay/8
	}
	if !v.attempts.shared { // a neighbour cannot wait for rare commits
		delay = max(delay, v.patience/2, 2*mg.group.Commits.Pace(mg.leader.Now, false).Interval)
	}
	still := mg.leader.Now >= max(v.behindAt, v.failedAt)+delay+m.slack
	return still && !mg.transacts && mg.settled && (v.behind != v.tried || v.inexact)
}

// resumeLevelling gives the members their lanes back, after a revocation that has not found them level.
func (m *merge) resumeLevelling(now time.Duration) {
	m.giveBack()
	m.heldAt = 0
	m.level.failures++
	m.level.failedAt = now
}
