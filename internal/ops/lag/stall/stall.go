// Package stall decides from successive measurements whether a group has stopped at a record. It is pure. The status, the alerts on it, the
// description of a group and the web page all show its result.
//
// For example, offset 7 is the first unprocessed one of a lane in each measurement. After 30 s the group's description names it as a
// suspect, and after a minute the status lists the group.
//
// [Watch.Next] takes these steps for each such record, a head:
//
//  1. It finds out whether a commit is owed; see [Evidence].
//  2. It lets the head's [progress.Clock] tick, and counts how often the group has started anew, or the head has outlived its reader.
//  3. It marks the head as stalled once the clock has reached [Patience], or the members have crashed at it.
//
// The invariants are:
//
//   - The evidence belongs to the record, and never to a member or a generation, so it outlasts rebalances and restarts.
//   - Only progress at that place ends a stall. An outage of Kafka neither proves nor ends one.
package stall

import (
	"cmp"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/lane/progress"
	"github.com/coordinatord/coordinatord/keyrange"
)

const (
	// Patience is how long members must have left a record unprocessed. It exceeds the clients' default commit intervals and sessions.
	Patience = time.Minute
	// suspectAfter is the shorter time for [Watch.Suspects].
	suspectAfter = 30 * time.Second
	// sessionMargin covers the delay with which a measurement sees that a session has expired.
	sessionMargin = 15 * time.Second
	// crashLoop is how many starts without progress prove a stall, however short they were.
	crashLoop = 3
	// restartsWithin is how long an empty group may be one whose members crash.
	restartsWithin = 10 * time.Minute
	// abandonedAfter is how long an empty group keeps a stall.
	abandonedAfter = 24 * time.Hour
)

// Evidence says how sure it is that the members owe a commit.
type Evidence uint8

// The kinds of [Evidence].
const (
	Waiting      Evidence = iota // the record was read from the log
	Last                         // only the record at the committed offset was, which some clients have processed
	Unread                       // the offsets were not read, and may be markers or aborted records
	Unplaced                     // there is no commit, and the members may have begun beyond the record
	Unsubscribed                 // the members do not read the topic
)

// Place identifies the first unprocessed record of a partition, a lane or a key range.
type Place struct {
	Topic     string
	Partition int32
	At        int64 // changes with progress alone; -1: there is no commit
}

// Head is such a record in one measurement.
type Head struct {
	Place
	Offset   int64
	Time     time.Time // of the record; zero: not known
	Slots    keyrange.Range
	End      int64 // of the log
	Evidence Evidence
	Reader   progress.Reader
	// Unread says why the daemon has not read the record, or reads its log late; "": it has read it.
	Unread string
}

// Turnover is the coming and going of a group's members, which may happen between two measurements.
type Turnover struct {
	Joins int  // grows with each new member
	Lost  bool // the last member to go has timed out, and none has joined since
	// Linger is how long a present member would stay in the group after an orderly stop; 0: all of them would leave.
	Linger time.Duration
}

// Facts are one measurement of a group.
type Facts struct {
	Turnover
	Now     time.Time
	Active  time.Time // its last commit or change of state
	Members int
	Heads   []Head
	Readers progress.Readers // also of the lanes without a head
	// Turn is how long a record may wait for the group's rate limit before it is served; 0: there is none.
	Turn time.Duration
	// Unmeasured reports whether a place may be missing from Heads only because its partition was not measured.
	Unmeasured func(Place) bool
	// Commits is the number of committed offsets, and Sum their sum. SumAtEnd is the part of it in partitions without lag.
	Commits       int
	Sum, SumAtEnd int64
}

// Stall is a record at which a group has stopped.
type Stall struct {
	Topic       string
	Partition   int32
	Offset      int64
	Slots       keyrange.Range
	For         time.Duration
	Last        bool   // the record is the last one, and the members may have processed it and committed its offset
	Uncommitted bool   // the group has no offset of the partition
	Unread      string // see [Head]; the cause may then lie with the daemon or Kafka, and not with the record
}

// rest is the history of a head.
type rest struct {
	Head
	since    time.Time // when it became the head, or its clock was last set back
	reader   string    // the last member that is known to have had it
	outlived bool      // one of those has gone
	crashes  bool      // they may crash at it, so their progress in other lanes is no excuse
	due      time.Time // since when a commit is owed; zero: that is not sure
	clock    progress.Clock
	met      bool // whether the group has had members since then
	starts   int  // how often it has started anew
	overdue  bool // it is stalled if a commit is really owed
	stalled  bool
}

