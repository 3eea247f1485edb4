// Package retry delivers the parked keys of a group again on a schedule, and finds out whether a record has failed by itself. It is pure.
//
// For example, offset 4711 is parked, and its retry is due.
//
//  1. Vouching, only if a failure could lead to a skip: wait until a member commits a record of another key. That member is the witness.
//  2. Offering: a member, the witness if there is one, gets the key's lane under a hold that serves nothing. Wait for its fetch.
//  3. Trying: the hold releases offset 4711 alone. If that is committed, the park ends. It has failed if the member goes, or commits nothing
//     in time. Records before it, and all those of a key that was parked without a named record, are released in growing steps.
//  4. Revoking: wait until the member has given the lane back.
//  5. Clearing, only if the record has failed alone at the witness: wait until the records that were then pending in that member's other
//     lanes are committed, since one of those may have been the cause. A member that had records ahead of this one, and goes
//     on without a restart, may never have reached it: that proves nothing, unless it was seen to retry the record or to pass it.
//  6. The end of a brief outage, or of a slow record of another key, looks just the same. So the record is only a suspect, and gets one more
//     attempt at once, with a fresh witness. If that ends likewise, the record is blamed.
//
// Invariants:
//
//   - A group has one attempt at a time, and none begins during a probe.
//   - An attempt moves no offset. Only the skip of a blamed record does, which is not this package's.
//   - An attempt that is interrupted, as by a rebalance, a pause or an election, counts for nothing.
//   - A key whose lane is not fetched keeps no other key from its attempts; see balks.go.
//   - The schedule is in [lane.Attempts], which is replicated. A [Retrier] has only evidence, whose loss costs further attempts.
package retry

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/probe"
)

const (
	// A step that passes is followed by one that is growth times as large, up to maxStep records.
	growth, maxStep = 4, 256
	// leastPatience is the least time for a phase that depends on no record.
	leastPatience = time.Minute
	// noticeTime is how long the leader may take to learn of a fetch.
	noticeTime = 5 * time.Second
	// retriesLinger is how long [probe.Position.Retries] may stay set after a client has gone back.
	retriesLinger = 30*time.Second + noticeTime
	// maxClearing covers the pauses of a supervisor between restarts.
	maxClearing = 10 * time.Minute
)

// Key is a parked slot.
type Key struct {
	probe.Log
	Slot   uint32
	Offset int64 // of the named record; -1: none
	lane.Attempts
	Committed int64
	Delivered int64 // the hold of the last delivery
	Revoking  bool  // a member has it

	Due   bool // its time has come
	Ready bool // a member can take it
	// Decides says that a failure of its next attempt could lead to a skip. With Extra, that attempt is beyond the schedule.
	Decides, Extra bool
}

func (k *Key) is(o *Key) bool { return k.Log == o.Log && k.Slot == o.Slot }

// Facts are the leader's observations of a group at one moment.
type Facts struct {
	Now    time.Duration
	Wall   int64         // Unix milliseconds
	After  time.Duration // how long a record may stay uncommitted; 0: the [probe.Member.Timeout] of its member
	Gap    int64         // from a committed offset to the one at which the consumers resume
	Paused bool
	Keys   []Key // the longest due first

	// These may be empty unless a key is due, or the retrier is [Retrier.Busy] or [Retrier.Suspects] one.
	Positions []probe.Position // as in [probe.Facts]
	Lanes     []probe.Position // the parked slots
	Members   []probe.Member
	Probing   bool // a probe runs, or is about to
	Merging   bool // a merge is about to revoke lanes
}

func (f *Facts) member(id string) *probe.Member {
	if i := slices.IndexFunc(f.Members, func(m probe.Member) bool { return m.ID == id }); i >= 0 {
		return &f.Members[i]
	}
	return nil
}

// positionOf returns the position that has a slot. Its offset is -1 if there is none.
func positionOf(positions []probe.Position, log probe.Log, slot uint32) probe.Position {
	if i := slices.IndexFunc(positions, func(at probe.Position) bool { return at.Log == log && at.Range.Has(slot) }); i >= 0 {
		return positions[i]
	}
	return probe.Position{Committed: -1}
}

// Change is to be stored before the next step.
type Change struct {
	Key           // with its new attempts
	Below  int64  // the hold
	Passed bool   // the park ends
	Text   string // for the log; "": none
}

type phase uint8

const (
	idle phase = iota
	vouching
	offering
	trying
	revoking
	clearing
)

// Retrier makes the attempts of one group. The zero value has none.
type Retrier struct {
	attempt
	restUntil time.Duration // no attempt begins before it
	turn      int           // among the keys with an extra attempt
	suspect   *Key          // as it was after the attempt that is to be confirmed; nil: none
	balks     []balk
}

