package feed

import (
	"context"

	"github.com/coordinatord/coordinatord/internal/kafka/view"
)

// Seen is what is known of a log from an offset on, for one virtual partition.
type Seen struct {
	To    int64 `json:"to"`    // there is no record of it before this offset, which is the one asked for where nothing is known
	Epoch int32 `json:"epoch"` // of the leader that has told so; -1: nobody has
	// More says that there is a record of it at or after To; else nobody has looked.
	More bool `json:"more,omitempty"`
}

// cached returns what is cached of the log from an offset on. It reads nothing and does not affect eviction.
func (f *Feed) cached(sub int32, offset int64) Seen {
	f.mu.Lock()
	defer f.mu.Unlock()
	out := Seen{To: offset, Epoch: -1}
	if !f.seen {
		return out
	}
	out.Epoch = f.end.Epoch
	for {
		out.To = f.known[sub].skip(out.To)
		c := f.find(out.To)
		if c == nil || c.aborted >= out.To { // whose records those are is not known
			return out
		}
		batches := c.shares[sub].Batches
		if n := len(batches); n > 0 && batches[n-1].Last >= out.To {
			out.More = true
			return out
		}
		out.To = c.next
	}
}

// Cached returns what recent reads have shown of a virtual partition's log from an offset on.
func (f *Feeds) Cached(v *view.View, partition int32, offset int64) Seen {
	best := Seen{To: offset, Epoch: -1}
	for _, committed := range []bool{false, true} {
		f.mu.Lock()
		feed := f.feeds[keyOf(v, v.Real(partition), committed)]
		f.mu.Unlock()
		if feed == nil {
			continue
		}
		if seen := feed.cached(v.Sub(partition), offset); seen.To > best.To || seen.More {
			best = seen
		}
	}
	return best
}

// Search reads the log from an offset on until it comes to a record of a virtual partition or to the end, with so many reads at most. It
// returns what is known then, and how many reads are left.
func (f *Feeds) Search(ctx context.Context, v *view.View, partition int32, offset int64, reads int) (Seen, int) {
	feed, news := f.Of(v, v.Real(partition), false), make(chan struct{}, 1)
	for {
		seen := feed.cached(v.Sub(partition), offset)
		if seen.More || reads <= 0 || !feed.extend(seen.To, news) {
			return seen, reads
		}
		reads--
		select {
		case <-news:
		case <-ctx.Done():
			return seen, reads
		}
	}
}

// extend has the log read from an offset on, unless that is its end; news is told when it has been.
func (f *Feed) extend(offset int64, news chan<- struct{}) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.seen && offset >= f.end.High {
		return false
	}
	_, pending := f.want(offset, news)
	return pending
}
