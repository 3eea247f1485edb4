package stall

import (
	"time"

	"github.com/coordinatord/coordinatord/internal/lane/progress"
)

// A member is sent its oldest records first. Say that it has one lane at offset 800, and advances in another at offset 450. The turn of
// the first lane has then not come, whatever its fetches look like: librdkafka goes back in all lanes after each rebalance, as if it retried.

// advance has the earliest heads to which a member has moved within its backlogs since the last measurement. nil: it has not moved.
type advance struct {
	time    time.Time // zero: not known
	offsets map[progress.Partition]int64
}

func (h Head) partition() progress.Partition {
	return progress.Partition{Topic: h.Topic, Number: h.Partition}
}

// to adds a head.
func (a *advance) to(h Head) *advance {
	if a == nil {
		a = &advance{offsets: make(map[progress.Partition]int64)}
	}
	if !h.Time.IsZero() && (a.time.IsZero() || h.Time.Before(a.time)) {
		a.time = h.Time
	}
	if offset, has := a.offsets[h.partition()]; !has || h.Offset < offset {
		a.offsets[h.partition()] = h.Offset
	}
	return a
}

// isBefore reports whether the member works on older records than a head.
func (a *advance) isBefore(h Head) bool {
	return a.isBelow(h) || a != nil && !a.time.IsZero() && a.time.Before(h.Time)
}

// isBelow is like isBefore, within the head's own partition.
func (a *advance) isBelow(h Head) bool {
	if a == nil {
		return false
	}
	offset, has := a.offsets[h.partition()]
	return has && offset < h.Offset
}
