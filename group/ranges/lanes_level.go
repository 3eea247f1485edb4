package ranges

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/internal/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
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
	slowest laggard       // the zero value: all lanes have reached the holds
	movedAt time.Duration // when slowest last changed
	stalled bool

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
}

// laggard is a lane that has yet to reach its hold.
type laggard struct {
	key    layout.Key
	lane   keyrange.Range
	offset int64 // it has no unprocessed record below
}

// serves reports whether members are admitted to lanes.
func (l *laneState) serves() bool { return l.mode.Enabled() || l.levels }

// beginLevelling sets the holds of a new merge.
func (g *Group) beginLevelling(m *merge, caughtUp bool) {
	m.level = &levelling{movedAt: g.Now}
	m.holds = make(map[layout.Key]int64)
	if !g.holdsLanes(m.keys) {
		m.revoke()
	}
	g.setHolds(m, caughtUp)
}

// setHolds chooses the target. Lanes without a backlog would pass a hold at the foremost commit before it takes effect.
func (g *Group) setHolds(m *merge, caughtUp bool) {
	for _, key := range m.keys {
		if caughtUp && g.hasLanes(key) {
			m.holds[key] = g.lanes.watches[key].endSoon(g.Now + g.lookupTime(key))
		}
	}
}

// followLevelling renews the holds, follows the slowest lane, and begins the revocation when it is due.
func (g *Group) followLevelling(m *merge, col *column) {
	v := m.level
	if v.attempts.ended {
		m.revoke()
		return
	}
	var laggards []laggard
	if v.lift != nil {
		laggards = g.laggardsOf(m)
		g.followLift(m, col, laggards)
	}
	if v.lift == nil {
		m.holdUntil = renewedUntil(g.Wall)
		g.raiseHoldsToCommits(m)
		laggards = g.laggardsOf(m)
	}
	v.measure(laggards, m.holds, g.Now)
	wasStalled := v.stalled
	still := g.servedSince(cmp.Or(v.slowest.key, m.keys[0]), v.movedAt)
	v.stalled = still >= stalledAfter+m.slack || v.lifts > quickLifts
	if v.stalled && !wasStalled {
		g.Notice(event.NoticeOf(new(g.stallFinding(m)), g.Name, g.Generation))
	}
	if g.lanesAreIgnored(m, laggards) {
		m.revoke()
		v.inexact = true
		v.lift, v.movedAt = nil, g.Now
	}
	if v.lift == nil {
		g.limitAttempt(m, laggards)
	}
	if v.lift == nil && len(laggards) > 0 && g.liftIsDue(m) {
		g.liftHolds(m, laggards)
	}
	if v.lift != nil || m.revokes() || !g.heldLongEnough(m) {
		return
	}
	v.inexact = len(laggards) > 0 && !slices.ContainsFunc(laggards, func(l laggard) bool { return !g.resumedAfterCommit(l) })
	if g.mayBeLevel(m) {
		m.revoke()
		v.tried = v.behind
		v.unserved = slices.ContainsFunc(laggards, g.isUnserved)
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
		v.slowest, v.movedAt = slowest, now
	}
	if sum != v.behind {
		v.behind, v.behindAt = sum, now
	}
}

// resumedAfterCommit reports whether a lane's member has begun after the record at its committed offset, and has committed no other since.
// Such a client commits its last processed record, so its lanes never look level, and a wait would stop the group for good.
func (g *Group) resumedAfterCommit(l laggard) bool {
	w := g.lanes.watchOf(l.key)
	r := w.backlogs[l.lane].Reading
	return w.hasRecordAtCommit(l.lane) && r.FirstKnown && r.First == l.offset+1 && !g.partitionOf(l.key).Lanes.Transactional
}

// isUnserved reports whether the fetches of a lane are followed, and do not show that its member has got its next record.
func (g *Group) isUnserved(l laggard) bool {
	r := g.lanes.watchOf(l.key).backlogs[l.lane].Reading
	return r.GrantedAt != 0 && max(r.Served, r.Last) <= l.offset
}

// raiseHoldsToCommits follows the commits of records that a member had fetched before the hold.
func (g *Group) raiseHoldsToCommits(m *merge) {
	for _, key := range m.keys {
		if !g.hasLanes(key) {
			continue
		}
		high, _ := g.partitionOf(key).Frontier.High(keyrange.Whole())
		if hold, held := m.holds[key]; !held || high.Offset > hold {
			m.holds[key], m.heldAt = high.Offset, 0
			m.level.tried = 0 // distances from different holds cannot be compared
		}
	}
}

