package cache

import (
	"context"
	"time"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/keyrange"
)

// Seen is a [fetch.NextRecord] for the advancer of views.
type Seen struct {
	To         int64 `json:"to"`
	Epoch      int32 `json:"epoch"`
	BatchEpoch int32 `json:"batch_epoch"`
	More       bool  `json:"more,omitempty"`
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

// Cached is [Cache.Search] without reads.
func (c *Cache) Cached(b fetch.Bucket, offset int64) Seen {
	seen, _ := c.Search(context.Background(), b, offset, 0)
	return seen
}

// Search is [Cache.Next] for one bucket. It also returns how many reads are left.
func (c *Cache) Search(ctx context.Context, b fetch.Bucket, offset int64, reads int) (Seen, int) {
	var effort Effort
	if reads > 0 {
		effort = Effort{Until: NoEnd, MayRead: func() bool { reads--; return reads >= 0 }}
	}
	next, _ := c.Next(ctx, fetch.Search{Log: b.Log, Cursors: []fetch.Cursor{{Selector: b.Selector(), From: offset}}}, effort)
	return Seen{next[0].Offset, next[0].Epoch, next[0].BatchEpoch, next[0].Found}, max(reads, 0)
}

// Pending is a [fetch.Cursor] of a lane with its [fetch.NextRecord].
type Pending struct {
	Range           keyrange.Range
	From            int64
	Next            keyrange.Position
	Found, ManyKeys bool
}

// FindPending is [Cache.Next] for lanes.
func (c *Cache) FindPending(ctx context.Context, log fetch.Log, searches []Pending, limit time.Duration) (code int16) {
	s, end := fetch.Search{Log: log}, time.Now().Add(limit)
	for _, p := range searches {
		s.Cursors = append(s.Cursors, fetch.Cursor{Selector: fetch.Slots(p.Range), From: p.From})
	}
	next, code := c.Next(ctx, s, Effort{Until: NoEnd, MayRead: func() bool { return time.Now().Before(end) }})
	for i, n := range next {
		searches[i].Next = keyrange.Position{Offset: n.Offset, LeaderEpoch: n.BatchEpoch}
		searches[i].Found, searches[i].ManyKeys = n.Found, n.ManyKeys
	}
	return code
}
