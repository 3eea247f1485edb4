package ranges

import (
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/coordinatord/coordinatord/assignment"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/keyrange"
)

// Members of lanes cannot detect a truncation, and a worker validates only the position at which it fetches. So each lookup has the log
// judged by evidence: positions that it is known to have reached. A plain member's leader epoch is none. Kafka only stores it, some clients
// send a stale one, and lowering the frontier for it would repeat everything since a clean election.

const (
	// cacheLag is how long a daemon may serve a log after its leader has changed.
	cacheLag = 2 * time.Second
	// anyEpoch is the epoch of a truncation after which no position is known to be of the present log.
	anyEpoch = math.MaxInt32
)

// truncation is a verdict that the next record carries out.
type truncation struct {
	at    int64 // the log is unchanged below it
	epoch int32 // positions with a later leader epoch are of the present log
	// awaited has the ranges whose workers may yet go back by themselves. Their later commits could hide that they are affected.
	awaited []keyrange.Range
}

func (t *truncation) removes(p keyrange.Position) bool {
	return p.Offset > t.at && p.LeaderEpoch <= t.epoch
}

// addEvidence gives a lookup the highest position that the log is known to have reached under each leader epoch.
func (g *Group) addEvidence(b *event.Backlog, pi *image.PartitionImage, l *logState) {
	add := func(p keyrange.Position) {
		if i := slices.IndexFunc(b.Evidence, func(e event.Evidence) bool { return e.LeaderEpoch == p.LeaderEpoch }); i >= 0 {
			b.Evidence[i].Offset = max(b.Evidence[i].Offset, p.Offset)
		} else {
			b.Evidence = append(b.Evidence, event.Evidence{Position: p})
		}
	}
	b.EvidenceAt = pi.LowSince
	if l.judged {
		b.EvidenceAt = l.judgedAt
	}
	key, low := layout.KeyOf(pi), pi.Frontier.LowWatermark()
	floor := int64(0) // positions up to it may have a plain member's epoch
	switch {
	case pi.Lanes != nil:
		b.Split, b.Verified = true, pi.Lanes.Verified.LeaderEpoch
		floor = pi.Lanes.Verified.Offset
		add(pi.Lanes.Verified)
	case l.end < 0:
		return // the leader's epoch must be known first
	case !g.forWorkers(key, pi):
		floor = low.Offset
	}
	if l.end >= 0 {
		add(l.endPosition())
	}
	step := func(_ keyrange.Range, p keyrange.Position) {
		if !b.Split && p.LeaderEpoch > l.epoch { // it may be of another cluster, and would pass for a sign of a restored log
			p.LeaderEpoch = keyrange.NoLeaderEpoch
		}
		switch {
		case p.Offset <= floor:
		case !b.Split || p.LeaderEpoch >= 0 || p.Offset <= l.end:
			add(p)
		case b.Claim == nil || b.Claim.Offset < p.Offset: // no daemon has seen the log reach it
			b.Claim = &event.Evidence{Position: p}
		}
	}
	for r, p := range pi.Frontier.All() {
		step(r, p)
	}
	if b.Split || g.forWorkers(key, pi) {
		g.eachStaged(key, step)
	}
	if !b.Split && b.CheckRead {
		b.Claim = &event.Evidence{Position: low}
		b.Claim.LeaderEpoch = min(low.LeaderEpoch, l.epoch)
	}
}

// forWorkers reports whether a partition goes to workers only. Their protocol requires valid leader epochs, and an inherited
// one is validated for them, as a consumer would do by itself (KIP-320).
func (g *Group) forWorkers(key layout.Key, pi *image.PartitionImage) bool {
	pieces := g.target.Of(key)
	toWorker := func(p assignment.Piece) bool { // the target may name a plain member that the image has lost
		return g.workers[p.Worker] != nil && !g.workers[p.Worker].Plain
	}
	return slices.ContainsFunc(pieces, toWorker) && !g.Image.Ranges.PlainHolds(pi) &&
		!slices.ContainsFunc(pieces, func(p assignment.Piece) bool { return g.Image.Ranges.IsPlain(p.Worker) })
}

