package balance

import (
	"slices"
	"time"
)

// A member that is a few commits behind may be buffering rather than slow. Say that a sink commits a file of 100 records once it has
// filled the next one. Half of its lane then waits twice as long, looks later still, and would be halved again. So a split for such a
// member is checked: for four times its delay nothing else is divided, and in the second half of that time all records must wait less.
// Otherwise the split is undone, and from then on only a backlog of many commits causes another.
//
// The lanes of a past backlog make such a sink wait in the same way. They are undone once the same lane has filled some buffers in a row.

const (
	// fewCommits is the depth of a backlog up to which buffers may explain it.
	fewCommits = 4
	// minCheckTime lets each member commit some times.
	minCheckTime = 30 * time.Second
	// fewBuffers is that number.
	fewBuffers = 2
)

// verdict is the result of the last check.
type verdict uint8

const (
	helpful  verdict = iota // also before the first
	checking                // the split is in force
	futile                  // it has been undone
)

// check follows the last split for a member that was only a few commits behind.
type check struct {
	verdict       verdict
	before, after time.Duration // the longest delays
	split         []*Log        // the first of each column that it has cut
}

// mayBuffer reports whether buffers can explain the delays. All members run one application, so one that commits on time refutes that.
func (b *Balancer) mayBuffer() bool {
	for _, m := range b.members { // the order is not seen
		if m.depth() > fewCommits || m.easy.span > 0 && m.delay <= OnTime {
			return false
		}
	}
	return true
}

// beginCheck takes a decision for a late holder.
func (b *Balancer) beginCheck(d *division, late *holder, out *Decision) {
	c := check{verdict: checking, before: late.delay}
	for i, pieces := range out.Pieces {
		if len(pieces) > len(d.Columns[i].Pieces) {
			c.split = append(c.split, d.Columns[i].Logs[0])
		}
	}
	if c.split != nil && !d.NoSearch && b.mayBuffer() {
		b.check = c
	}
}

// continueCheck returns a decision if the split is to be undone, or else nil.
func (b *Balancer) continueCheck(in *Input) *Decision {
	c := &b.check
	if c.verdict != checking {
		return b.undoSurplus(in)
	}
	passed, needed := in.Now-b.settledAt, max(minCheckTime, 4*c.before)
	for _, m := range b.members { // the order is not seen
		if passed >= needed/2 {
			c.after = max(c.after, m.delay)
		}
	}
	if !b.mayBuffer() || passed >= needed && c.after < c.before {
		c.verdict = helpful
	}
	if c.verdict == helpful || passed < needed {
		return nil
	}
	c.verdict = futile
	b.returnToSlots()
	for _, column := range in.Columns {
		if slices.Contains(c.split, column.Logs[0]) {
			column.cool(in.Now)
		}
	}
	return &Decision{Cause: Futile, Undo: c.split}
}

// buffers reports whether a piece of the member has filled some buffers in a row.
func (m *member) buffers() bool {
	return slices.ContainsFunc(m.cursors, func(c cursor) bool { return c.buffered >= fewBuffers })
}

// undoSurplus returns a decision if members buffer more lanes than they need to have one each, or else nil.
func (b *Balancer) undoSurplus(in *Input) *Decision {
	if b.state == ByWork || in.NoSearch {
		return nil
	}
	buffers := false
	for _, m := range b.members { // the order is not seen
		if m.depth() > 1 {
			return nil
		}
		buffers = buffers || m.buffers()
	}
	out, pieces := &Decision{Cause: Futile}, 0
	for _, c := range in.Columns {
		pieces += len(c.Pieces)
		if buffers && len(c.Pieces) > 1 {
			out.Undo = append(out.Undo, c.Logs[0])
		}
	}
	if out.Undo == nil || 4*pieces <= 5*max(len(in.Members), len(in.Columns)) {
		return nil
	}
	b.returnToSlots()
	b.members = nil // another attempt needs new evidence
	return out
}