type attempt struct {
	phase phase
	since time.Duration // the start of the phase, or of the wait within it
	key   Key           // as it should be stored

	witness string // the member that has just committed another key; "": none
	taker   string // the member that should get the lane if there is no witness; "": any
	holder  string
	watches []watch

	question probe.Question // for the key's next records; Most is 0 until the holder has fetched
	answer   *probe.Answer  // nil: it is outstanding
	goal     int64          // the park ends once no record waits below it; 0: not known yet
	size     int            // of the next step

	step      []lane.Record // released and not committed
	alone     bool          // the step had one record
	served    bool
	connected bool             // the holder had a connection at the last look
	others    []probe.Position // the holder's, at the last look
	failedAt  time.Duration

	behind  bool // the holder had records of other lanes ahead of the step
	reached bool // it was seen to retry the step, or to pass it
	// A client that gets a lane again goes back in it, too. So that shows no retry of the step before this time.
	retriesFrom time.Duration
}

// Busy reports whether an attempt is under way.
func (r *Retrier) Busy() bool { return r.phase != idle }

// Delivers reports whether a member has the lane of a key, or is about to get it.
func (r *Retrier) Delivers() bool { return r.phase == offering || r.phase == trying }

// Disturbs reports whether a member may be stuck on a retried record, so that a stall of its other lanes needs no probe.
func (r *Retrier) Disturbs() bool { return r.phase == trying || r.phase == revoking }

// Witness returns the member that should get the lane; "": any.
func (r *Retrier) Witness() string { return cmp.Or(r.witness, r.taker) }

// Suspects reports whether a failure is to be confirmed.
func (r *Retrier) Suspects() bool { return r.suspect != nil }

// suspected reports whether a key's record is the suspect, and has failed so many times since it became that.
func (r *Retrier) suspected(k *Key, failures int32) bool {
	s := r.suspect
	return s != nil && k.is(s) && k.Extra && k.Record == s.Record && k.Failures == s.Failures+failures
}

func (r *Retrier) enter(p phase, f *Facts) { r.phase, r.since = p, f.Now }

func patience(f *Facts) time.Duration { return max(leastPatience, f.After) }

// Step takes the transitions that the facts call for, and returns a change or nil. It is due after each change of the members or their
// assignments, and once a second, but not while a change is being stored.
func (r *Retrier) Step(f *Facts) *Change {
	i := slices.IndexFunc(f.Keys, func(k Key) bool { return k.is(&r.key) })
	if i < 0 || f.Keys[i].Attempts != r.key.Attempts { // an operator has stepped in, or the last change was not stored
		r.attempt = attempt{}
	} else {
		r.key = f.Keys[i]
	}
	switch {
	case !f.Paused:
	case r.Delivers():
		return r.interrupt(f, "the group is paused")
	default:
		r.attempt = attempt{}
	}
	switch r.phase {
	case idle:
		return r.begin(f)
	case vouching:
		return r.vouch(f)
	case offering, trying:
		return r.try(f)
	case revoking:
		r.awaitRevoked(f)
	case clearing:
		return r.clear(f)
	}
	return nil
}

// change returns the change that takes the key to a stage in which it gets no records.
func (r *Retrier) change(stage lane.Stage, text string) *Change {
	r.key.Stage = stage
	return &Change{Key: r.key, Below: r.key.Committed, Text: text}
}

// next returns the key whose attempt comes next, or nil. Extra attempts may wait for a witness for ever, so they take turns, and come last.
// Only the suspect comes first, whether it is due or not.
func (r *Retrier) next(f *Facts) *Key {
	free := func(k *Key) bool { return k.Ready && !k.Revoking && f.Now >= r.balkOf(k).until }
	if i := slices.IndexFunc(f.Keys, func(k Key) bool { return r.suspected(&k, 0) && free(&k) }); i >= 0 {
		return &f.Keys[i]
	}
	var extra []*Key
	for i := range f.Keys {
		switch k := &f.Keys[i]; {
		case !k.Due || !free(k):
		case k.Extra:
			extra = append(extra, k)
		default:
			return k
		}
	}
	if len(extra) == 0 {
		return nil
	}
	return extra[r.turn%len(extra)]
}

