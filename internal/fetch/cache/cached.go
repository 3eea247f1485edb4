package cache

import (
	"context"
	"time"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/summary"
)

// Seen says how far a bucket has no record from an offset on. Aborted records count as records.
type Seen struct {
	To int64 `json:"to"` // there is no record before this offset; the requested one if nothing is known
	// Epoch is that of the leader from which this was read; -1: none. It may be deposed by now: the caller checks that.
	Epoch      int32 `json:"epoch"`
	BatchEpoch int32 `json:"batch_epoch"` // under which the offset before To was written; -1: not known
	// More says that there is, or was, a record at or after To; else that is not known.
	More bool `json:"more,omitempty"`
}

// Unseen is the [Seen] of an offset of which nothing is known.
func Unseen(offset int64) Seen { return Seen{To: offset, Epoch: -1, BatchEpoch: -1} }

// Better reports whether s is of a later leader epoch than o, or says more of the same.
func (s Seen) Better(o Seen) bool {
	if s.Epoch != o.Epoch {
		return s.Epoch > o.Epoch
	}
	return s.To > o.To || s.To == o.To && s.More && !o.More
}

// cached returns the [Seen] of an offset by the cache alone. It does not affect eviction. Deleted offsets are passed only if they are
// known to have had no record; t is the task without which that cannot be decided.
func (l *logCache) cached(bucket int32, offset int64, now time.Time) (seen Seen, t *task) {
	if l.bounds == nil || offset <= l.aborted { // the buckets of aborted records are not known
		return Unseen(offset), nil
	}
	b, at, more := &l.buckets[bucket], position{offset, -1}, false
	if !l.key.Committed { // its stretches may have come from summaries, which leave aborted records out
		at = b.empty.skip(at)
	}
	if at.offset < l.bounds.logStart {
		var verdict summary.Verdict
		if verdict, t = l.judge(false, bucket, summary.Span{From: at.offset, To: l.bounds.logStart}, now); verdict == summary.Empty {
			at = position{l.bounds.logStart, -1}
		}
		more = verdict == summary.HasRecords
	}
	for at.offset >= l.bounds.logStart && !more {
		at = b.empty.skip(at)
		s := b.find(at.offset, l.readAfter(now))
		if s == nil {
			break
		}
		if more = s.batches[len(s.batches)-1].Last >= at.offset; !more {
			at = s.end()
		}
	}
	return Seen{To: at.offset, Epoch: l.bounds.epoch, BatchEpoch: at.epoch, More: more}, t
}

// Cached returns the [Seen] of an offset by recent reads. The bucket's rule is not the zero Rule.
func (c *Cache) Cached(b fetch.Bucket, offset int64) Seen {
	best := Unseen(offset)
	c.mu.Lock()
	var logs []*logCache
	for _, committed := range []bool{false, true} {
		for _, uncompressed := range c.variants {
			if l := c.logs[keyOf(b, committed, uncompressed)]; l != nil {
				logs = append(logs, l)
			}
		}
	}
	c.mu.Unlock()
	for _, l := range logs {
		l.mu.Lock()
		seen, _ := l.cached(b.Index, offset, time.Now())
		l.mu.Unlock()
		if seen.Better(best) {
			best = seen
		}
	}
	return best
}

// Search reads the log from an offset on until it comes to a record of a bucket or to the end, with so many reads at most. It returns
// the [Seen] of the offset, and how many reads are left. The bucket's rule is not the zero Rule.
func (c *Cache) Search(ctx context.Context, b fetch.Bucket, offset int64, reads int) (Seen, int) {
	l, signal, began := c.log(keyOf(b, false, 0)), make(chan struct{}, 1), time.Now()
	for {
		seen, waits := l.search(b.Index, offset, began, &reads, signal)
		if !waits {
			return seen, reads
		}
		select {
		case <-signal:
		case <-ctx.Done():
			return seen, reads
		}
	}
}

// search is one step of [Cache.Search]; with waits, signal says when the next one is due.
func (l *logCache) search(bucket int32, offset int64, began time.Time, reads *int, signal chan<- struct{}) (seen Seen, waits bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	if l.used = now; l.removed {
		return Unseen(offset), false
	}
	if !l.verified(now) {
		return Unseen(offset), l.requestBounds(now).await(signal) == 0
	}
	seen, t := l.cached(bucket, offset, now)
	switch {
	case t != nil:
	case seen.More, seen.To < l.bounds.logStart:
		return seen, false
	case seen.To < l.bounds.end && *reads > 0:
		*reads--
		t = l.load(bucket, seen.To, began, now)
	case seen.To >= l.bounds.end && l.bounds.requested.Before(began):
		t = l.requestBounds(now)
	default:
		return seen, false
	}
	return seen, t.await(signal) == 0
}
