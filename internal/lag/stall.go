package lag

import (
	"cmp"
	"slices"
	"time"
)

const (
	// stallAfter is how long a record must have been the first unprocessed one of its part.
	stallAfter = 30 * time.Second
	// restartsWithin is how long an empty group may be one whose members crash.
	restartsWithin = 10 * time.Minute
	// maxStalls bounds the result for a group, and maxRests the memory.
	maxStalls, maxRests = 20, 1024
)

// Stall is a record that has stayed the first unprocessed one of a partition or lane, while the group had members.
type Stall struct {
	Topic       string
	Partition   int32
	Offset      int64
	For         time.Duration
	Uncommitted bool // the group has no offset of the partition
}

// rests has the time from which each first unprocessed record of a group has been that. Stall.For is 0 in its keys.
type rests map[Stall]time.Time

// next returns the rests after a measurement. Those of a topic stay while it is not measured: an empty group without offsets reads none.
func (before rests) next(g *GroupLag) (after rests) {
	if g.Members == 0 && g.Time.Sub(g.active) > restartsWithin {
		return nil
	}
	add := func(s Stall, since time.Time) {
		if after == nil {
			after = make(rests)
		}
		if len(after) < maxRests {
			after[s] = since
		}
	}
	for s, since := range before {
		if t := g.Topic(s.Topic); t != nil && t.Err != nil || g.Members == 0 && t.Partition(s.Partition) == nil {
			add(s, since)
		}
	}
	for s := range g.firstRecords {
		add(s, cmp.Or(before[s], g.Time))
	}
	return after
}

func (g *GroupLag) firstRecords(yield func(Stall) bool) {
	for i := range g.Topics {
		t := &g.Topics[i]
		for j := range t.Partitions {
			p := &t.Partitions[j]
			for k := 0; k < len(p.parts) && p.Err == nil && !p.Unread; k++ {
				part := &p.parts[k]
				s := Stall{Topic: t.Name, Partition: p.Partition, Offset: max(part.next, part.from), Uncommitted: part.lacksCommit}
				if part.amount.Records() > 0 && s.Offset < p.log.stable && !yield(s) {
					return
				}
			}
		}
	}
}

// Stalls returns the stalls of a group, the longest first. now is a later measurement than the round's. A group that was stopped has none:
// members must have been there, or have come and gone, long after the record. Partitions without a commit come last, since their
// consumers may have begun at the log end.
func (r *Round) Stalls(now *GroupLag) (stalls []Stall) {
	tried := now.active
	if now.Members > 0 {
		tried = now.Time
	}
	for s, since := range r.rests[now.Name].next(now) {
		if tried.Sub(since) >= stallAfter {
			s.For = now.Time.Sub(since)
			stalls = append(stalls, s)
		}
	}
	slices.SortFunc(stalls, func(a, b Stall) int {
		switch {
		case a.Uncommitted && !b.Uncommitted:
			return 1
		case b.Uncommitted && !a.Uncommitted:
			return -1
		}
		return cmp.Or(cmp.Compare(b.For, a.For), cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Offset, b.Offset))
	})
	return stalls[:min(len(stalls), maxStalls)]
}
