package lanes

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/lane/balance"
	"github.com/coordinatord/coordinatord/internal/lane/trust"
	"github.com/coordinatord/coordinatord/internal/plant"
	"github.com/coordinatord/coordinatord/keyrange"
)

// This file merges the lanes of a partition. Each lane has its own offset, and a whole partition has only one. So a merge repeats nothing
// only if the lanes are level: no lane has an unprocessed record below the highest offset of any lane.
//
// For example, lane A has committed offset 90, and lane B offset 100. If the next record of A is at 104, the lanes are level, and the
// partition goes on at 100. If it is at 95, they are not: going on at 100 would skip that record, and going on below it would repeat
// records of B. An ordinary merge is then given up. One that has to happen at once goes on at 94, and B's records from there on repeat.
//
// A merge covers all partitions of a co-partitioned set, and takes these steps:
//
//  1. beginMerge waits until no lane has a backlog. It then chooses a hold for each partition, a little ahead of the log end. The daemons
//     serve no lane beyond its hold, so all lanes come to rest at the same offset.
//  2. awaitHolds waits until every daemon has the holds, and the members have had the time to process the records below them.
//  3. The phase becomes revoking. The group takes all lanes from the members, and grants none.
//  4. awaitRelease waits until no member holds a lane, and no open transaction can commit one. isLevel then compares the next record of
//     each lane, from a lookup, with the highest offset.
//  5. completeMerge queues the changes that advance the lanes and make the partitions whole. Or giveUpMerge ends the attempt, and the
//     members get their lanes back. The delay before the next attempt doubles, from minMergeDelay up to maxMergeDelay.
//
// If no member holds a lane, steps 1 and 2 are left out. A merge that has to happen ([copartitioned.mustMerge]) has no such delay. It
// either waits for the slowest lane without a time limit (merge_level.go), or accepts repeats.
//
// The invariants are:
//
//   - No lane is advanced past its next record. So a merge may repeat records, but it skips none.
//   - The holds only make it likely that the lanes are level. The decision rests on the committed offsets and on lookups of the log.
//   - An ordinary merge leaves parked slots alone, and merges the ranges between them.
//   - An attempt exists only in the leader's memory. Its holds are stored with an end time, so they also end if the leader dies.

const (
	holdLeast      = time.Second     // the least time for which members process the records below the holds
	holdMost       = 3 * time.Second // the longest wait for the log to reach the holds
	holdPatience   = 2 * holdMost    // from the beginning of an attempt until the revocation must have begun
	releaseTimeout = 9 * time.Second // the further time until all lanes must be released; the holds end with it
	checkTimeout   = 5 * time.Second // the longest wait for the lookup, once all lanes are released
	maxSlack       = time.Minute
	minMergeDelay  = 5 * time.Second
	maxMergeDelay  = 5 * time.Minute

	notLevel = "some lanes are ahead of unprocessed records of others"
)

// merger makes split partitions whole.
type merger struct {
	*common
	watcher  *Watcher
	watchdog *Watchdog

	merges     map[layout.Key]*merge // by each of their partitions
	mergeAt    time.Duration         // the earliest time for a merge that is not forced
	mergeDelay time.Duration
	notMerged  string // why the last merge was given up
	// revocationRepeats says that a merge has failed after a member had released its lanes without a commit. Each revocation then repeats
	// records, so later attempts first wait for commits; see [merger.mayRevoke].
	revocationRepeats bool
	// futile has the first partition of each co-partitioned set whose split the balancer wants undone. Each gets one attempt.
	futile []layout.Key
}

// phase is how far a [merge] has come. It only rises, except that a [levelling] may go back.
type phase uint8

const (
	estimating phase = iota // the holds are at an estimate of the log end; see [merger.raiseHoldsToLogEnd]
	holding                 // the members keep their lanes, and process the records below the holds
	revoking                // no lane is granted; once all are released, a lookup shows whether they are level
	levelled                // they are, and stay apart and without owners; see [merger.keepsLanes]
	decided                 // the changes that make the partitions whole are queued until the image has them
)