// takeVerdicts reports whether the log was truncated.
func (g *Group) takeVerdicts(key layout.Key, l *logState, b *event.Backlog) bool {
	if len(b.Evidence) > 0 {
		l.judged, l.judgedAt = true, g.Leader.Wall+1
	}
	for _, e := range b.Evidence {
		if !e.Truncated {
			continue
		}
		if l.truncation == nil {
			l.truncation = &truncation{at: e.At}
			l.waiting = nil
		}
		l.truncation.at = min(l.truncation.at, e.At)
		l.truncation.epoch = max(l.truncation.epoch, e.LeaderEpoch)
		if b.Split || e.LeaderEpoch < 0 || e.LeaderEpoch >= l.epoch {
			l.truncation.epoch = anyEpoch
		}
	}
	if l.truncation != nil && g.lanes.Watcher().Watches(key) {
		g.lanes.Truncated(key, b.Split)
	}
	if l.truncation == nil {
		l.forgetResets()
	} else if pi := g.partitionOf(key); pi != nil {
		g.voidMarks(pi)
	}
	return l.truncation != nil
}

// takeOvershoot takes back a lane's commit that was accepted while the log end was unknown, and has turned out to lie beyond it. The lane
// goes on at the end that was known before.
func (g *Group) takeOvershoot(key layout.Key, pi *image.PartitionImage, b *event.Backlog, formerEnd int64) {
	if !b.Split || b.Claim == nil || !b.Claim.Truncated || b.Claim.Offset <= b.End.Offset {
		return
	}
	if g.Image.Undecided(key.Topic, key.Partition, keyrange.Whole()) {
		return // the change would lower the transactions of all lanes
	}
	for r, p := range pi.Frontier.All() {
		if p == b.Claim.Position {
			lower := layout.ChangeOf(image.ChangeLower, key, r, 0, 0)
			lower.Position = keyrange.Position{Offset: max(formerEnd, pi.Lanes.Verified.Offset), LeaderEpoch: keyrange.NoLeaderEpoch}
			g.logChanges = append(g.logChanges, lower)
		}
	}
}

// reconcileLog adds the changes that follow from the last verdict on a partition's log.
func (g *Group) reconcileLog(key layout.Key, pi *image.PartitionImage) {
	l := g.logs[key]
	if l == nil || !l.judged {
		return
	}
	if l.truncation != nil {
		before := len(g.dueChanges)
		g.lowerFrontier(key, pi, l)
		if len(g.dueChanges) == before {
			if l.truncation.awaited == nil { // its readers have gone back by themselves
				l.truncation, l.resets = nil, nil
			}
			return
		}
		g.lowering = append(g.lowering, key)
	}
	if pi.Lanes == nil {
		return
	}
	high, _ := pi.Frontier.High(keyrange.Whole())
	if verified := pi.Lanes.Verified; l.truncation != nil || verified.LeaderEpoch < l.epoch || verified.Offset < min(high.Offset, l.end) {
		verify := layout.ChangeOf(image.ChangeVerify, key, keyrange.Whole(), 0, 0)
		verify.Position = l.endPosition() // the evidence for another Raft leader, or for the time after the last member
		g.dueChanges = append(g.dueChanges, verify)
	}
}

