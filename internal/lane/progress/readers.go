package progress

import (
	"slices"

	"github.com/coordinatord/coordinatord/keyrange"
)

// Reader is the plain member that has a lane or a whole partition. The zero value says that none is known.
// Balks and Overtaken come from the daemon's record of its fetches, which it keeps only while a group is split.
type Reader struct {
	Member    string
	Slots     keyrange.Range
	Balks     bool  // see [Look]
	Overtaken int64 // it also balks at a record below this offset, since it has committed one that it fetched later
}

// Partition names a real partition.
type Partition struct {
	Topic  string
	Number int32
}

// Readers has the readers of a group's lanes and whole partitions. It may be nil.
type Readers map[Partition][]Reader

// Of returns the reader of the first of some slots.
func (all Readers) Of(topic string, partition int32, slots keyrange.Range) Reader {
	for _, r := range all[Partition{topic, partition}] {
		if r.Slots.Has(slots.Lo) {
			return r
		}
	}
	return Reader{}
}

// Has reports whether a member reads any lane.
func (all Readers) Has(member string) bool {
	for _, readers := range all { // the order is not seen
		if slices.ContainsFunc(readers, func(r Reader) bool { return r.Member == member }) {
			return true
		}
	}
	return false
}
