package cache

import (
	"context"
	"time"

	"github.com/coordinatord/coordinatord/internal/fetch"
)

// List returns up to most of the first records of a key range, below the effort's Until, without a gap. It ends early at deleted offsets,
// at an error, and with the effort, which must allow reads. committed leaves out aborted records.
func (c *Cache) List(ctx context.Context, log fetch.Log, committed bool, from fetch.Cursor, most int, effort Effort) (records []fetch.Record) {
	k := keyOf(fetch.Bucket{Log: log}, committed, 0)
	k.lanes = true
	r := reading{Effort: effort, log: c.log(k), began: time.Now()}
	for len(records) < most && from.From < r.Until {
		next := fetch.Unknown(from.From)
		r.open, r.awaited = []openCursor{{from, &next}}, nil
		if r.run(ctx) != 0 || !next.Found || next.Lost {
			break
		}
		from.From = next.Offset
		listed := r.listSegment(from, most-len(records))
		if len(listed) == 0 {
			break
		}
		records = append(records, listed...)
		from.From = listed[len(listed)-1].Offset + 1
	}
	return records
}

// listSegment returns the records of a cursor in the segment that has its offset; none if that has been evicted.
func (r *reading) listSegment(from fetch.Cursor, most int) (records []fetch.Record) {
	l := r.log
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.buckets[0].find(from.From, l.readAfter(time.Now()))
	if s == nil || l.bounds != r.bounds {
		return nil
	}
	for offset, slot := range s.indexFor(from.Order).Slots(from.Slots, from.From) {
		if len(records) == most || offset >= r.Until {
			break
		}
		records = append(records, fetch.Record{Offset: offset, Slot: slot})
	}
	return records
}