// lowerFrontier lowers the positions that a truncation has removed, and revokes their lanes and ranges so that they are read again.
func (g *Group) lowerFrontier(key layout.Key, pi *image.PartitionImage, l *logState) {
	t := l.truncation
	var lowered []keyrange.Range
	if pi.Lanes != nil || t.epoch == anyEpoch && !g.Image.Ranges.PlainHolds(pi) {
		lowered = append(lowered, keyrange.Whole()) // uncommitted progress may be of the lost log, too
	} else {
		step := func(r keyrange.Range, p keyrange.Position) {
			// Within a log that has shrunk, a plain member may have been reset and have caught up.
			if t.removes(p) && (t.epoch != anyEpoch || p.Offset > l.end) {
				lowered = append(lowered, r)
			}
		}
		for r, p := range pi.Frontier.All() {
			step(r, p)
		}
		g.eachStaged(key, step)
	}
	if pi.Lanes == nil {
		for _, r := range t.awaited {
			lowered = append(withoutRange(lowered, r), r)
		}
		lowered = l.notRewound(pi, lowered)
		t.awaited = lowered
		if g.awaitsResets(pi, l, lowered) {
			return
		}
	}
	for _, r := range lowered {
		lower := layout.ChangeOf(image.ChangeLower, key, r, 0, 0)
		lower.Position = keyrange.Position{Offset: t.at, LeaderEpoch: l.epoch}
		g.dueChanges = append(g.dueChanges, lower)
	}
	for r, owner := range pi.Owners.All() {
		overlaps := func(o keyrange.Range) bool { return !o.Overlap(r).Empty() }
		if !owner.Free() && !g.Image.Ranges.IsPlain(owner.Worker) && slices.ContainsFunc(lowered, overlaps) {
			g.revokeByForce(layout.ChangeOf(image.ChangeFree, key, r, owner.Worker, owner.Lease)) // a release would raise the frontier again
		}
	}
	for r := range pi.Cut() {
		if w := pi.SoleOwner(r).Worker; pi.Lanes != nil && g.Image.Ranges.IsPlain(w) {
			drain := layout.ChangeOf(image.ChangeDrain, key, r, w, 0)
			drain.Until = t.at // the image drops the lane's commits above it
			if d := pi.DrainAt(r.Lo); d != nil && d.Until >= 0 {
				drain.Until = min(t.at, d.Until)
			}
			g.revokeByForce(drain)
		}
	}
}

// lowered ends a truncation whose record is committed.
func (g *Group) lowered(key layout.Key) {
	l := g.logs[key]
	if l == nil || l.truncation == nil {
		return
	}
	g.Leader.Notice(event.Notice{
		Kind: event.LogTruncated, Group: g.Name, Generation: g.Generation, Subject: key.Subject().At(l.truncation.at),
		Reason: key.String() + ": the log was truncated to " + strconv.FormatInt(l.truncation.at, 10) + " in leader epoch " +
			strconv.Itoa(int(l.epoch)) + "; its records are read again from there",
	})
	l.truncation, l.validFrom = nil, g.Leader.Now+cacheLag
	l.resets = nil
}

// logVerified reports whether the frontier of a partition describes the present log, so that its lanes may be granted and advanced.
func (g *Group) logVerified(key layout.Key, pi *image.PartitionImage) bool {
	l := g.logs[key]
	return l != nil && l.judged && l.truncation == nil && g.Leader.Now >= l.validFrom && (pi.Lanes == nil || l.epoch <= pi.Lanes.Verified.LeaderEpoch)
}

// awaitsJudgement reports whether a worker's SyncGroup waits for a verdict on a log, and asks for it. A worker skips the records below
// the frontier, and its first commit would hide that the frontier was of a lost log.
func (g *Group) awaitsJudgement(mb *member) (waits bool) {
	for i, key := range g.target.Parts {
		pi := g.partitionOf(key)
		if pi == nil || g.Leader.Now >= mb.syncAt+syncTimeout {
			continue
		}
		if high, _ := pi.Frontier.High(keyrange.Whole()); high.Offset == 0 {
			continue
		}
		// No lookup is made from the verdict of a truncation until validFrom.
		if l := g.logs[key]; l != nil && (l.judged && g.Leader.Now-max(l.foundAt, l.validFrom) <= maxLogStartAge || l.failedAt > mb.syncAt) {
			continue
		}
		layout.Overlay(pi, g.target.Pieces[i], func(_ keyrange.Range, owner keyrange.Owner, target keyrange.Worker) {
			if owner.Free() && g.workers[target] == mb {
				g.wantLookup(key)
				waits = true
			}
		})
	}
	return waits
}
