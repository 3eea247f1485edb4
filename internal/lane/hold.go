package lane

import (
	"slices"

	"github.com/coordinatord/coordinatord/keyrange"
)

// Hold stops lanes of a partition at one offset, so that a group can merge them without repeating a record. A fetch names no group, so
// a hold goes by client and lane.
type Hold struct {
	Group     string
	Partition int32
	Ranges    []keyrange.Range // exactly these lanes; none: all
	Offset    int64            // records from this offset on are withheld
	Until     int64            // Unix milliseconds when the hold ends at the latest
	Clients   []Client         // those of the group's members; none if the hold would stop another group
}

// Stops reports whether the hold applies to a client's fetches of a lane.
func (h *Hold) Stops(c Client, l Lane) bool {
	return h.Partition == l.Partition && (len(h.Ranges) == 0 || slices.Contains(h.Ranges, l.Range)) &&
		slices.ContainsFunc(h.Clients, func(member Client) bool { return member.Matches(c) })
}

// SameHolds reports whether two lists have equal holds in the same order.
func SameHolds(a, b []Hold) bool {
	return slices.EqualFunc(a, b, func(a, b Hold) bool {
		return a.Group == b.Group && a.Partition == b.Partition && a.Offset == b.Offset && a.Until == b.Until &&
			slices.Equal(a.Ranges, b.Ranges) && slices.Equal(a.Clients, b.Clients)
	})
}

// HoldsOf returns a new list of the holds of a group.
func (t *Table) HoldsOf(group string) []Hold {
	if t == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(t.Holds), func(h Hold) bool { return h.Group != group })
}

// HeldAt returns the offset from which a client gets no records of a lane at the time now, in Unix milliseconds.
func (t *Table) HeldAt(c Client, l Lane, now int64) (offset int64, held bool) {
	if t == nil {
		return 0, false
	}
	for i := range t.Holds {
		if h := &t.Holds[i]; now < h.Until && (!held || h.Offset < offset) && h.Stops(c, l) {
			offset, held = h.Offset, true
		}
	}
	return offset, held
}

// IsWhole reports whether the hold is for the whole partition under its own number. Such a hold withholds all records.
func (h *Hold) IsWhole() bool { return len(h.Ranges) == 1 && h.Ranges[0] == keyrange.Whole() }

func (h *Hold) stopsWhole(c Client, partition int32, now int64) bool {
	return h.IsWhole() && now < h.Until && h.Stops(c, Lane{Partition: partition, Range: keyrange.Whole()})
}

// HoldsWhole reports whether a client gets no records of a whole partition at the time now, in Unix milliseconds. t may be nil.
func (t *Table) HoldsWhole(c Client, partition int32, now int64) bool {
	return t != nil && slices.ContainsFunc(t.Holds, func(h Hold) bool { return h.stopsWhole(c, partition, now) })
}

// HasWholeHolds reports whether any table has a hold for a whole partition, which may have ended.
func (ts *Tables) HasWholeHolds() bool { return ts != nil && len(ts.wholeHolds) > 0 }

// HoldsAnyWhole is [Table.HoldsWhole] for any partition of any topic.
func (ts *Tables) HoldsAnyWhole(c Client, now int64) bool {
	return ts != nil && slices.ContainsFunc(ts.wholeHolds, func(h Hold) bool { return h.stopsWhole(c, h.Partition, now) })
}
