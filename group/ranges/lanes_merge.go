package ranges

import (
	"slices"
	"strconv"
	"time"

	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/group/internal/layout"
	"github.com/coordinatord/coordinatord/internal/lane/guard"
	"github.com/coordinatord/coordinatord/internal/plant"
	"github.com/coordinatord/coordinatord/keyrange"
)

// A whole partition has one offset, so lanes merge without a repeat only if no processed record lies after the first unprocessed one. The
// daemons hold all lanes at one offset, the members release them, and a lookup decides. If it fails they get the lanes back.

const (
	holdLeast      = time.Second     // for members to process the records below the hold
	holdMost       = 3 * time.Second // for the log to reach it
	holdPatience   = 2 * holdMost    // for the lanes to get level
	releaseTimeout = 9 * time.Second // after the patience; also ends the hold
	checkTimeout   = 5 * time.Second // for the lookup, once all lanes are released
	maxSlack       = time.Minute
	minMergeDelay  = 5 * time.Second
	maxMergeDelay  = 5 * time.Minute

	notLevel = "some lanes are ahead of unprocessed records of others"
)

// phase is how far a [merge] has come. It only rises, except that a [levelling] may go back from revoking to holding.
type phase uint8

const (
	estimating phase = iota // the holds are at an estimate of the log end; see [Group.raiseHoldsToLogEnd]
	holding                 // the members keep their lanes, and process the records below the holds
	revoking                // no lane is granted; once all are released, a lookup shows whether they are level
	decided                 // the changes that make the partitions whole are queued until the image has them
)

// notReleased is the time of a release that has not happened.
const notReleased time.Duration = -1

