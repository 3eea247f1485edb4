package balance

import (
	"cmp"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

// State says by which measure the pieces are divided.
type State uint8

const (
	// BySlots leaves the division to the caller, who counts slots. It ends with the first division by work.
	BySlots State = iota
	// Moving waits for the members to have their new pieces, which their rebalance timeout bounds. ByWork follows.
	Moving
	// ByWork keeps the last division until another pays, or all partitions have cooled.
	ByWork
	// Cooled keeps it too, since a return to BySlots is worth no rebalance. That comes with the next change of members or pieces.
	Cooled
)

const (
	// minCost is the least time that a rebalance is taken to cost its members, and maxCost the most.
	minCost = 2500 * time.Millisecond
	maxCost = 30 * time.Second
	// payoff is the multiple of its cost that a division must gain.
	payoff = 2
	// urgent is the part of a member's time that a division must leave at most while all are busy. Any other can wait without loss.
	urgent = 0.7
	// minHorizon is for how long arrivals count as work.
	minHorizon = 2 * time.Minute
	// trialPause is the time between two trials for each member, since a trial's cost grows with them.
	trialPause = 20 * time.Millisecond
)

// Balancer is the state of one set of members with the same topics. The zero value is ready.
type Balancer struct {
	state     State
	members   map[keyrange.Worker]*member // exactly those of the last input; nil before the first
	typical   float64                     // the rate of an ordinary member at the last trial; 0: there was none
	movedAt   time.Duration               // of the last division
	cause     Cause                       // likewise
	settledAt time.Duration               // when the members had it
	moveTime  time.Duration               // between the two
	steppedAt time.Duration               // of the last measurement
	trialAt   time.Duration               // the earliest time for the next trial
	recent    []time.Duration             // of the divisions for a backlog within the horizon, since the members last changed
	check     check
	use       Use
}

// Cause is the reason for a division.
type Cause uint8

// The causes.
const (
	Backlog  Cause = iota // a member is behind
	SlowKey               // a member has a slow key among others
	Isolated              // a member keeps only a slow key
	Idle                  // a member is left without records by a search
	Changed               // members or pieces have changed
	Futile                // the last split has not shortened the delay
)

// Decision is a new division.
type Decision struct {
	Pieces [][]lane.Piece // by column
	Speeds []float64      // by member: its measured rate as a multiple of the typical one; 0: not measured
	Cause  Cause
	Worker keyrange.Worker // the member that Cause speaks of, if any
	Gain   time.Duration   // the work that this member is spared
	Undo   []*Log          // for Futile, in place of all else: the columns to merge, each by its first log
}

// State returns the present state.
func (b *Balancer) State() State { return b.state }

// Searching reports whether members are set apart for slow keys.
func (b *Balancer) Searching() bool {
	for _, m := range b.members { // the order is not seen
		if m.role.apart() {
			return true
		}
	}
	return false
}

// Step measures the members, which hold the pieces of the input, and returns a division if one pays. The caller carries it out. It calls
// Step about once a second while anything changes, and not during a rebalance.
func (b *Balancer) Step(in *Input) *Decision {
	if b.state == Moving {
		b.state = ByWork
		b.settledAt, b.moveTime = in.Now, in.Now-b.movedAt
	}
	first := b.members == nil
	b.admit(in)
	readings, due := readingsOf(in), false
	for _, of := range in.Members {
		m := b.members[of.Worker]
		m.observe(in.Now, in.Now-b.steppedAt, of, readings[of.Worker])
		m.starting = m.starting && !first // it has been at work before
		m.review(in.Now, b.settledAt)
		due = due || m.busy.rate() > 0 || m.starved(in.Now)
	}
	b.steppedAt = in.Now
	if in.AtRate {
		b.cool(in)
		b.use = Use{}
		return nil
	}
	if undo := b.continueCheck(in); undo != nil {
		return undo
	}
	b.cool(in)
	if !due {
		b.noteUse(in, Use{})
	}
	if !due || in.Now < b.trialAt {
		return nil
	}
	b.trialAt = in.Now + time.Duration(len(in.Members))*trialPause
	d := b.newDivision(in)
	b.noteUse(in, d.use())
	return b.decide(d)
}

func (m *member) starved(now time.Duration) bool {
	return m.role == cleared && now-max(m.workedAt, m.since) >= idleLimit
}

// admit makes the measured members those of the input.
func (b *Balancer) admit(in *Input) {
	if len(b.members) == len(in.Members) && !slices.ContainsFunc(in.Members, func(m Member) bool { return b.members[m.Worker] == nil }) {
		return
	}
	members := make(map[keyrange.Worker]*member, len(in.Members))
	for _, m := range in.Members {
		members[m.Worker] = cmp.Or(b.members[m.Worker], new(member))
	}
	b.members = members
	b.recent = nil
}

// Redivide is for a change of members or pieces, which causes a rebalance anyway. It returns nil if the caller is to divide by slots.
func (b *Balancer) Redivide(in *Input) *Decision {
	if (b.state == Cooled || b.state == BySlots) && !in.lopsided() {
		b.returnToSlots()
		return nil
	}
	b.admit(in)
	d := b.newDivision(in)
	d.rearrange()
	return b.adopt(d, Changed, 0)
}

// lopsided reports whether a column that may be split has a backlog far above the mean. That needs no rates, which members that keep coming
// leave no time to measure.
func (in *Input) lopsided() bool {
	var total, most int64
	for _, c := range in.Columns {
		var lag int64
		for _, l := range c.Logs {
			lag += l.Lag()
		}
		total += lag
		if c.Splittable && c.behind() {
			most = max(most, lag)
		}
	}
	return most >= silentLag && 2*most*int64(len(in.Columns)) > 3*total
}

func (b *Balancer) returnToSlots() {
	b.state = BySlots
	for _, m := range b.members { // the order is not seen
		m.search = search{}
	}
}

func (b *Balancer) newDivision(in *Input) *division {
	d := &division{Input: in, horizon: max(minHorizon, 30*b.cost()), owners: make([]map[*holder]int, len(in.Columns))}
	byWorker := make(map[keyrange.Worker]*holder, len(in.Members))
	for _, m := range in.Members {
		byWorker[m.Worker] = &holder{Member: m, member: b.members[m.Worker]}
		d.holders = append(d.holders, byWorker[m.Worker])
	}
	for i := range in.Columns {
		c := &in.Columns[i]
		d.owners[i] = make(map[*holder]int)
		for _, p := range c.Pieces {
			pending, arriving := c.records(&p, in.Now, d.horizon)
			it, h := &item{Piece: p, column: i, load: pending + arriving}, byWorker[p.Owner]
			if h == nil || !d.accepts(h, it) {
				d.free = append(d.free, it)
				continue
			}
			d.give(h, it)
			h.pending += pending
			h.arriving += arriving
		}
	}
	b.assumeRates(d)
	var arriving, capacity float64
	for _, h := range d.holders {
		h.discount(in.Now)
		h.before = h.time()
		arriving += h.arriving
		capacity += h.speed * d.horizon.Seconds()
	}
	d.tolerance = tolerance
	if nearCapacity*capacity < arriving && arriving < capacity {
		d.tolerance = fineTolerance
	}
	return d
}

// discount takes off the records that a busy holder has processed since its last commit.
func (h *holder) discount(now time.Duration) {
	done := min(h.pending/2, h.busy.rate()*min(now-h.at, h.gap).Seconds())
	if done <= 0 {
		return
	}
	for _, it := range h.items {
		it.load *= 1 - done/h.load
	}
	h.pending -= done
	h.load -= done
}

// assumeRates sets the speeds. Only a member with a backlog shows its rate, so those that have one may be the slow ones.
func (b *Balancer) assumeRates(d *division) {
	var rates []float64
	shown := 0.0 // the most that a member of unknown rate does without a backlog
	for _, h := range d.holders {
		switch {
		case h.role.apart():
		case h.rated():
			rates = append(rates, h.rate)
		default:
			shown = max(shown, h.easy.rate())
		}
	}
	typical := median(rates)
	if 2*len(rates) <= len(d.holders) && collapse*shown > typical { // the others' capacity is unknown, and likely far above their load
		shown *= 3
	}
	typical = max(typical, shown)
	b.typical = cmp.Or(typical, b.typical)
	for _, h := range d.holders {
		h.speed = h.assumedRate(d.Now, cmp.Or(b.typical, 1))
	}
}

func (b *Balancer) adopt(d *division, cause Cause, w keyrange.Worker) *Decision {
	out := &Decision{Pieces: d.pieces(), Cause: cause, Worker: w, Speeds: make([]float64, len(d.holders))}
	for i, h := range d.holders {
		if h.rated() {
			out.Speeds[i] = h.speed / cmp.Or(b.typical, h.speed)
		}
		if h.Worker == w {
			out.Gain = time.Duration((h.before - h.time()) * float64(time.Second))
		}
		if h.role == sharing || h.role == cleared && cause != SlowKey && cause != Isolated {
			h.search = search{}
		}
		for _, it := range h.items {
			if it.Owner != h.Worker && it.load > 0 && (cause != Changed || it.Delay > LateAfter || d.Columns[it.column].behind()) {
				d.Columns[it.column].heat(d.Now)
			}
		}
	}
	b.state, b.movedAt = Moving, d.Now
	b.cause = cause
	if cause == Backlog || cause == SlowKey {
		b.beginCheck(d, d.holders[slices.IndexFunc(d.holders, func(h *holder) bool { return h.Worker == w })], out)
	}
	return out
}
