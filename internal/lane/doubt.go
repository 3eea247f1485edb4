package lane

import "time"

// Doubt is the knowledge of a daemon whose tables may be out of date. A topic may have got lanes meanwhile, and then have grown over their
// numbers. The broker would answer a fetch of such a lane with the new partition, and the member would commit offsets that its lane has
// never reached. A Doubt is never changed, only replaced; nil means none.
type Doubt struct {
	Since time.Time // tells one period of doubt from the next
	// The partition counts of large topics, from a time at which the tables were still current.
	ByName map[string]int32
	ByID   map[[16]byte]int32
	// Challenges has the holds of the challenges that the daemon knew before its start, until it has caught up for the first time.
	Challenges *Tables
}

// MayBeDoubted reports whether a topic of so many partitions has a number that a lane could have.
func MayBeDoubted(partitions int32) bool { return partitions > bases[0] }

// Know adds a partition count to a Doubt that is not shared yet.
func (d *Doubt) Know(topic string, id [16]byte, partitions int32) {
	if !MayBeDoubted(partitions) || partitions <= min(d.ByName[topic], d.ByID[id]) {
		return
	}
	if d.ByName == nil {
		d.ByName, d.ByID = make(map[string]int32), make(map[[16]byte]int32)
	}
	d.ByName[topic] = partitions
	d.ByID[id] = partitions
}

// Covers reports whether a number that seems to be a real partition may be a lane. The topic is named by its id if name is empty, and
// its table may be nil.
func (d *Doubt) Covers(name string, id [16]byte, t *Table, number int32) bool {
	switch {
	case d == nil || number < bases[0]:
		return false
	case t != nil:
		return number >= t.First
	case name == "":
		return number >= d.ByID[id]
	}
	return number >= d.ByName[name]
}
