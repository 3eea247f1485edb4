package cache

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/keyrange"
)

const (
	// readerTimeout is how long a reader that does not fetch again is expected to come back.
	readerTimeout = 2 * time.Minute
	// minSilence is the least time without a fetch after which a lane is taken to have moved to another reader.
	minSilence = 5 * time.Second
	// joinWindow is how long all buckets are encoded after a reader has arrived: the other members of its group follow soon.
	joinWindow  = 5 * time.Second
	speedWindow = 10 * time.Second
	// maxReaders bounds the readers of a bucket; the one that has been silent longest is forgotten first.
	maxReaders = 256
	// maxLaneReaders replaces it for lanes, each of which has a reader of its own.
	maxLaneReaders = 1024
)

// reader is the position of a consumer in a bucket.
type reader struct {
	id      uint64
	fetched int64 // its last fetch offset
	offset  int64 // from which it needs records next
	behind  bool  // the log has more for it
	at      time.Time
	pause   time.Duration // the longest recent one between two of its fetches
	laneID                // of a lane
	// Its speed is measured from older; newer replaces that when it is speedWindow old.
	older, newer milestone
}

type milestone struct {
	offset int64
	at     time.Time
}

// timeTo estimates the nanoseconds until the reader needs an offset. They grow while it does not fetch, also for its next offset: each
// rebalance leaves readers that never return.
func (r *reader) timeTo(offset int64, now time.Time) float64 {
	perOffset := float64(now.Sub(r.older.at)+time.Millisecond) / float64(max(r.offset-r.older.offset, 1))
	return float64(now.Sub(r.at)) + float64(max(offset-r.offset, 0))*perOffset
}

// active reports whether the reader's silence is no longer than its habit explains.
func (r *reader) active(now time.Time) bool { return now.Sub(r.at) < minSilence+2*r.pause }

// readers is the consumers of one bucket.
type readers struct {
	list []reader
}

// track notes the position of a part's reader after a take.
func (l *logCache) track(id uint64, p *Part, now time.Time) {
	r := &l.readers[p.Bucket.Index]
	i := slices.IndexFunc(r.list, func(r reader) bool { return r.id == id })
	known := i >= 0 && p.Offset >= r.list[i].fetched
	if i < 0 && p.Lane != nil {
		i = r.succeed(id, p)
		known = i >= 0
	}
	if i < 0 {
		if len(r.list) == maxLaneReaders || len(r.list) == maxReaders && !l.key.lanes {
			oldest := slices.MinFunc(r.list, func(a, b reader) int { return a.at.Compare(b.at) })
			r.list = slices.DeleteFunc(r.list, func(r reader) bool { return r.id == oldest.id })
		}
		i, r.list = len(r.list), append(r.list, reader{id: id, at: now})
	}
	own, here := &r.list[i], milestone{p.Offset, now}
	if !known {
		l.joined = now
		own.older = here
		own.newer = here
	} else if now.Sub(own.newer.at) >= speedWindow {
		own.older, own.newer = own.newer, here
	}
	own.pause = max(own.pause-now.Sub(own.at)/2, now.Sub(own.at))
	if p.Lane != nil {
		own.laneID = p.laneID()
	}
	own.fetched = p.Offset
	own.offset = p.reached.offset
	own.behind = p.reached.offset < l.bounds.end
	own.at = now
	if own.behind {
		l.setLagging(true)
	}
}

// succeed lets a new reader of a lane replace one that was lately sent the same records, and returns its index; -1 if there is none. That
// follows each hand-over and each new connection. If the other is of a second group instead, it returns with its next fetch.
func (r *readers) succeed(id uint64, p *Part) int {
	i := slices.IndexFunc(r.list, func(o reader) bool {
		return (o.order == p.Order || o.slots == keyrange.Whole()) && o.slots.Covers(p.Ranges[0]) && o.older.offset <= p.Offset && p.Offset < o.offset
	})
	if i >= 0 {
		r.list[i].id = id
	}
	return i
}

// rewind takes a reader back to the first segment of a result that is not delivered.
func (l *logCache) rewind(id uint64, p *Part) {
	list := l.readers[p.Bucket.Index].list
	if i := slices.IndexFunc(list, func(r reader) bool { return r.id == id }); i >= 0 && p.pinned != nil {
		list[i].offset = max(p.Offset, p.pinned[0].first)
	}
}

// expireReaders forgets silent readers, and stops counting the log as lagging once the others are at its end.
func (l *logCache) expireReaders(now time.Time) {
	behind := false
	for i := range l.readers {
		r := &l.readers[i]
		r.list = slices.DeleteFunc(r.list, func(r reader) bool { return now.Sub(r.at) >= readerTimeout })
		behind = behind || slices.ContainsFunc(r.list, func(r reader) bool { return r.behind })
	}
	l.setLagging(behind)
}

func (l *logCache) setLagging(lagging bool) {
	switch {
	case lagging && !l.lagging:
		l.cache.lagging.Add(1)
	case !lagging && l.lagging:
		l.cache.lagging.Add(-1)
	}
	l.lagging = lagging
}

// dueIn estimates the time until a reader of a bucket needs the offsets from first up to next; never if none has them ahead.
func (l *logCache) dueIn(bucket int, first, next int64, now time.Time) time.Duration {
	due := never
	for i := range l.readers[bucket].list {
		if r := &l.readers[bucket].list[i]; r.offset < next {
			due = min(due, time.Duration(min(r.timeTo(first, now), float64(never/2))))
		}
	}
	return due
}