// merge is an attempt to make the partitions of a column whole, or each range between their parked slots.
type merge struct {
	keys       []layout.Key
	phase      phase
	since      time.Duration
	level      *levelling           // nil: the attempt has a time limit
	slack      time.Duration        // a slow broker's addition to each timeout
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

// reconcileMerges begins, continues and ends merges. It runs before the partitions are reconciled, which it may withdraw.
func (g *Group) reconcileMerges() {
	l, doubts := g.lanes, g.whyNotLevelled() != ""
	for _, key := range layout.SortedKeys(l.merges) {
		m, col := l.merges[key], l.columns[key]
		switch {
		case m == nil:
		case g.isMerged(m.keys, col):
			for _, key := range m.keys {
				delete(l.remembered, key)
			}
			l.mergeDelay = 0
			g.endMerge(m)
		case col == nil || !slices.Equal(col.keys, m.keys) || (!col.wantsMerge || col.levels != (m.level != nil)) && m.phase != decided || g.returnsParked(col):
			g.endMerge(m)
		case doubts && col.levels && !m.revokes():
			g.endMerge(m)
		case key == m.keys[0]:
			g.continueMerge(m, col)
		}
	}
	for _, c := range l.classes {
		for _, col := range c.columns {
			if col.wantsMerge && l.merges[col.keys[0]] == nil && !g.isMerged(col.keys, col) && !g.returnsParked(col) && (!doubts || !col.levels) {
				g.beginMerge(col)
			}
		}
	}
}

func (g *Group) endMerge(m *merge) {
	for _, key := range m.keys {
		delete(g.lanes.merges, key)
	}
	g.structure++
}

func (g *Group) beginMerge(col *column) {
	l := g.lanes
	m := &merge{keys: col.keys, phase: holding, releasedAt: notReleased, since: g.Now, slack: min(3*g.lookupTime(col.keys...), maxSlack)}
	switch caughtUp := g.caughtUp(col, nil); {
	case col.mustMerge == "" && (g.Now < l.mergeAt || !caughtUp && g.hasRetried(col.keys...) || g.whyUnsecured() != ""):
		return
	case col.levels:
		g.beginLevelling(m, caughtUp)
	case !g.holdsLanes(col.keys):
		m.revoke()
	case caughtUp && (l.settled || col.mustMerge != ""):
		m.holds, m.holdUntil = make(map[layout.Key]int64), g.Wall+(holdPatience+releaseTimeout+2*m.slack).Milliseconds()
		if col.mustMerge == "" && l.mergeDelay > 0 && l.notMerged == notLevel {
			m.phase = estimating
		}
		for _, key := range col.keys {
			if g.hasLanes(key) {
				m.holds[key] = l.watches[key].endSoon(g.Now + g.lookupTime(key))
			}
		}
	case col.mustMerge != "":
		m.revoke()
	default:
		return
	}
	for _, key := range col.keys {
		l.merges[key] = m
	}
	g.continueMerge(m, col)
}

// caughtUp reports whether no lane of a column has a backlog. Records that a hold keeps from their member are none.
func (g *Group) caughtUp(col *column, holds map[layout.Key]int64) bool {
	for _, key := range col.keys {
		if !g.hasLanes(key) {
			continue
		}
		for r := range layout.UnparkedCut(g.partitionOf(key)) {
			if hold, held := holds[key]; held && g.lanes.watchOf(key).backlogs[r].Next.Offset >= hold {
				continue // its delay may be unknown: a new owner has nothing to commit
			}
			if delay, known := g.delayOf(key, r); !known || delay > lateAfter {
				return false
			}
		}
	}
	return true
}

// holdsLanes reports whether a plain member holds a lane of any of the partitions, or a transaction may still commit one.
func (g *Group) holdsLanes(keys []layout.Key) bool {
	return slices.ContainsFunc(keys, func(key layout.Key) bool {
		return g.hasLanes(key) && (g.Image.Ranges.PlainHolds(g.partitionOf(key)) || g.awaitsVerdict(key, keyrange.Whole()))
	})
}

func (g *Group) continueMerge(m *merge, col *column) {
	revoked := m.revokes()
	if m.level != nil {
		g.followLevelling(m, col)
	} else if !revoked {
		g.awaitHolds(m, col)
	}
	if revoked && m.revokes() {
		g.awaitRelease(m, col)
	}
}

// awaitHolds begins the revocation once the lanes have reached their holds, or the time for that is over.
func (g *Group) awaitHolds(m *merge, col *column) {
	if m.phase == estimating && m.heldAt > 0 {
		g.raiseHoldsToLogEnd(m)
	}
	late := g.Now >= m.since+holdPatience+m.slack
	if g.heldLongEnough(m) && m.phase == holding && g.caughtUp(col, m.holds) && g.mayRevoke(m) || late && col.mustMerge != "" {
		m.revoke()
	}
	m.revokedAt = g.Now
	if late && !m.revokes() {
		g.giveUpMerge(m, "the lanes could not be held at one offset") // nothing was revoked
	}
}

// awaitRelease decides a merge once the members have released their lanes.
func (g *Group) awaitRelease(m *merge, col *column) {
	if g.holdsLanes(m.keys) {
		m.releasedAt = notReleased
		if col.mustMerge == "" && g.Now >= m.since+holdPatience+releaseTimeout+2*m.slack {
			g.giveUpMerge(m, "not all lanes were released in time")
		}
		return
	}
	if m.releasedAt == notReleased {
		m.releasedAt = g.Now
	}
	known, level := true, true
	for _, key := range m.keys {
		if g.hasLanes(key) && (m.level == nil || !g.showsLoss(key, g.logOf(key).start)) { // deleted records cannot repeat
			k, l := g.isLevel(key, m.releasedAt)
			known, level = known && k, level && l
		}
	}
	switch {
	case !known && g.Now < m.releasedAt+checkTimeout+m.slack:
	case m.level != nil && m.phase != decided && !known:
		m.resumeLevelling(g.Now)
	case m.level != nil && m.phase != decided && !level && !m.level.inexact:
		g.endTrial(m, col)
	case known && level || col.mustMerge != "":
		g.completeMerge(m, col)
	case known:
		if m.holds != nil && slices.ContainsFunc(col.class.members, func(mb *member) bool { return mb.committedAt < m.revokedAt }) {
			g.lanes.revocationRepeats = true
		}
		g.giveUpMerge(m, notLevel)
	default:
		g.giveUpMerge(m, "the backlog of the lanes could not be looked up")
	}
}

// verifiedUpTo reports whether the log is known to have reached an offset in the verified leader epoch.
func (g *Group) verifiedUpTo(key layout.Key, pi *image.PartitionImage, offset int64) bool {
	return g.logVerified(key, pi) && g.logs[key].end >= offset
}

// isLevel reports whether no lane of a released partition has a record below the highest offset of any lane. It asks for a lookup if that is
// not known.
func (g *Group) isLevel(key layout.Key, releasedAt time.Duration) (known, level bool) {
	pi, w := g.partitionOf(key), g.lanes.watchOf(key)
	high, _ := pi.Frontier.High(keyrange.Whole())
	if !g.verifiedUpTo(key, pi, high.Offset) {
		if g.logOf(key).askedAt < releasedAt {
			g.wantLookup(key)
		}
		return false, false
	}
	level = true
	for r := range layout.UnparkedCut(pi) {
		low, _ := pi.Frontier.Low(r)
		if low.Offset == high.Offset {
			continue
		}
		b, ok := w.backlogs[r]
		if !ok || b.From > low.Offset || b.Next.Offset < high.Offset && (b.From != low.Offset || b.askedAt < releasedAt) {
			g.wantLookup(key)
			return false, false
		}
		level = level && b.Next.Offset >= high.Offset
	}
	return true, level
}

// completeMerge makes the partitions whole.
func (g *Group) completeMerge(m *merge, col *column) {
	for _, key := range m.keys {
		if !g.hasLanes(key) {
			continue
		}
		repeated := int64(0)
		switch pi, fallsBack := g.partitionOf(key), g.lanes.guard.State == guard.FallingBack; {
		case !g.Image.Uncommitted(pi) && fallsBack: // only the daemon has moved the lanes apart
			g.levelLanes(key, pi)
		case !g.Image.Uncommitted(pi):
			repeated = g.levelLanes(key, pi)
		case fallsBack && g.Config.Lanes.AllUpgraded() && !g.KeepsPositions(): // a reset to the log end would skip the backlog of the lanes
			g.dueChanges = append(g.dueChanges, layout.ChangeOf(image.ChangeCommitStart, key, keyrange.Whole(), 0, 0))
		}
		if pi := g.partitionOf(key); pi.HasParks() && col.mustMerge == "" {
			for _, r := range pi.Unparked(keyrange.Whole()) {
				g.dueChanges = append(g.dueChanges, layout.ChangeOf(image.ChangeMergeRange, key, r, 0, 0))
			}
		} else {
			repeated = max(repeated, parkedSpread(pi))
			g.dueChanges = append(g.dueChanges, layout.ChangeOf(image.ChangeMerge, key, keyrange.Whole(), 0, 0))
		}
		if m.phase != decided {
			g.noticeMerged(key, repeated, col.mustMerge)
		}
	}
	m.phase = decided
	if col.mustMerge != "" || g.hasRetried(m.keys...) { // the lanes that the balancer knows are gone
		*col.class.balance = classBalance{}
	}
}

// levelLanes brings each lane as near to the highest offset as its records allow, and returns the distance that remains. Unless all get
// there, each stops short of its next record, as in [Group.advanceLanes]. If all do, a client that commits its last processed record has
// committed that very offset.
func (g *Group) levelLanes(key layout.Key, pi *image.PartitionImage) (spread int64) {
	high, _ := pi.Frontier.High(keyrange.Whole())
	if g.verifiedUpTo(key, pi, high.Offset) {
		high.LeaderEpoch = max(high.LeaderEpoch, pi.Lanes.Verified.LeaderEpoch) // from now on the member detects a truncation
	}
	if plant.MergePassesPark && pi.HasParks() {
		g.dueChanges = append(g.dueChanges, layout.AdvanceOf(key, &event.RangeBacklog{Range: pi.Parks[0].Range()}, high))
	}
	var lanes []event.RangeBacklog
	for r := range layout.UnparkedCut(pi) {
		low, _ := pi.Frontier.Low(r)
		b := event.RangeBacklog{Range: r, From: low.Offset, Next: low}
		if found, ok := g.lanes.watchOf(key).backlogs[r]; ok && found.From <= low.Offset && found.Next.Offset > low.Offset && g.logVerified(key, pi) {
			b.Next = found.Next
		}
		lanes = append(lanes, b)
	}
	level := !slices.ContainsFunc(lanes, func(b event.RangeBacklog) bool { return b.Next.Offset < high.Offset })
	for _, b := range lanes {
		to := b.Next
		to.Offset = max(b.From, to.Offset-1)
		if g.lanes.guard.State == guard.FallingBack { // the offset before its next record may be a committed record of another lane
			to.Offset = max(to.Offset, min(b.Next.Offset, g.splitOf(pi).committed))
		}
		if level || to.Offset >= high.Offset || plant.MergeAboveLowest {
			to = high
		}
		spread = max(spread, high.Offset-to.Offset)
		g.dueChanges = append(g.dueChanges, layout.AdvanceOf(key, &b, to))
	}
	return spread
}

// whyNotMerged returns the note of a column that is to be merged; "" while nothing keeps it from that.
func (g *Group) whyNotMerged(col *column) string {
	l := g.lanes
	for _, key := range col.keys {
		if !g.hasLanes(key) {
			continue
		}
		pi, prefix := g.partitionOf(key), key.String()+" is not merged: "
		switch m := l.merges[key]; {
		case m == nil:
		case g.Image.Undecided(key.Topic, key.Partition, keyrange.Whole()):
			return prefix + "an open transaction has offsets of its lanes"
		case m.revokes() && g.Image.Ranges.PlainHolds(pi):
			return prefix + "not all members have released their lanes"
		default:
			continue
		}
		for r := range layout.UnparkedCut(pi) {
			var b backlog
			if w := l.watches[key]; w != nil {
				b = w.backlogs[r]
			}
			switch delay, known := g.delayOf(key, r); {
			case b.Pending && (!known || delay > lateAfter || g.Now < l.mergeAt):
				return prefix + "lane " + r.String() + " has an unprocessed record at offset " + strconv.FormatInt(b.Next.Offset, 10) +
					"; its member must commit the offset after its last record"
			case !known || delay > lateAfter:
				return prefix + "the next record of lane " + r.String() + " has not been found yet"
			}
		}
	}
	switch prefix := col.keys[0].String() + " is not merged: "; {
	case l.merges[col.keys[0]] != nil || !slices.ContainsFunc(col.keys, g.hasLanes):
	case g.Now < l.mergeAt:
		return prefix + l.notMerged + "; it is tried again at " + layout.Moment(g.Wall+(l.mergeAt-g.Now).Milliseconds())
	case g.whyUnsecured() != "":
		return prefix + "the merge " + g.whyUnsecured()
	case !l.settled:
		return prefix + "lanes of the group are still moving to other members"
	}
	return ""
}

func (g *Group) noticeMerged(key layout.Key, repeated int64, why string) {
	n := event.Notice{Kind: event.LanesMerged, Group: g.Name, Generation: g.Generation, Subject: key.Subject(), Reason: key.String()}
	if repeated > 0 {
		g.Repeated[g.Name] += repeated
		n.Kind, n.Count = event.LanesRepeat, int(min(repeated, 1<<31-1))
		n.Reason += ": " + why + "; processed records within this many offsets come again"
	}
	g.Notice(n)
}

func (g *Group) giveUpMerge(m *merge, why string) {
	l := g.lanes
	l.notMerged = why
	if g.Now >= l.mergeAt {
		l.mergeDelay = min(max(2*l.mergeDelay, minMergeDelay), maxMergeDelay)
		l.mergeAt = g.Now + l.mergeDelay
	}
	g.Notice(event.Notice{
		Kind: event.LanesNotMerged, Group: g.Name, Generation: g.Generation, Subject: m.keys[0].Subject(),
		Reason: m.keys[0].String() + ": " + why + "; the members keep their lanes for " + l.mergeDelay.String() + " or longer",
	})
	g.endMerge(m)
}