func (r *Retrier) begin(f *Facts) *Change {
	if i := slices.IndexFunc(f.Keys, func(k Key) bool { return k.Stage.Delivers() }); i >= 0 { // its evidence is lost
		r.key = f.Keys[i]
		return r.change(lane.Resting, "")
	}
	if !slices.ContainsFunc(f.Keys, func(k Key) bool { return r.suspected(&k, 0) }) {
		r.suspect = nil
	}
	r.balks = slices.DeleteFunc(r.balks, func(b balk) bool { return !slices.ContainsFunc(f.Keys, func(k Key) bool { return k.is(&b.key) }) })
	k := r.next(f)
	if k == nil || f.Probing || f.Merging || f.Now < r.restUntil {
		return nil
	}
	r.key = *k
	if k.Offset >= 0 && k.Delivered > k.Offset && k.Committed+f.Gap > k.Offset { // some clients commit only when they lose the lane
		return r.pass()
	}
	parts := r.avoidBalkers(candidates(f, k.Log))
	if !k.Decides {
		return r.offer(f)
	}
	r.watches = watchesOf(parts, f.Gap)
	r.enter(vouching, f)
	return nil
}

func (r *Retrier) vouch(f *Facts) *Change {
	if k := r.next(f); k == nil || !k.is(&r.key) || f.Probing || f.Merging {
		r.attempt = attempt{}
		return nil
	}
	for i := range r.watches {
		if w := &r.watches[i]; w.passed(f) && positionOf(f.Positions, w.Log, w.first.Slot).Owner == w.owner {
			r.witness = w.owner
			return r.offer(f)
		}
	}
	switch {
	case f.Now-r.since < patience(f):
	case !r.key.Extra: // it may still pass
		return r.offer(f)
	default:
		r.attempt, r.suspect = attempt{}, nil
		r.turn++
	}
	return nil
}

func (r *Retrier) offer(f *Facts) *Change {
	r.watches, r.size = nil, 1
	r.enter(offering, f)
	return r.change(lane.Offered, "")
}

func (r *Retrier) pass() *Change {
	c := &Change{Key: r.key, Passed: true, Text: "its retry has passed"}
	r.attempt = attempt{}
	return c
}

// interrupt ends an attempt that has shown nothing.
func (r *Retrier) interrupt(f *Facts, why string) *Change {
	c := r.change(lane.Resting, "the attempt does not count: "+why)
	r.attempt, r.restUntil = attempt{}, f.Now+noticeTime
	return c
}

func (r *Retrier) try(f *Facts) *Change {
	at := positionOf(f.Lanes, r.key.Log, r.key.Slot)
	if len(r.step) > 0 {
		return r.judge(f, &at)
	}
	switch {
	case f.Probing:
		return r.interrupt(f, "a probe has begun")
	case f.Now-r.since >= 2*patience(f):
		return r.balk(f, &at, "no consumer has fetched the key's lane, or its records could not be read")
	case r.phase == trying && at.Owner != r.holder:
		return r.interrupt(f, "its consumer has given the lane up")
	case at.Owner == "" || !at.Fetched || at.Disconnected:
	case r.question.Most == 0 || r.question.Aborted != at.ReadsAborted:
		r.question = probe.Question{Part: at.Part, From: r.key.Committed + f.Gap, Most: maxStep, Aborted: at.ReadsAborted}
		r.answer = nil
	case r.answer != nil:
		r.holder = at.Owner
		return r.release(f, &at)
	}
	return nil
}

// release begins the next step, or ends the park if none is left.
func (r *Retrier) release(f *Facts, at *probe.Position) *Change {
	k, a := &r.key, r.answer
	records := slices.DeleteFunc(a.Records, func(o lane.Record) bool { return o.Offset < k.Committed+f.Gap })
	r.answer = nil
	if len(records) > 0 && k.Offset >= records[0].Offset {
		r.goal = k.Offset + 1
	}
	r.goal = cmp.Or(r.goal, a.End)
	if len(records) == 0 && a.Next < r.goal { // the search goes on
		r.question.From = max(a.Next, k.Committed+f.Gap)
		return nil
	}
	if len(records) == 0 || records[0].Offset >= r.goal {
		return r.pass()
	}
	first, n := records[0].Offset, 1
	for first >= k.Singly && n < min(r.size, len(records)) && records[n].Offset < r.goal && records[n].Offset != k.Offset {
		n++
	}
	if first != k.Record {
		k.Failures = 0
	}
	k.Stage, k.From, k.Record = lane.Released, k.Committed, first
	r.step, r.alone, r.served = records[:n], n == 1, false
	r.question.Most, r.connected = 0, true
	r.behind = slices.ContainsFunc(f.Positions, func(o probe.Position) bool { return o.Owner == r.holder && o.Served > o.Committed+f.Gap })
	r.reached, r.retriesFrom = false, f.Now
	if at.Retries {
		r.retriesFrom += retriesLinger
	}
	r.enter(trying, f)
	c := &Change{Key: *k, Below: records[n-1].Offset + 1}
	if r.size == 1 {
		c.Text = "retry " + strconv.Itoa(int(k.Failures)+1) + " of offset " + strconv.FormatInt(first, 10)
	}
	return c
}