// notReleased is the time of a release that has not happened.
const notReleased time.Duration = -1

// merge is an attempt to make the partitions of a co-partitioned set whole, or each range between their parked slots.
type merge struct {
	keys       []layout.Key
	phase      phase
	since      time.Duration
	level      *levelling           // set if the merge waits for its slowest lane; nil: the attempt has a time limit
	slack      time.Duration        // is added to each timeout, and grows with the time that Kafka takes for a lookup
	holds      map[layout.Key]int64 // the offset of each hold
	holdUntil  int64                // Unix milliseconds
	heldAt     time.Duration        // when all daemons had the holds; 0: not yet
	revokedAt  time.Duration        // when the revocation after a hold began
	releasedAt time.Duration        // since when no member holds a lane, or notReleased
}

// revokes reports whether the members have to do without the lanes.
func (m *merge) revokes() bool { return m.phase >= revoking }

func (m *merge) revoke() { m.phase = max(m.phase, revoking) }

// giveBack calls off a revocation that is not decided.
func (m *merge) giveBack() { m.phase, m.releasedAt = holding, notReleased }

// reconcileMerges begins, continues and ends merges. It runs before the partitions are reconciled, because a merge that revokes keeps their
// lanes from being granted.
func (mg *merger) reconcileMerges() {
	doubts := mg.doubts.WhyNotLevelled() != ""
	for _, key := range layout.SortedKeys(mg.merges) {
		m, cp := mg.merges[key], mg.copartitions[key]
		switch {
		case m == nil:
			// The merge has ended in this loop, under another of its partitions.
		case mg.isMerged(m.keys, cp):
			for _, key := range m.keys {
				delete(mg.remembered, key)
			}
			mg.mergeDelay = 0
			mg.endMerge(m)
		case cp == nil || !slices.Equal(cp.keys, m.keys) || (!cp.wantsMerge || cp.levels != (m.level != nil)) && m.phase != decided || mg.returnsParked(cp):
			// The target no longer asks for this merge, or asks for one of other partitions or of the other sort.
			mg.endMerge(m)
		case doubts && cp.levels && !m.revokes():
			// The revocation would lose the position of a partition without a commit, so the members go on without holds.
			mg.endMerge(m)
		case key == m.keys[0]:
			mg.continueMerge(m, cp)
		}
	}
	for _, ts := range mg.topicSets {
		for _, cp := range ts.copartitions {
			if cp.wantsMerge && mg.merges[cp.keys[0]] == nil && !mg.isMerged(cp.keys, cp) && !mg.returnsParked(cp) && (!doubts || !cp.levels) {
				mg.beginMerge(cp)
			}
		}
	}
}

func (mg *merger) endMerge(m *merge) {
	for _, key := range m.keys {
		delete(mg.merges, key)
	}
	mg.futile = slices.DeleteFunc(mg.futile, func(key layout.Key) bool { return key == m.keys[0] })
	mg.host.Replan()
}

func (mg *merger) beginMerge(cp *copartitioned) {
	m := &merge{keys: cp.keys, phase: holding, releasedAt: notReleased, since: mg.leader.Now}
	mg.raiseSlack(m)
	switch caughtUp := mg.caughtUp(cp, nil); {
	case cp.mustMerge == "" && (mg.leader.Now < mg.mergeAt || !caughtUp && mg.hasRetried(cp.keys...) || mg.doubts.WhyUnsecured() != "" || mg.isRetrying()):
		// An ordinary merge waits for the delay after a failed attempt, for a retry and the backlog of its key, and for positions in doubt.
		return
	case cp.levels:
		mg.beginLevelling(m, caughtUp)
	case !mg.holdsLanes(cp.keys):
		m.revoke()
	case caughtUp && (mg.settled || cp.mustMerge != ""):
		m.holds, m.holdUntil = make(map[layout.Key]int64), mg.leader.Wall+(holdPatience+releaseTimeout+2*m.slack).Milliseconds()
		if cp.mustMerge == "" && mg.mergeDelay > 0 && mg.notMerged == notLevel {
			// A burst of records may have outrun the holds of the last attempt, so this one checks its estimate.
			m.phase = estimating
		}
		for _, key := range cp.keys {
			if mg.hasLanes(key) {
				m.holds[key] = mg.watcher.watches[key].endSoon(mg.leader.Now + mg.lookupTime(key))
			}
		}
	case cp.mustMerge != "":
		m.revoke()
	default:
		return
	}
	for _, key := range cp.keys {
		mg.merges[key] = m
	}
	mg.continueMerge(m, cp)
}

