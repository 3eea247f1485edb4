package balance

import (
	"cmp"
	"math"
	"slices"

	"github.com/coordinatord/coordinatord/keyrange"
)

// Limit is the reason why more members would not end a backlog sooner.
type Limit uint8

// The limits.
const (
	NoBacklog Limit = iota
	HeavyKey        // one key has that share of the records
	Slow            // the whole backlog is behind slow keys
	Owners          // Input.MaxOwners
	Unsplit         // the piece may not be halved
)

// Use says how many members the present work can keep busy until it ends.
type Use struct {
	Limit   Limit
	Members int // at least 1, unless Limit is NoBacklog
	Percent int // of all work, in that key, partition or piece
	// Log and Range name the piece that takes longest however many members there are.
	Log   *Log
	Range keyrange.Range
	Parts *Parts // nil: not known
}

// Parts is a backlog in parts that only so many members can share: each heavy key, each piece that may not be halved, and the rest of each
// column.
type Parts struct {
	Others int // members that read other topics
	parts  []part
	total  float64
	most   int // bounds the result of Limit; 0: nothing does
}

type part struct{ records, members float64 }

// Limit returns how many members the parts can keep busy, if the whole backlog is enough for so many. So a giant key gets one member, and
// does not keep the other keys from getting theirs.
func (p *Parts) Limit(members float64) int {
	sum := 0.0
	for _, part := range p.parts {
		sum += min(part.members, members*part.records/p.total)
	}
	return min(p.Others+int(math.Ceil(sum-0.05)), cmp.Or(p.most, math.MaxInt))
}

// AtMost returns the parts of a group that can use no more than so many members, whatever its backlog.
func (p Parts) AtMost(members int) *Parts {
	p.most = members
	return &p
}

// parts returns the parts of the pending records; nil if there are none.
func (d *division) parts() *Parts {
	out := &Parts{parts: slices.Repeat([]part{{members: float64(d.MaxOwners)}}, len(d.Columns))}
	for _, h := range d.holders {
		for _, it := range h.items {
			c := &d.Columns[it.column]
			pending, _ := c.records(&it.Piece, d.Now, 0)
			out.total += pending
			if c.Limited || it.KeepCut || h.fragile() || h.role == isolated {
				out.parts = append(out.parts, part{pending, 1})
				continue
			}
			for _, slot := range c.heavyIn(it.Range) {
				key, _ := c.records(&Piece{Range: keyrange.Range{Lo: slot, Hi: slot}, Next: it.Next}, d.Now, 0)
				out.parts = append(out.parts, part{key, 1})
				pending -= key
			}
			out.parts[it.column].records += pending
		}
	}
	if out.total == 0 {
		return nil
	}
	return out
}

// heavyIn returns the slots of the heavy keys in a range.
func (c *Column) heavyIn(r keyrange.Range) (slots []uint32) {
	for _, l := range c.Logs {
		if l.Profile != nil {
			slots = append(slots, within(l.Profile.heavy, r)...)
		}
	}
	slices.Sort(slots)
	return slices.Compact(slots)
}

// Use returns the result of the last trial.
func (b *Balancer) Use() Use { return b.use }

// noteUse keeps the last result while a backlog lasts on which no member has shown its rate, as after each rebalance.
func (b *Balancer) noteUse(in *Input, u Use) {
	if u.Limit != NoBacklog || !slices.ContainsFunc(in.Columns, func(c Column) bool { return c.behind() }) {
		b.use = u
	}
}

// use divides all work by its largest part that only one member can do.
func (d *division) use() (u Use) {
	var total, largest float64
	var slow Use
	consider := func(load float64, limit Limit, at place) {
		if load > largest {
			largest, u = load, Use{Limit: limit, Log: at.log, Range: at.r}
		}
	}
	columns, behind := make([]float64, len(d.Columns)), false
	for _, h := range d.holders {
		if suspects := d.suspectsOf(h); h.role == isolated && len(suspects) > 0 {
			at := d.placeOf(suspects[0])
			slow = Use{Limit: Slow, Members: slow.Members + 1, Log: at.log, Range: at.r}
			continue
		}
		behind = behind || h.behind(h.pending)
		for _, it := range h.items {
			total += it.load
			columns[it.column] += it.load
			switch c := &d.Columns[it.column]; {
			case it.load <= largest:
			case c.Limited || it.KeepCut || h.fragile():
				consider(it.load, Unsplit, d.placeOf(it))
			default:
				consider(it.load*c.heaviest(&it.Piece, d.Now, d.horizon), HeavyKey, d.placeOf(it))
			}
		}
	}
	for i, load := range columns {
		consider(load/float64(d.MaxOwners), Owners, place{d.Columns[i].Logs[0], keyrange.Whole()})
	}
	switch {
	case behind && largest > 0:
		u.Members = slow.Members + int(math.Ceil(total/largest-0.05))
		if u.Limit == Owners {
			largest *= float64(d.MaxOwners)
		}
		u.Parts = d.parts()
		u.Percent = int(math.Round(100 * largest / total))
		return u
	case slow.Members > 0:
		slow.Members = len(d.holders)
	}
	return slow
}
