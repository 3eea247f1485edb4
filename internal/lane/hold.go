package lane

import (
	"maps"
	"math"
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

// IsWhole reports whether the hold is for the whole partition under its own number. Such a hold withholds all records, unless it is that
// of a challenge.
func (h *Hold) IsWhole() bool { return len(h.Ranges) == 1 && h.Ranges[0] == keyrange.Whole() }

// Challenge returns the hold that keeps a member at the offset that the daemon has chosen for it. It stops only the fetches at that offset
// or next to it, so it can apply to all readers with the member's client id, from any host. It never expires: the records there are old.
// A daemon below version 2 would withhold all records for ever.
func Challenge(group string, partition int32, offset int64, clientID string) Hold {
	return Hold{
		Group: group, Partition: partition, Ranges: []keyrange.Range{keyrange.Whole()}, Offset: offset, Until: math.MaxInt64,
		Clients: []Client{{ID: clientID}},
	}
}

// IsChallenge reports whether the hold is a [Challenge].
func (h *Hold) IsChallenge() bool { return h.Until == math.MaxInt64 }

// ChallengeOf returns the [Challenge] of a group in a partition, or nil. t may be nil.
func (t *Table) ChallengeOf(group string, partition int32) *Hold {
	for i := 0; t != nil && i < len(t.Holds); i++ {
		if h := &t.Holds[i]; h.IsChallenge() && h.Partition == partition && h.Group == group {
			return h
		}
	}
	return nil
}

// HasChallenge reports whether a group has a [Challenge] in any partition. t may be nil.
func (t *Table) HasChallenge(group string) bool {
	return t != nil && slices.ContainsFunc(t.Holds, func(h Hold) bool { return h.IsChallenge() && h.Group == group })
}

func (h *Hold) stopsWhole(c Client, partition int32, now int64) bool {
	return h.IsWhole() && now < h.Until && h.Stops(c, Lane{Partition: partition, Range: keyrange.Whole()})
}

// HoldsWhole reports whether a client gets no records of a whole partition at the time now, in Unix milliseconds. t may be nil.
func (t *Table) HoldsWhole(c Client, partition int32, now int64) bool {
	return t != nil && slices.ContainsFunc(t.Holds, func(h Hold) bool { return !h.IsChallenge() && h.stopsWhole(c, partition, now) })
}

// Challenges reports whether a client's fetch of a whole partition is at the offset of a challenge. Some clients begin one offset before
// or after the committed one. t may be nil.
func (t *Table) Challenges(c Client, partition int32, offset int64) bool {
	return t != nil && slices.ContainsFunc(t.Holds, func(h Hold) bool {
		return h.IsChallenge() && h.Offset-1 <= offset && offset <= h.Offset+1 && h.stopsWhole(c, partition, 0)
	})
}

// Withholds reports whether a client's fetch of a whole partition gets no records, by any hold. t may be nil.
func (t *Table) Withholds(c Client, partition int32, offset, now int64) bool {
	return t.HoldsWhole(c, partition, now) || t.Challenges(c, partition, offset)
}

// HasWholeHolds reports whether any table has a hold for a whole partition, which may have ended.
func (ts *Tables) HasWholeHolds() bool { return ts != nil && len(ts.wholeHolds) > 0 }

// HoldsAnyWhole reports whether [Table.Withholds] can be true for a client in any partition of any topic.
func (ts *Tables) HoldsAnyWhole(c Client, now int64) bool {
	return ts != nil && slices.ContainsFunc(ts.wholeHolds, func(h Hold) bool { return h.stopsWhole(c, h.Partition, now) })
}

// Challenges yields the holds of all challenges with their tables, by topic name. ts may be nil.
func (ts *Tables) Challenges(yield func(*Table, *Hold) bool) {
	if !ts.HasWholeHolds() {
		return
	}
	for _, name := range slices.Sorted(maps.Keys(ts.byName)) {
		t := ts.byName[name]
		for i := range t.Holds {
			if h := &t.Holds[i]; h.IsChallenge() && !yield(t, h) {
				return
			}
		}
	}
}