// Watch is the memory of one group. It is immutable, and nil is a group that nothing is known of.
type Watch struct {
	last     Facts // without Heads, Readers and Unmeasured
	rests    []rest
	backlogs map[progress.Partition]progress.Backlog
	advanced time.Time // when an offset was last seen to rise
	habit    habit
	restedAt *Place // the first last record at which the group has stayed
}

// habit says which offset the members commit after a record.
type habit uint8

const (
	unknown     habit = iota
	commitsLast       // that of the record: they have stayed at two last records, and never reached a log end
	commitsNext
)

// Wants reports whether [Watch.Next] would keep anything. It needs no heads and no offsets.
func (w *Watch) Wants(f *Facts) bool {
	idle := f.Now.Sub(f.Active)
	if f.Members > 0 || idle <= restartsWithin {
		return true
	}
	// A group that advanced until its members left was stopped with a backlog.
	return w != nil && idle <= abandonedAfter && (f.Lost || f.Active.Sub(w.advanced) >= suspectAfter) && slices.ContainsFunc(w.rests, isStalled)
}

// Next returns the memory after a further measurement.
func (w *Watch) Next(f *Facts) *Watch {
	if !w.Wants(f) {
		return nil
	}
	if w == nil {
		w = new(Watch)
	}
	next := &Watch{last: *f, backlogs: make(map[progress.Partition]progress.Backlog), advanced: w.advanced, habit: w.habit, restedAt: w.restedAt}
	if f.Members == 0 {
		next.last.Linger = w.last.Linger
	}
	if f.Commits == w.last.Commits && f.Sum > w.last.Sum {
		next.advanced = f.Now
		if f.SumAtEnd > w.last.SumAtEnd && f.Members > 0 && w.last.Members > 0 { // without members it may be a reset
			next.habit = commitsNext
		}
	}
	before := make(map[Place]rest, len(w.rests))
	for _, r := range w.rests {
		before[r.Place] = r
		if f.Unmeasured(r.Place) { // an outage of Kafka neither proves nor ends a stall
			next.rests = append(next.rests, r)
		}
	}
	advances := make(map[string]*advance) // by member
	for _, h := range f.Heads {
		if h.Reader.Member == "" {
			continue
		}
		partition := h.partition()
		next.backlogs[partition] = w.backlogs[partition].Noted(time.Duration(f.Now.UnixNano()), h.End, suspectAfter/3)
		if _, rested := before[h.Place]; !rested && next.backlogs[partition].Has(h.Offset) {
			advances[h.Reader.Member] = advances[h.Reader.Member].to(h)
		}
	}
	for _, h := range f.Heads {
		next.rests = append(next.rests, next.follow(before[h.Place], h, &w.last, advances[h.Reader.Member]))
	}
	next.last.Heads, next.last.Readers, next.last.Unmeasured = nil, nil, nil
	return next
}

// follow adds the last measurement to a rest, which is zero for a new head. advanced is that of the head's member.
func (w *Watch) follow(r rest, h Head, before *Facts, advanced *advance) rest {
	f := &w.last
	// Behind a last record, only the new one is certainly owed.
	if r.since.IsZero() || r.Evidence == Last && h.Evidence != Last && h.Evidence != Unsubscribed && w.habit != commitsNext {
		r = rest{since: f.Now, met: r.met, stalled: r.stalled}
	}
	if h.Evidence == Unsubscribed && r.stalled && f.Lost { // its only reader has timed out
		return r
	}
	if h.Evidence == Unsubscribed || r.Evidence == Unsubscribed && f.Members == 0 {
		h.Evidence = Unsubscribed
		return rest{Head: h, since: r.since}
	}
	r.passTo(h.Reader.Member, f.Readers)
	// A record that its member has passed over is fetched already, so older records of other partitions do not explain its wait.
	balks := (h.Reader.Balks || r.crashes) && !advanced.isBefore(h) || h.Offset < h.Reader.Overtaken && !advanced.isBelow(h)
	look := progress.Look{Owed: true, Busy: advanced != nil, Balks: balks}
	if look.Resets() && !r.stalled {
		r.since = f.Now
	}
	r.Head = h
	if w.habit == unknown && h.Evidence == Last && f.Members > 0 && f.Now.Sub(r.since) >= suspectAfter {
		w.restedAt = cmp.Or(w.restedAt, &h.Place)
		if *w.restedAt != h.Place {
			w.habit = commitsLast
		}
	}
	switch {
	case r.due.IsZero() && (h.Evidence == Waiting || h.Evidence == Last):
		r.due = f.Now
	case r.due.IsZero():
		return r
	case f.Members > 0 && before.Members > 0:
		r.clock.Tick(f.Now.Sub(before.Now), look)
	case f.Joins != before.Joins:
		r.starts++
	}
	r.met = r.met || f.Members > 0
	failed := f.Members == 0 && (r.starts >= crashLoop || r.met && f.Lost && f.Linger == 0) || r.starts > crashLoop
	r.overdue = r.clock.Waited >= max(Patience, f.Linger+sessionMargin)+f.Turn || failed && f.Now.Sub(r.due) >= Patience
	r.stalled = r.stalled || r.overdue && !w.doubts(r)
	return r
}

