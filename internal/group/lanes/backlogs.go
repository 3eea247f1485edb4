package lanes

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/keyrange"
)

// backlog is the result of a lookup for one range.
type backlog struct {
	event.RangeBacklog
	askedAt, foundAt time.Duration
	atEnd            bool // the range has no unprocessed record that its member could fetch
}

// backlogs is the result of a partition's last lookup, by slot. Each reconciliation reads it several times for each lane, so its entries
// are neither hashed nor copied.
type backlogs []backlog

// noBacklog stands for a range without a result.
var noBacklog backlog

// search returns the index of the first range that begins at a slot or above.
func (bs *backlogs) search(slot uint32) int {
	low, high := 0, len(*bs)
	for low < high {
		if i := (low + high) / 2; (*bs)[i].Range.Lo < slot {
			low = i + 1
		} else {
			high = i
		}
	}
	return low
}

// add takes the result for a range that overlaps no other.
func (bs *backlogs) add(b backlog) { *bs = slices.Insert(*bs, bs.search(b.Range.Lo), b) }

// find returns the result for a range, or a zero one and false. The caller must neither change it, nor keep it beyond the next lookup.
func (bs *backlogs) find(r keyrange.Range) (*backlog, bool) {
	if i := bs.search(r.Lo); i < len(*bs) && (*bs)[i].Range == r {
		return &(*bs)[i], true
	}
	return &noBacklog, false
}

// of is find for a caller to which a missing result is a zero one.
func (bs *backlogs) of(r keyrange.Range) *backlog {
	b, _ := bs.find(r)
	return b
}
