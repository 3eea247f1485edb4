package probe

import (
	"math"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/progress"
)

// This file finds a stall. It only looks: a healthy group notices nothing. A part is stalled once its [progress.Clock] has reached
// Facts.After under one owner, or three owners have gone in turn without progress, as when a record crashes the application.

const (
	// stallOwners is how many members must go in turn without progress.
	stallOwners = 3
	// sampledRecords of a resting part show whether it has several keys.
	sampledRecords = 16
	// answerLasts is how long an answer shows that the broker responds.
	answerLasts = 5 * time.Second
)

// rest is the history of a part since its last progress.
type rest struct {
	Position               // as of the last step
	since    time.Duration // of that progress, or of the last time without a pending record
	// first is the offset that a commit has to pass to be progress; unknownFirst: the next answer tells.
	first   int64
	records []lane.Record // pending, by the last answer

	lastOwner string         // also after a revocation, while it is a member
	clock     progress.Clock // under lastOwner
	failures  int            // owners that have gone
	failedAt  time.Duration  // the first of them
	failedBy  string         // the last
}

// unknownFirst is for a new lane, which the daemon itself advances to its first record.
const unknownFirst = math.MaxInt64

// logState is the knowledge of a partition.
type logState struct {
	start, end int64
	answeredAt time.Duration
	took       time.Duration
	backlog    progress.Backlog
}

func (l *logState) take(a *Answer, now, after time.Duration) {
	l.start, l.end = a.Start, a.End
	l.answeredAt, l.took = now, a.Took
	l.backlog = l.backlog.Noted(now, a.End, after/2)
}

func (r *rest) restart(now time.Duration) {
	*r = rest{Position: r.Position, since: now, first: r.Committed, lastOwner: r.lastOwner}
}

func (r *rest) take(a *Answer, now time.Duration) {
	switch {
	case len(a.Records) > 0 && a.Records[0].Offset >= r.Committed:
		r.records, r.first = a.Records, a.Records[0].Offset
	case max(a.Next, r.Committed) >= a.End:
		r.restart(now)
	}
}

func (r *rest) hasManyKeys() bool {
	return slices.ContainsFunc(r.records, func(o lane.Record) bool { return o.Slot != r.records[0].Slot })
}

// follow brings the rests up to the facts.
func (p *Probe) follow(f *Facts, elapsed time.Duration) {
	members := make(map[string]bool, len(f.Members))
	for _, m := range f.Members {
		members[m.ID] = true
	}
	busy := make(map[string]bool)
	rests, byPart := make([]*rest, len(f.Positions)), make(map[Part]*rest, len(f.Positions))
	for i, at := range f.Positions {
		r := p.restOf(at)
		moved := at.Committed > r.first || at.Committed < r.Committed
		r.Position = at
		if moved {
			r.restart(p.now)
			busy[at.Owner] = busy[at.Owner] || p.logs[at.Log].backlog.Has(at.Committed)
		}
		if l, known := p.logs[at.Log]; known && l.answeredAt == p.now && at.Committed >= l.end { // an older end may lack the bad record
			r.restart(p.now)
		}
		p.followConvicts(&at, elapsed)
		r.followOwner(members, p.now)
		rests[i], byPart[at.Part] = r, r
	}
	p.rests, p.byPart = rests, byPart
	for _, r := range rests {
		r.clock.Tick(elapsed, progress.Look{Owed: p.isServed(r), Busy: busy[r.Owner], Balks: r.Retries || r.first < r.Overtaken})
	}
}

// restOf returns the rest of a part. After a change of the cut it goes on from that of a former part.
func (p *Probe) restOf(at Position) *rest {
	if r := p.byPart[at.Part]; r != nil {
		return r
	}
	for _, former := range p.rests {
		if former.failures > 0 && former.overlaps(at.Part) && at.Committed <= former.first {
			r := *former
			r.first, r.records = unknownFirst, nil
			return &r
		}
	}
	return &rest{Position: at, since: p.now, first: at.Committed}
}

func (r *rest) followOwner(members map[string]bool, now time.Duration) {
	if r.lastOwner != "" && !members[r.lastOwner] {
		if r.failures == 0 {
			r.failedAt = now
		}
		r.failures++
		r.failedBy = r.lastOwner
		r.lastOwner, r.clock.Waited = "", 0
	}
	if r.Owner != "" && r.Owner != r.lastOwner {
		r.lastOwner, r.clock.Waited = r.Owner, 0
	}
}

// isServed reports whether a live owner has the first pending record. A single record at the committed offset does not count: some
// clients commit the offset of their last record. Under a hold it may be the only one that they were sent.
func (p *Probe) isServed(r *rest) bool {
	switch l := p.logs[r.Log]; {
	case r.Owner == "" || r.Disconnected || len(r.records) == 0:
		return false
	case (len(r.records) == 1 || r.Held) && r.first == r.Committed && !r.Retries:
		return false
	case r.Served > r.first:
		return true
	default:
		paused := r.Idle > p.now-r.since+p.after
		return r.Unseen && !paused && l.took < p.after/2 && p.now-l.answeredAt < answerLasts
	}
}

// stalled returns the stalled part that has rested longest, and the member that it has failed at; nil if there is none.
func (p *Probe) stalled() (worst *rest, member string) {
	for _, r := range p.rests {
		switch {
		case len(r.records) == 0 || worst != nil && worst.since <= r.since:
		case r.clock.Waited >= p.after:
			worst, member = r, r.lastOwner
		case r.failures >= stallOwners && p.now-r.failedAt >= p.after:
			worst, member = r, r.failedBy
		}
	}
	return worst, member
}

// watchQuestions reads a part only once its commit rests.
func (p *Probe) watchQuestions() (questions []Question) {
	for _, r := range p.rests {
		if r.lastOwner == "" && r.failures == 0 {
			continue
		}
		l := p.logs[r.Log]
		q := Question{Part: r.Part, From: max(r.Committed, l.start)}
		if r.Committed < l.end && (p.now-r.since >= p.after/4 || r.failures > 0) {
			q.Most = sampledRecords
		}
		questions = append(questions, q)
	}
	return questions
}

// Resting reports whether pending records have waited for a while, so that the fetches of the members matter.
func (p *Probe) Resting() bool {
	return slices.ContainsFunc(p.rests, func(r *rest) bool { return len(r.records) > 0 })
}

// Imminent reports whether a probe is running, or may soon begin. A lane that moved now would take its bad record to another member.
func (p *Probe) Imminent() bool {
	return p.Running() || p.state == Watching && slices.ContainsFunc(p.rests, func(r *rest) bool {
		return len(r.records) > 0 && (r.clock.Waited >= p.after/2 || r.failures > 1)
	})
}