// caughtUp reports whether no lane of a co-partitioned set has a backlog. Records at or beyond a hold do not count, since the member cannot
// get them. Nor do those of a futile split, which wait in the members' buffers until they are revoked.
func (mg *merger) caughtUp(cp *copartitioned, holds map[layout.Key]int64) bool {
	for _, key := range cp.keys {
		if !mg.hasLanes(key) || slices.Contains(mg.futile, cp.keys[0]) && len(mg.watcher.watchOf(key).ends) > 0 {
			continue
		}
		for r := range layout.UnparkedCut(mg.partitionOf(key)) {
			if hold, held := holds[key]; held && mg.watcher.watchOf(key).backlogs.of(r).Next.Offset >= hold {
				continue // the lane has reached its hold; its delay may be unknown, since a new owner has nothing to commit
			}
			if delay, known := mg.watcher.DelayOf(key, r); !known || delay > balance.LateAfter {
				return false
			}
		}
	}
	return true
}

// holdsLanes reports whether a plain member holds a lane of any of the partitions, or a transaction may still commit one.
func (mg *merger) holdsLanes(keys []layout.Key) bool {
	return slices.ContainsFunc(keys, func(key layout.Key) bool {
		return mg.hasLanes(key) && (mg.group.Image.Ranges.PlainHolds(mg.partitionOf(key)) || mg.host.AwaitsTransaction(key, keyrange.Whole()))
	})
}

// raiseSlack lengthens the timeouts of a merge to suit its slowest lookup. It is called repeatedly, since a broker may become slow during
// the merge, and a new leader begins without any lookup.
func (mg *merger) raiseSlack(m *merge) {
	m.slack = max(m.slack, min(3*mg.lookupTime(m.keys...), maxSlack))
}

func (mg *merger) continueMerge(m *merge, cp *copartitioned) {
	if m.phase == levelled {
		if mg.keepsLanes(m) && !mg.holdsLanes(m.keys) {
			return
		}
		m.phase = revoking
	}
	revoked := m.revokes()
	// While an ordinary merge is holding, its slack must not grow: the end time of its holds was computed from it.
	if revoked || m.level != nil {
		mg.raiseSlack(m)
	}
	if m.level != nil {
		mg.followLevelling(m, cp)
	} else if !revoked {
		mg.awaitHolds(m, cp)
	}
	if revoked && m.revokes() {
		mg.awaitRelease(m, cp)
	}
}

// awaitHolds begins the revocation once the lanes have reached their holds, or the time for that is over.
func (mg *merger) awaitHolds(m *merge, cp *copartitioned) {
	if m.phase == estimating && m.heldAt > 0 {
		mg.raiseHoldsToLogEnd(m)
	}
	late := mg.leader.Now >= m.since+holdPatience+m.slack
	if mg.heldLongEnough(m) && m.phase == holding && mg.caughtUp(cp, m.holds) && mg.mayRevoke(m) || late && cp.mustMerge != "" {
		m.revoke()
	}
	m.revokedAt = mg.leader.Now
	if late && !m.revokes() {
		mg.giveUpMerge(m, "the lanes could not be held at one offset") // nothing was revoked
	}
}

