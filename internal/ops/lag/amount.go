package lag

import (
	"cmp"
	"math"
	"time"

	"github.com/coordinatord/coordinatord/internal/lane/progress"
	"github.com/coordinatord/coordinatord/internal/ops/lag/stall"
)

// Amount is the lag of some part of a group. The zero value is a counted lag of 0.
type Amount struct {
	// Err says why the lag is unknown. The other fields are then void.
	Err error
	// Estimated says that the records or their age are not counted from the log.
	Estimated bool
	// Unsampled says that no record of some partition was read, so that its estimate rests on offsets alone.
	Unsampled bool
	// Undecided says that the oldest record waits for the end of a producer's transaction, and not for a consumer.
	Undecided bool

	records float64   // rounded only at the end, or the errors of many small key ranges would add up
	oldest  time.Time // zero: there is no record, or its time is unknown
	parked  int64
}

// Add adds the lag of another part.
func (a *Amount) Add(b Amount) {
	a.Err = cmp.Or(a.Err, b.Err)
	a.Estimated, a.Unsampled = a.Estimated || b.Estimated, a.Unsampled || b.Unsampled
	a.records += b.records
	a.parked += b.parked
	if a.oldest.IsZero() || !b.oldest.IsZero() && b.oldest.Before(a.oldest) {
		a.oldest = b.oldest
		a.Undecided = b.Undecided || a.Undecided && b.records == 0
	}
}

// Records returns the number of unprocessed records. An estimate is rounded up, so that a part of a record is not 0.
func (a *Amount) Records() int64 {
	if a.records == 0 {
		return 0
	}
	const roundingError = 1e-6
	return max(1, int64(math.Ceil(a.records-roundingError)))
}

// ParkedRecords returns the number of records that are left out because their keys are parked.
func (a *Amount) ParkedRecords() int64 { return a.parked }

// Age returns the age of the oldest unprocessed record, 0 if there is none or its timestamp lies ahead, and false if it is unknown.
func (a *Amount) Age(now time.Time) (time.Duration, bool) {
	switch {
	case a.Err != nil:
		return 0, false
	case a.oldest.IsZero():
		return 0, a.records == 0
	}
	return max(0, now.Sub(a.oldest)), true
}

// compare orders amounts by their urgency: unknown lag first, then older records, then more.
func (a *Amount) compare(b *Amount) int {
	return cmp.Or(
		trueFirst(a.Err != nil, b.Err != nil), trueFirst(!a.oldest.IsZero(), !b.oldest.IsZero()),
		a.oldest.Compare(b.oldest), cmp.Compare(b.records, a.records),
	)
}

func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// GroupLag is the lag of a group in all its topics.
type GroupLag struct {
	Amount
	Name    string
	Members int
	Paused  bool // by an operator
	held    bool
	Time    time.Time  // of the measurement
	Topics  []TopicLag // by name; none: the group reads no topic, and has no lag

	active   time.Time // see [Group.Active]
	turnover stall.Turnover
	readers  progress.Readers
	maxRate  int32
}

// isActive reports whether the group has members, or has recently had some or committed.
func (g *GroupLag) isActive() bool { return g.Members > 0 || g.Time.Sub(g.active) < activeFor }

// Topic returns the lag in a topic, nil if the group does not read it.
func (g *GroupLag) Topic(name string) *TopicLag {
	return find(g.Topics, name, func(t *TopicLag) string { return t.Name })
}

// TopicLag is the lag of a group in a topic or view.
type TopicLag struct {
	Amount
	Name       string
	ID         [16]byte       // of the present topic or view of the name
	Partitions []PartitionLag // ascending; a Monitor does not keep them
	Parked     []ParkedLag

	subscribed bool // see [Topic.Whole]
}

// Partition returns the lag in a partition, nil if it was not measured. t may be nil.
func (t *TopicLag) Partition(partition int32) *PartitionLag {
	if t == nil {
		return nil
	}
	return find(t.Partitions, partition, func(p *PartitionLag) int32 { return p.Partition })
}

// PartitionLag is the lag of a group in a real or virtual partition.
type PartitionLag struct {
	Amount
	Partition int32
	// Unread says that the group is not known to read the partition, so that it has only offsets and no amount; see [Group.Include].
	Unread bool
	// End is the log end offset. From is the lowest offset from which the lag counts; in a view, that of the next record.
	// -1: not known.
	End, From int64

	parts []part
	log   *logWork
}

// Slots returns the lag of the slots from lo to hi, inclusive. Both must be bounds that [Group.Cut] was given.
func (p *PartitionLag) Slots(lo, hi uint32) (sum Amount) {
	sum.Err = p.Err
	for i := range p.parts {
		if s := p.parts[i].Slots; lo <= s.Lo && s.Hi <= hi {
			sum.Add(p.parts[i].amount)
		}
	}
	return sum
}