// judge follows a step until it has passed or failed. at is the key's lane.
func (r *Retrier) judge(f *Facts, at *probe.Position) *Change {
	before := len(r.step)
	r.step = slices.DeleteFunc(r.step, func(o lane.Record) bool { return o.Offset < r.key.Committed+f.Gap })
	holder, waited := f.member(r.holder), f.Now-r.since
	switch {
	case len(r.step) == 0 && r.key.Committed+f.Gap >= r.goal:
		return r.pass()
	case len(r.step) == 0:
		r.size, r.since = min(growth*r.size, maxStep), f.Now
		return r.try(f)
	case holder == nil && (r.served || waited < noticeTime && r.connected): // it may go before the leader learns of its fetch
		return r.fail(f, "its consumer has gone")
	case holder == nil || at.Owner != r.holder:
		return r.interrupt(f, "its consumer has given the lane up")
	}
	served, limit := at.Served > r.step[0].Offset, cmp.Or(f.After, holder.Timeout)
	// A client that prefetches has the record in its queue, behind those of its other lanes.
	r.reached = r.reached && len(r.step) == before || at.Retries && f.Now >= r.retriesFrom || r.step[0].Offset < at.Overtaken
	queued := r.followOthers(f) && !r.reached
	r.behind = r.behind || r.served && queued
	r.connected = !at.Disconnected
	switch {
	case len(r.step) < before || served && !r.served || r.served && queued:
		r.served, r.since = r.served || served, f.Now
	case !r.served && waited >= patience(f):
		return r.balk(f, at, "its consumer was not served the record")
	case r.served && waited >= limit && (r.reached || !r.key.Decides || f.Now >= r.retriesFrom):
		return r.fail(f, "nothing was committed for "+limit.String())
	}
	return nil
}

// followOthers notes the other parts of the holder, and reports whether it has committed records there since the last look.
func (r *Retrier) followOthers(f *Facts) (progress bool) {
	before := r.others
	r.others = slices.DeleteFunc(slices.Clone(f.Positions), func(at probe.Position) bool { return at.Owner != r.holder })
	return slices.ContainsFunc(before, func(was probe.Position) bool {
		now := positionOf(r.others, was.Log, was.Range.Lo)
		return now.Committed > was.Committed && was.Served > was.Committed // the daemon itself advances a quiet lane
	})
}

func (r *Retrier) fail(f *Facts, how string) *Change {
	k, text := &r.key, "the retry of offset "+strconv.FormatInt(r.step[0].Offset, 10)
	k.Since = f.Wall
	r.balkOf(k).times = 0
	if r.alone {
		k.Failures++
	} else {
		k.Singly = r.step[len(r.step)-1].Offset + 1
		text += " and later records"
	}
	if r.alone && r.holder == r.witness {
		r.watches = watchesOf(r.others, f.Gap)
	}
	r.step, r.failedAt = nil, f.Now
	r.enter(revoking, f)
	return r.change(lane.Resting, text+" has failed: "+how)
}

// awaitRevoked gives up on a member that keeps the lane for longer than the group lets it, so that other keys get their turn.
func (r *Retrier) awaitRevoked(f *Facts) {
	switch holder := f.member(r.holder); {
	case !r.key.Revoking && r.watches != nil:
		r.enter(clearing, f)
	case !r.key.Revoking, f.Now-r.since >= maxClearing && (holder == nil || f.Now-r.since >= holder.Timeout):
		r.attempt = attempt{}
	}
}

func (r *Retrier) clear(f *Facts) *Change {
	r.watches = slices.DeleteFunc(r.watches, func(w watch) bool { return w.quiet || w.passed(f) })
	if slices.ContainsFunc(r.watches, func(w watch) bool { return positionOf(f.Positions, w.Log, w.Range.Lo).Owner == "" }) {
		r.since = f.Now // the consumer is being restarted
	}
	var c *Change
	switch {
	case len(r.watches) == 0 && r.behind && !r.reached && f.member(r.holder) != nil:
	case len(r.watches) == 0 && r.key.Extra && !r.suspected(&r.key, 1):
		r.suspect = new(r.key)
	case len(r.watches) == 0 && r.key.Extra:
		r.key.Since = f.Wall
		c = r.change(lane.Blamed, "offset "+strconv.FormatInt(r.key.Record, 10)+" has failed alone twice, and other keys made progress before and after each time")
	case len(r.watches) > 0 && !f.Probing && f.Now-r.since < 2*patience(f) && f.Now-r.failedAt < maxClearing:
		return nil
	}
	r.attempt = attempt{}
	return c
}