func (g *Group) laggardsOf(m *merge) (laggards []laggard) {
	for _, key := range m.keys {
		if !g.hasLanes(key) || g.showsLoss(key, g.logOf(key).start) {
			continue
		}
		for r := range layout.UnparkedCut(g.partitionOf(key)) {
			if offset := g.reachedBy(key, r); !g.lanes.watchOf(key).backlogs[r].atEnd && offset < m.holds[key] {
				laggards = append(laggards, laggard{key, r, offset})
			}
		}
	}
	return laggards
}

// mayBeLevel reports whether a revocation is worth its pause. Commits need not show that lanes are level: a client without further records
// may commit only when it loses them.
func (g *Group) mayBeLevel(m *merge) bool {
	v := m.level
	delay := min(firstTryDelay<<min(v.failures, 8), maxMergeDelay)
	switch {
	case g.Observed.AwaitsVerdict(g.Now): // the commits after a skip look level
		return false
	case v.behind == 0:
		return v.failures == 0 || g.Now >= v.failedAt+delay/8
	}
	if !v.attempts.shared { // a neighbour cannot wait for rare commits
		delay = max(delay, v.patience/2, 2*g.Commits.Pace(g.Now, false).Interval)
	}
	still := g.Now >= max(v.behindAt, v.failedAt)+delay+m.slack
	return still && !g.lanes.transacts && g.lanes.settled && (v.behind != v.tried || v.inexact)
}

// resumeLevelling gives the members their lanes back, after a revocation that has not found them level.
func (m *merge) resumeLevelling(now time.Duration) {
	m.giveBack()
	m.heldAt = 0
	m.level.failures++
	m.level.failedAt = now
}

// levellingNote says what a merge waits for.
func (g *Group) levellingNote(m *merge) string {
	prefix, s := m.keys[0].String()+" is not merged: ", m.level.slowest
	switch {
	case m.revokes() && g.holdsLanes(m.keys):
		return prefix + "not all members have released their lanes and ended their transactions"
	case !g.hasLanes(s.key) && m.level.lift != nil && m.level.attempts.shared:
		return prefix + "its lanes " + spareNeighbour
	case !g.hasLanes(s.key) && m.level.lift != nil:
		return prefix + "its members have not committed up to a common offset in several attempts; the lanes go on until the next one"
	case !g.hasLanes(s.key):
		return prefix + "its lanes are being checked"
	}
	name, owner := s.lane.String(), "no member"
	if number, ok := g.numberOf(s.key, s.lane); ok {
		name = strconv.Itoa(int(number))
	}
	if mb := g.workers[g.partitionOf(s.key).SoleOwner(s.lane).Worker]; mb != nil {
		owner = clientText(mb)
	}
	faster := "wait for it at offset " + strconv.FormatInt(m.holds[s.key], 10)
	if m.level.lift != nil && m.level.attempts.shared && len(m.level.lift.unmoved) == 0 {
		faster = spareNeighbour
	} else if m.level.lift != nil {
		faster = "go on until it advances"
	}
	return s.key.String() + " is not merged: lane " + name + " (" + owner + ") is at offset " + strconv.FormatInt(s.offset, 10) +
		", and the faster lanes " + faster
}

func (g *Group) stallFinding(m *merge) lane.Finding {
	var spread int64
	for _, key := range m.keys {
		if g.hasLanes(key) {
			spread += g.partitionOf(key).Spread()
		}
	}
	return lane.Finding{
		Kind: lane.Warning, Cause: lane.CauseLaneStalled, Topic: m.keys[0].Topic,
		Text: g.levellingNote(m) + "; the wait has stalled, and coordinatord lanes disable --force ends it, which repeats up to " +
			strconv.FormatInt(spread, 10) + " committed records",
	}
}

// describeLevelling adds what each merge waits for.
func (g *Group) describeLevelling(d *event.LaneDescription) {
	if why := g.whyNotLevelled(); why != "" {
		d.WaitsFor = g.doubtNote(why)
	}
	for _, key := range layout.SortedKeys(g.lanes.merges) {
		m := g.lanes.merges[key]
		if m.level == nil || key != m.keys[0] || !g.Image.IsRange() {
			continue
		}
		note := g.levellingNote(m)
		if m.level.stalled {
			f := g.stallFinding(m)
			note = f.Text
			d.Add(f)
		}
		if d.WaitsFor == "" || m.level.stalled {
			d.WaitsFor = note
		}
		if len(d.Notes) < maxNotes && !slices.Contains(d.Notes, note) {
			d.Notes = append(d.Notes, note)
		}
	}
}
