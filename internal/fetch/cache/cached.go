package cache

import (
	"context"
	"time"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/summary"
)

// Seen is what is known of a log from an offset on, for one virtual partition. Aborted records count as records.
type Seen struct {
	To int64 `json:"to"` // there is no record of it before this offset, which is the one asked for where nothing is known
	// Epoch is that of the leader that has told so; -1: none has. It may be deposed by now: the caller checks that.
	Epoch      int32 `json:"epoch"`
	BatchEpoch int32 `json:"batch_epoch"` // under which the offset before To was written; -1: not known
	// More says that there is, or was, a record of it at or after To; else that is not known.
	More bool `json:"more,omitempty"`
}

// Unseen is the [Seen] of an offset of which nothing is known.
func Unseen(offset int64) Seen { return Seen{To: offset, Epoch: -1, BatchEpoch: -1} }

// Better tells whether s is of a later leader epoch than o, or says more of the same.
func (s Seen) Better(o Seen) bool {
	if s.Epoch != o.Epoch {
		return s.Epoch > o.Epoch
	}
	return s.To > o.To || s.To == o.To && s.More && !o.More
}

// cached returns what is cached of the log from an offset on. It does not affect eviction. Deleted offsets are passed only if they are
// known to have had no record; t is the task without which that cannot be said.
func (f *Feed) cached(sub int32, offset int64, now time.Time) (seen Seen, t *task) {
	if f.bounds == nil || offset <= f.aborted { // whose records were aborted is not known
		return Unseen(offset), nil
	}
	at, more := position{offset, -1}, false
	if !f.key.Committed { // its stretches may have come from summaries, which leave aborted records out
		at = f.empty[sub].skip(at)
	}
	if at.offset < f.bounds.logStart {
		var verdict summary.Verdict
		if verdict, t = f.judge(false, sub, summary.Span{From: at.offset, To: f.bounds.logStart}, now); verdict == summary.Empty {
			at = position{f.bounds.logStart, -1}
		}
		more = verdict == summary.HasRecords
	}
	for at.offset >= f.bounds.logStart && !more {
		at = f.empty[sub].skip(at)
		c := f.find(at.offset, now)
		if c == nil {
			break
		}
		if more = c.emptyEnd(int(sub)).from > at.offset; !more {
			at = c.end()
		}
	}
	return Seen{To: at.offset, Epoch: f.bounds.epoch, BatchEpoch: at.epoch, More: more}, t
}

// Cached returns what recent reads have shown of a virtual partition's log from an offset on.
func (f *Cache) Cached(b fetch.Bucket, offset int64) Seen {
	best := Unseen(offset)
	for _, committed := range []bool{false, true} {
		f.mu.Lock()
		feed := f.feeds[keyOf(b, committed)]
		f.mu.Unlock()
		if feed == nil {
			continue
		}
		feed.mu.Lock()
		seen, _ := feed.cached(b.Index, offset, time.Now())
		feed.mu.Unlock()
		if seen.Better(best) {
			best = seen
		}
	}
	return best
}

// Search reads the log from an offset on until it comes to a record of a virtual partition or to the end, with so many reads at most. It
// returns what is known then, and how many reads are left.
func (f *Cache) Search(ctx context.Context, b fetch.Bucket, offset int64, reads int) (Seen, int) {
	feed, news, began := f.feed(keyOf(b, false)), make(chan struct{}, 1), time.Now()
	for {
		seen, waits := feed.search(b.Index, offset, began, &reads, news)
		if !waits {
			return seen, reads
		}
		select {
		case <-news:
		case <-ctx.Done():
			return seen, reads
		}
	}
}

// search is one step of [Cache.Search]; with waits, news will be told when the next one is due.
func (f *Feed) search(sub int32, offset int64, began time.Time, reads *int, news chan<- struct{}) (seen Seen, waits bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	now := time.Now()
	if f.used = now; f.removed {
		return Unseen(offset), false
	}
	if !f.verified(now) {
		return Unseen(offset), f.requestBounds(now).await(news) == 0
	}
	seen, t := f.cached(sub, offset, now)
	switch {
	case t != nil:
	case seen.More, seen.To < f.bounds.logStart:
		return seen, false
	case seen.To < f.bounds.end && *reads > 0:
		*reads--
		t = f.read(seen.To, began, now)
	case seen.To >= f.bounds.end && f.bounds.asked.Before(began):
		t = f.requestBounds(now)
	default:
		return seen, false
	}
	return seen, t.await(news) == 0
}