// passTo follows a head from member to member. A record that crashes its readers goes to one after another, and each of them advances in
// its other lanes until it gets there. A single reader that goes is an ordinary stop, unless it had stood still, as for a whole session.
func (r *rest) passTo(member string, readers progress.Readers) {
	if member == "" || member == r.reader {
		return
	}
	if r.reader != "" && !readers.Has(r.reader) {
		r.crashes = r.outlived || r.clock.Waited >= suspectAfter
		r.outlived = true
	}
	r.reader = member
}

// doubts reports whether the members may have processed a head, and committed its offset.
func (w *Watch) doubts(r rest) bool { return r.Evidence == Last && w.habit != commitsNext }

func isStalled(r rest) bool { return r.stalled }

// Stalls returns the stalls that are proven, the longest first. Partitions without a commit come last.
func (w *Watch) Stalls() []Stall { return w.list(isStalled) }

// Suspects is like Stalls for an operator who has doubts about the group already. It adds each record that was the first one long before
// the group's last sign of life.
func (w *Watch) Suspects() []Stall {
	return w.list(func(r rest) bool {
		tried := w.last.Active
		if w.last.Members > 0 {
			tried = w.last.Now
		}
		healthy := w.last.Members > 0 && (r.Evidence == Last && w.habit == commitsLast || r.Evidence == Unsubscribed && !w.last.Lost)
		return r.stalled || !healthy && tried.Sub(r.since) >= suspectAfter+w.last.Turn
	})
}

// Queued returns the whole partitions that have long stood still, and are no [Watch.Suspects] only because their members work off other
// backlogs. Their fetches are not followed, so nothing tells one that waits in a client's queue from one that is paused or retried.
func (w *Watch) Queued() []Stall {
	if w == nil || w.last.Members == 0 {
		return nil
	}
	queued := Watch{last: w.last, habit: w.habit}
	for _, r := range w.rests {
		if r.Slots == keyrange.Whole() && !r.stalled && !r.due.IsZero() && w.last.Now.Sub(r.since) < suspectAfter {
			r.since = r.due
			queued.rests = append(queued.rests, r)
		}
	}
	return queued.list(func(r rest) bool { return w.last.Now.Sub(r.since) >= Patience+w.last.Turn })
}

// Doubts returns the last records at which the members have long stayed, while nothing shows whether they hang there or commit that offset.
func (w *Watch) Doubts() []Stall {
	return w.list(func(r rest) bool { return r.overdue && w.habit == unknown && w.doubts(r) })
}

// Blind reports whether the members have long stayed before offsets that could not be read, and why one of them was not.
func (w *Watch) Blind() (cause string, blind bool) {
	if w == nil || w.last.Members == 0 {
		return "", false
	}
	for _, r := range w.rests {
		if r.Evidence == Unread && r.due.IsZero() && w.last.Now.Sub(r.since) >= Patience {
			return r.Unread, true
		}
	}
	return "", false
}

// WaitsSince reports whether a record has been the first one at least since a time.
func (w *Watch) WaitsSince(t time.Time) bool {
	return w != nil && slices.ContainsFunc(w.rests, func(r rest) bool { return r.Evidence != Unsubscribed && !r.since.After(t) })
}

func (w *Watch) list(wanted func(rest) bool) (stalls []Stall) {
	if w == nil {
		return nil
	}
	for _, r := range w.rests {
		if wanted(r) {
			stalls = append(stalls, Stall{
				Topic: r.Topic, Partition: r.Partition, Offset: r.Offset, Slots: r.Slots, For: w.last.Now.Sub(r.since),
				Last: w.doubts(r), Uncommitted: r.At < 0, Unread: r.Unread,
			})
		}
	}
	slices.SortFunc(stalls, func(a, b Stall) int {
		switch {
		case a.Uncommitted && !b.Uncommitted:
			return 1
		case b.Uncommitted && !a.Uncommitted:
			return -1
		}
		return cmp.Or(cmp.Compare(b.For, a.For), cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Offset, b.Offset))
	})
	return slices.CompactFunc(stalls, func(a, b Stall) bool { // lanes whose records were not read share their offset
		a.Slots = b.Slots
		return a == b
	})
}
