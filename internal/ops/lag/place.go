package lag

import (
	"context"
	"slices"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/readers"
)

// place gives each part the isolation level of its group, and the offset from which the group will really go on.
func (s *measurement) place(ctx context.Context, groups []GroupLag) {
	var questions []readers.Question
	var topics []*TopicLag
	for i := range groups {
		for j := range groups[i].Topics {
			t := &groups[i].Topics[j]
			q := readers.Question{Group: groups[i].Name, Topic: t.Name}
			for k := range t.Partitions {
				if p := &t.Partitions[k]; p.lacksOffset() {
					q.Partitions = append(q.Partitions, p.Partition)
				}
			}
			questions, topics = append(questions, q), append(topics, t)
		}
	}
	for i, answer := range s.Readers(ctx, questions) {
		for j := range topics[i].Partitions {
			p := &topics[i].Partitions[j]
			owner, owned := answer.Positions[p.Partition]
			for k := range p.parts {
				p.parts[k].unplaced = p.parts[k].from < 0 && (!owned || owner.Began < 0)
				p.parts[k].uncommitted = answer.Uncommitted
				p.parts[k].place(owner, p.log.end)
			}
		}
	}
}

// lacksOffset reports whether a part has no committed offset within the log.
func (p *PartitionLag) lacksOffset() bool {
	return p.log.err == nil && slices.ContainsFunc(p.parts, func(part part) bool { return part.from < 0 || part.from > p.log.end })
}

// place replaces an offset that is missing, or is left from a log that was truncated or restored. The zero position stands for no owner.
// The log start is the last resort, since the reset policy of the next consumer is not known.
func (p *part) place(owner readers.Position, end int64) {
	if p.from < 0 {
		p.from = max(0, owner.Began)
	}
	if p.from <= end {
		return
	}
	p.from, p.guessed = 0, true
	if owner.Last <= end {
		p.from = max(0, owner.Last)
	}
}

// skipKnown moves the parts of a log up to their next records, as far as the cursor loop and the cache know them. Quiet lanes and virtual
// partitions then cost no reads. Neither knows whole partitions, whose fetches pass through.
func (s *measurement) skipKnown(w *logWork) {
	for _, committed := range []bool{false, true} {
		search := fetch.Search{Log: w.Log, Committed: committed}
		var searched []*part
		for _, parts := range w.groups {
			for _, p := range parts {
				if p.uncommitted != committed && p.from < w.end && !p.allKeys() {
					search.Cursors = append(search.Cursors, fetch.Cursor{Selector: p.Selector, From: max(p.from, w.start)})
					searched = append(searched, p)
				}
			}
		}
		if searched == nil {
			continue
		}
		for i, next := range s.Known([]fetch.Search{search}) {
			if next.Epoch == w.epoch {
				searched[i].from = next.Offset
			}
		}
	}
}