// awaitRelease decides a merge once the members have released their lanes.
func (mg *merger) awaitRelease(m *merge, cp *copartitioned) {
	if mg.holdsLanes(m.keys) {
		m.releasedAt = notReleased
		if cp.mustMerge == "" && mg.leader.Now >= m.since+holdPatience+releaseTimeout+2*m.slack {
			mg.giveUpMerge(m, "not all lanes were released in time")
		}
		return
	}
	if m.releasedAt == notReleased {
		m.releasedAt = mg.leader.Now
	}
	known, level := true, true
	for _, key := range m.keys {
		if mg.hasLanes(key) && (m.level == nil || !mg.host.ShowsLoss(key)) { // deleted records cannot repeat
			k, l := mg.isLevel(key, m.releasedAt)
			known, level = known && k, level && l
		}
	}
	switch {
	case !known && mg.leader.Now < m.releasedAt+checkTimeout+m.slack:
		// The result of the lookup may still come.
	case m.level != nil && m.phase != decided && !known:
		m.resumeLevelling(mg.leader.Now)
	case m.level != nil && m.phase != decided && !level && !m.level.inexact:
		mg.endTrial(m, cp)
	case mg.keepsLanes(m):
		mg.levelApart(m, level)
	case known && level || cp.mustMerge != "":
		mg.completeMerge(m, cp)
	case known:
		if m.holds != nil && slices.ContainsFunc(cp.topicSet.members, func(mb *Member) bool { return mb.CommittedAt < m.revokedAt }) {
			mg.revocationRepeats = true
		}
		mg.giveUpMerge(m, notLevel)
	default:
		mg.giveUpMerge(m, "the backlog of the lanes could not be looked up")
	}
}

// verifiedUpTo reports whether the log is known to have reached an offset in the verified leader epoch.
func (mg *merger) verifiedUpTo(key layout.Key, pi *image.PartitionImage, offset int64) bool {
	return mg.host.LogVerified(key, pi) && mg.host.Log(key).End >= offset
}

// isLevel reports whether no lane of a released partition has an unprocessed record below the highest offset of any lane. It asks for a
// lookup if that is not known. A lookup that has found such a record counts only if it began at the lane's present offset, and after the
// release.
func (mg *merger) isLevel(key layout.Key, releasedAt time.Duration) (known, level bool) {
	pi, w := mg.partitionOf(key), mg.watcher.watchOf(key)
	high, _ := pi.Frontier.High(keyrange.Whole())
	if !mg.verifiedUpTo(key, pi, high.Offset) {
		if mg.host.Log(key).AskedAt < releasedAt {
			mg.host.WantLookup(key)
		}
		return false, false
	}
	level = true
	for r := range layout.UnparkedCut(pi) {
		low, _ := pi.Frontier.Low(r)
		if low.Offset == high.Offset {
			continue
		}
		b, ok := w.backlogs.find(r)
		if !ok || b.From > low.Offset || b.Next.Offset < high.Offset && (b.From != low.Offset || b.askedAt < releasedAt) {
			mg.host.WantLookup(key)
			return false, false
		}
		level = level && b.Next.Offset >= high.Offset
	}
	return true, level
}

