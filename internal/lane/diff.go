package lane

import (
	"cmp"
	"slices"
)

// Diff leads from a table, or from none, to its successor. Its size does not grow with the table's. It adds no serial number.
type Diff struct {
	// These replace the fields of the [Table]. Numbers below First are dropped.
	Topic      string
	ID         [16]byte
	Sequence   uint64
	Partitions int32
	First      int32
	NextFirst  int32
	Retired    bool
	Moved      []string

	Numbered []Numbered     // new ones
	Shown    []ScopedClient // new and changed ones
	Hidden   []Client       // leave the scope
	Released []string       // groups whose former holds end
	Holds    []Hold         // new ones
}

// DiffTo returns the difference to a successor.
func (t *Table) DiffTo(next *Table) *Diff {
	if t == nil {
		t = new(Table)
	}
	d := &Diff{
		Topic: next.Topic, ID: next.ID, Sequence: next.Sequence, Partitions: next.Partitions, First: next.First, NextFirst: next.NextFirst,
		Retired: next.Retired, Moved: next.Moved,
	}
	for _, e := range next.Numbered {
		if _, ok := t.findNumber(e.Number); !ok {
			d.Numbered = append(d.Numbered, e)
		}
	}
	for _, v := range next.Scope {
		if i, ok := t.findInScope(v.Client); !ok || t.Scope[i] != v {
			d.Shown = append(d.Shown, v)
		}
	}
	for _, v := range t.Scope {
		if _, ok := next.findInScope(v.Client); !ok {
			d.Hidden = append(d.Hidden, v.Client)
		}
	}
	kept := make(map[string]bool)
	for _, h := range t.Holds {
		if _, compared := kept[h.Group]; compared {
			continue
		}
		kept[h.Group] = SameHolds(t.HoldsOf(h.Group), next.HoldsOf(h.Group))
		if !kept[h.Group] {
			d.Released = append(d.Released, h.Group)
		}
	}
	for _, h := range next.Holds {
		if !kept[h.Group] {
			d.Holds = append(d.Holds, h)
		}
	}
	return d
}

// With returns the table that a difference leads to. The caller checks that it is [Table.Valid].
func (t *Table) With(d *Diff) *Table {
	next := &Table{
		Topic: d.Topic, ID: d.ID, Sequence: d.Sequence, Partitions: d.Partitions, First: d.First, NextFirst: d.NextFirst,
		Retired: d.Retired, Moved: d.Moved,
	}
	if t == nil {
		t = new(Table)
	}
	if t.First == d.First {
		next.Lanes = t.Lanes
	}
	if from, _ := t.findNumber(d.First); from < len(t.Numbered) {
		next.Numbered = t.Numbered[from:]
	}
	next.Add(d.Numbered)
	hidden := make(map[Client]bool, len(d.Hidden))
	for _, c := range d.Hidden {
		hidden[c] = true
	}
	for _, v := range t.Scope {
		if !hidden[v.Client] {
			next.Scope = append(next.Scope, v)
		}
	}
	for _, v := range d.Shown {
		*next.ScopeEntry(v.Client) = v
	}
	for _, h := range t.Holds {
		if !slices.Contains(d.Released, h.Group) {
			next.Holds = append(next.Holds, h)
		}
	}
	next.Holds = append(next.Holds, d.Holds...)
	return next
}

// Add gives lanes their numbers in a successor.
func (t *Table) Add(lanes []Numbered) {
	if len(lanes) > 0 {
		t.Numbered = slices.Concat(t.Numbered, lanes)
		slices.SortFunc(t.Numbered, func(a, b Numbered) int { return cmp.Compare(a.Number, b.Number) })
	}
}

// Valid reports whether the numbers and counts of a table that is not nil are in order and within their bounds.
func (t *Table) Valid() bool {
	if t.Partitions < 1 || t.First < t.Partitions || len(t.Lanes) > max(0, MaxSerialNumbers-int(t.First)) {
		return false
	}
	if t.NextFirst == 0 && len(t.Moved) > 0 || t.NextFirst != 0 && t.NextFirst < t.Next() {
		return false
	}
	least := t.Next()
	for _, e := range t.Numbered {
		if e.Number < least || e.Number >= MaxNumbers || e.Partition < 0 || !IsPart(e.Range) {
			return false
		}
		least = e.Number + 1
	}
	for i, v := range t.Scope {
		if v.Count < 1 || v.Count > MaxNumbers || i > 0 && Compare(t.Scope[i-1].Client, v.Client) >= 0 {
			return false
		}
	}
	return true
}

// Extended reports whether a table has anything that v0.3.0 cannot store.
func (t *Table) Extended() bool {
	return t != nil && (len(t.Numbered) > 0 || t.NextFirst != 0 ||
		slices.ContainsFunc(t.Holds, func(h Hold) bool { return len(h.Ranges) > 0 }) ||
		slices.ContainsFunc(t.Scope, func(v ScopedClient) bool { return v.Count > MaxSerialNumbers || v.Reach != 0 }))
}
