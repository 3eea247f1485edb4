package oracle

import "maps"

// Positions is further evidence about plain consumers of whole partitions. A member that gets offset n gets n+1 next, or is assigned
// the partition anew. Then it begins neither below the last acknowledged commit, nor above the first record that no member has had.
type Positions struct {
	// Commits are ordered by time. The last one need not be the highest: some clients commit a partition after they have lost it.
	Commits []Commit
	Dropped int // so many records may be missing, because the client drops them on Kafka too
}

// Commit is an acknowledged commit.
type Commit struct {
	At      int64
	Offsets map[int32]int64
}

// check takes the calls in the order of their starts, and a verdict that has the lost records.
func (p *Positions) check(v *Verdict, calls []HandlerCall) {
	type reader struct {
		member    string
		partition int32
	}
	next := map[reader]int64{}
	reached, committed := map[int32]int64{}, map[int32]int64{}
	commits := p.Commits
	for i := range calls {
		h := &calls[i]
		for ; len(commits) > 0 && commits[0].At < h.Begun; commits = commits[1:] {
			maps.Copy(committed, commits[0].Offsets)
		}
		r := reader{h.Member, h.Partition}
		if n, ok := next[r]; (!ok || n != h.Offset) && h.Offset < committed[h.Partition] {
			v.violate(Position, h, "%d was committed", committed[h.Partition])
		}
		if h.Offset > reached[h.Partition]+int64(p.Dropped) {
			v.violate(Position, h, "skipping from %d", reached[h.Partition])
		}
		next[r] = h.Offset + 1
		reached[h.Partition] = max(reached[h.Partition], h.Offset+1)
	}
	if len(v.Lost) <= p.Dropped {
		v.Lost = nil
	}
}