// completeMerge makes the partitions whole.
func (mg *merger) completeMerge(m *merge, cp *copartitioned) {
	for _, key := range m.keys {
		if !mg.hasLanes(key) {
			continue
		}
		repeated := int64(0)
		switch pi, fallsBack := mg.partitionOf(key), mg.watchdog.memory.State == trust.FallingBack; {
		case !mg.group.Image.Uncommitted(pi) && fallsBack:
			// The members have not used their lanes. Only the daemon has moved those apart, so the distance counts as no repeat.
			mg.levelLanes(key, pi)
		case !mg.group.Image.Uncommitted(pi):
			repeated = mg.levelLanes(key, pi)
		case fallsBack && !mg.group.KeepsPositions():
			// Without a commit or a secured position, the next owner could begin at the log end and skip the backlog of the lanes.
			mg.host.QueueChange(layout.ChangeOf(image.ChangeCommitStart, key, keyrange.Whole(), 0, 0))
		}
		if pi := mg.partitionOf(key); pi.HasParks() && cp.mustMerge == "" {
			for _, r := range pi.Unparked(keyrange.Whole()) {
				mg.host.QueueChange(layout.ChangeOf(image.ChangeMergeRange, key, r, 0, 0))
			}
		} else {
			repeated = max(repeated, parkedSpread(pi))
			mg.host.QueueChange(layout.ChangeOf(image.ChangeMerge, key, keyrange.Whole(), 0, 0))
		}
		if m.phase != decided {
			mg.noticeMerged(key, repeated, cp.mustMerge)
		}
	}
	m.phase = decided
	if cp.mustMerge != "" || mg.hasRetried(m.keys...) {
		// The lanes that the balancer has measured are gone, so it begins anew.
		*cp.topicSet.balance = topicSetBalance{}
	}
}

// levelLanes advances each lane as near to the highest offset as its records allow, and returns the largest distance that remains.
//
// Some clients commit the offset of their last processed record, and resume after it. If the members may be such, a lane stops one offset
// short of its next record, as in [Watcher.advanceLanes]. If all lanes are level, they all go to the highest offset. That is safe for those
// clients too, because one of them has committed that very offset.
func (mg *merger) levelLanes(key layout.Key, pi *image.PartitionImage) (spread int64) {
	high, _ := pi.Frontier.High(keyrange.Whole())
	if mg.verifiedUpTo(key, pi, high.Offset) {
		// With this epoch, the owner of the whole partition detects a truncation of the log by itself.
		high.LeaderEpoch = max(high.LeaderEpoch, pi.Lanes.Verified.LeaderEpoch)
	}
	if plant.MergePassesPark && pi.HasParks() {
		mg.host.QueueChange(layout.AdvanceOf(key, &event.RangeBacklog{Range: pi.Parks[0].Range()}, high))
	}
	var lanes []event.RangeBacklog
	for r := range layout.UnparkedCut(pi) {
		low, _ := pi.Frontier.Low(r)
		b := event.RangeBacklog{Range: r, From: low.Offset, Next: low}
		if found, ok := mg.watcher.watchOf(key).backlogs.find(r); ok && found.From <= low.Offset && found.Next.Offset > low.Offset && mg.host.LogVerified(key, pi) {
			b.Next = found.Next
		}
		lanes = append(lanes, b)
	}
	level := !slices.ContainsFunc(lanes, func(b event.RangeBacklog) bool { return b.Next.Offset < high.Offset })
	exact := mg.watcher.resumesAtCommit()
	for _, b := range lanes {
		to := b.Next
		if !exact {
			to.Offset = max(b.From, to.Offset-1)
		}
		if mg.watchdog.memory.State == trust.FallingBack {
			// The record just before this lane's next one may belong to another lane, and be committed. Stopping short would repeat it.
			to.Offset = max(to.Offset, min(b.Next.Offset, mg.watchdog.splitOf(pi).committed))
		}
		if level || to.Offset >= high.Offset || plant.MergeAboveLowest {
			to = high
		}
		spread = max(spread, high.Offset-to.Offset)
		mg.watcher.advance(pi, &b, to)
	}
	return spread
}

func (mg *merger) giveUpMerge(m *merge, why string) {
	mg.notMerged = why
	if mg.leader.Now >= mg.mergeAt {
		mg.mergeDelay = min(max(2*mg.mergeDelay, minMergeDelay), maxMergeDelay)
		mg.mergeAt = mg.leader.Now + mg.mergeDelay
	}
	mg.leader.Notice(event.Notice{
		Kind: event.LanesNotMerged, Group: mg.group.Name, Generation: mg.group.Generation, Subject: m.keys[0].Subject(),
		Reason: m.keys[0].String() + ": " + why + "; the members keep their lanes for " + mg.mergeDelay.String() + " or longer",
	})
	mg.endMerge(m)
}
