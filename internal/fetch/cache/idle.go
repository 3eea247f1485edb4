package cache

import (
	"cmp"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/fetch/split"
	"github.com/coordinatord/coordinatord/internal/lane/order"
	"github.com/coordinatord/coordinatord/keyrange"
)

// idlePart is a part that waits for a record at the end of a log.
type idlePart struct {
	fetch  *Fetch
	part   *Part // only compared
	bucket int32
	order  order.Rule
	single bool
	one    [1]keyrange.Range // if single; a lane needs no allocation
	many   []keyrange.Range  // otherwise
}

// newIdlePart copies the ranges: a read may still look at them while the connection's next fetch reuses their memory.
func newIdlePart(f *Fetch, p *Part) idlePart {
	if len(p.Ranges) == 1 {
		return idlePart{fetch: f, bucket: p.Bucket.Index, order: p.Order, single: true, one: [1]keyrange.Range(p.Ranges)}
	}
	return idlePart{fetch: f, bucket: p.Bucket.Index, many: slices.Clone(p.Ranges)}
}

// ranges returns nil for a part that is not filtered.
func (w *idlePart) ranges() []keyrange.Range {
	if w.single {
		return w.one[:]
	}
	return w.many
}

// hasRecords reports whether chunks may have records for a waiting part.
func (w *idlePart) hasRecords(chunks []*chunk) bool {
	return slices.ContainsFunc(chunks, func(c *chunk) bool {
		if w.ranges() != nil && len(c.segments) > 0 {
			return c.segments[0].indexFor(w.order).Select(w.ranges(), 0, 0, true).Size > 0
		}
		_, found := slices.BinarySearchFunc(c.runs, w.bucket, func(r split.Run, bucket int32) int { return cmp.Compare(r.Bucket, bucket) })
		return found
	})
}

// awaitRecords is await for a part that need not be woken by the records of others.
func (r *read) awaitRecords(p *Part, w idlePart) (code int16) {
	if r.code != 0 || p.idleAt == r {
		return r.code
	}
	passedOn := p.idleAt != nil && slices.ContainsFunc(r.idle, func(o idlePart) bool { return o.part == p && o.fetch == w.fetch })
	p.idleAt, w.part = r, p
	if passedOn {
		return 0
	}
	if len(r.idle) == cap(r.idle) { // a read outlasts many fetches
		r.idle = slices.DeleteFunc(r.idle, func(o idlePart) bool { return o.fetch.released.Load() })
		r.idle = slices.Grow(r.idle, len(r.idle))
	}
	r.idle = append(r.idle, w)
	return 0
}

// keepWaiting passes the parts that a read at the end of the log has brought no record on to the next read, without waking their fetches.
func (l *logCache) keepWaiting(r *read, next int64, now time.Time) {
	r.idle = slices.DeleteFunc(r.idle, func(w idlePart) bool {
		if !w.fetch.released.Load() && !w.hasRecords(r.chunks) {
			return false
		}
		await.Signal(w.fetch.signal)
		return true
	})
	if len(r.idle) == 0 {
		return
	}
	if following := l.read(next, anyOffsets, now, now); following.code == 0 {
		r.idle, following.idle = nil, append(r.idle, following.idle...) // a new list for each record would be most of its cost
	}
}
