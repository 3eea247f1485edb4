package scheduler

import (
	"slices"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/coordinatord/coordinatord/keyrange"
)

// take is the coordinator: it takes a range of a commit if the lease is right, and judges it.
func (w *world) take(r keyrange.CommitRange) Answer {
	if gap, ok := w.missing(r.Range, r.Position.Offset); ok && r.Lease != 0 {
		// What another process has done counts too, so this is wrong whoever the holder is.
		w.t.Fatalf("%v is committed at %d although %d is not done", r.Range, r.Position.Offset, gap)
	}
	if !w.holds(r) {
		return AnswerLost
	}
	if r.Release {
		for _, t := range w.running {
			require.False(w.t, !t.Lost() && r.Range.Has(t.Slot), "a range is given back while a record of it runs")
		}
	}
	w.cut(r.Range) // before any cell changes hands
	for i := range w.cells {
		c := &w.cells[i]
		if !r.Range.Covers(c.r) {
			continue
		}
		if c.committed < r.Position.Offset || r.Reset {
			c.committed = r.Position.Offset
		}
		if r.Release {
			c.owner, c.lease, c.drain = -1, 0, false
		}
	}
	return AnswerTaken
}

func (w *world) holds(r keyrange.CommitRange) bool {
	return !slices.ContainsFunc(w.cells, func(c cell) bool {
		return !c.r.Overlap(r.Range).Empty() && (c.owner != 0 && c.owner != 1 || c.lease != r.Lease)
	})
}

func (w *world) cut(r keyrange.Range) {
	var out []cell
	for _, c := range w.cells {
		both := c.r.Overlap(r)
		if both.Empty() || both == c.r {
			out = append(out, c)
			continue
		}
		for _, piece := range append(subtract([]keyrange.Range{c.r}, both), both) {
			n := c
			n.r = piece
			out = append(out, n)
		}
	}
	slices.SortFunc(out, func(a, b cell) int { return int(int64(a.r.Lo) - int64(b.r.Lo)) })
	w.cells = out
}

// move lets the coordinator decide something about some neighbouring cells, under one lease.
func (w *world) move() {
	w.clock++
	first := rapid.IntRange(0, len(w.cells)-1).Draw(w.t, "cell")
	to := rapid.IntRange(0, 2).Draw(w.t, "to")
	what := rapid.SampledFrom([]string{"drain", "drain", "align", "return", "relet", "steal"}).Draw(w.t, "what")
	for i := first; i < min(len(w.cells), first+rapid.IntRange(1, 8).Draw(w.t, "cells")); i++ {
		w.moveOne(&w.cells[i], to, what)
	}
}

func (w *world) moveOne(c *cell, to int, what string) {
	switch c.owner {
	case -1:
		c.owner, c.lease, c.drain = to, w.clock, false
	case 2: // The other process goes, cleanly or not.
		w.finishOther(c)
		c.owner, c.lease = -1, 0
	default:
		switch what {
		case "drain":
			c.drain, c.until = true, -1
		case "align":
			c.drain, c.until = true, w.end
		case "return", "relet":
			c.drain, c.lease = false, w.clock
		case "steal":
			w.forced = true
			c.owner, c.lease, c.drain = map[bool]int{true: 2, false: -1}[to == 2], 0, false
		}
	}
	if !c.drain {
		c.until = -1
	}
}

func (w *world) finishOther(c *cell) {
	for _, rec := range w.log {
		if slot := keyrange.Slot(rec.Key, rec.Offset); c.r.Has(slot) && rec.Offset >= c.committed && !rec.Attrs.IsControl() {
			w.doneBy[rec]++
			w.emit(rec)
			w.forced = true
		}
	}
	c.committed = w.end
}

// truncate takes the last records from the log. Others will come in their place.
func (w *world) truncate(at int) {
	w.answer()
	w.log = w.log[:at:at]
	w.end = lastOf(w.log)
	for i := range w.cells {
		// What others hold, or nobody does, is the coordinator's business.
		if c := &w.cells[i]; c.owner != 0 && c.owner != 1 {
			c.committed = min(c.committed, w.end)
		}
	}
	if p := w.b.Find(w.part); p != nil {
		w.b.Truncated(p, keyrange.Position{Offset: w.end})
		w.commit("taken")
	}
}

// bounce takes a cell away by force and gives it back.
func (w *world) bounce(c *cell) {
	w.answer()
	w.forced = true
	owner := c.owner
	*c = cell{r: c.r, owner: -1, until: -1, committed: c.committed}
	w.apply()
	w.clock++
	c.owner, c.lease = owner, w.clock
	w.apply()
	for range 3 {
		w.fetch(false, 10, false)
		w.fetch(true, 10, false)
		w.start(w.ws[owner])
	}
}
