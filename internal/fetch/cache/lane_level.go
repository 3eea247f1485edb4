package cache

import (
	"math"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/fetch/split"
)

// With the same number of records for each lane of a consumer, the narrow ones would run ahead, and each would have a deep backlog read
// for itself. So these lanes pool their limits, and get the records with the lowest offsets, as one partition would.

// pool is the lanes of a fetch that are Pooled and have a deep backlog in one log.
type pool struct {
	log   *logCache
	lanes []pooledLane // at least two
	// awaited is the offset of the one read for which the higher lanes wait; -1: none yet. A quiet lane may need any number of reads.
	awaited int64
}

type pooledLane struct {
	*Part
	// The cached records from its offset up to next have been counted. With ended, no further ones are.
	ended   bool
	next    int64
	records int
	room    int // uncompressed bytes that its result can take beyond them
}

// poolsOf needs the logs of the parts.
func poolsOf(parts []Part) (pools []pool) {
	for i := range parts {
		p := &parts[i]
		if p.Lane == nil || !p.reads() {
			continue
		}
		p.maxRecords = p.Lane.MaxRecords
		if !p.Lane.Pooled || !p.log.farFromEnd(p.Offset) {
			continue
		}
		j := slices.IndexFunc(pools, func(o pool) bool { return o.log == p.log })
		if j < 0 {
			j = len(pools)
			pools = append(pools, pool{log: p.log, awaited: -1})
		}
		pools[j].lanes = append(pools[j].lanes, pooledLane{Part: p})
	}
	return slices.DeleteFunc(pools, func(o pool) bool { return len(o.lanes) == 1 })
}

// farFromEnd reports whether the log from an offset on exceeds its share of the cache. The lock is not held.
func (l *logCache) farFromEnd(offset int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.bounds != nil && float64(l.bounds.end-offset)*l.sizes.perOffset() > float64(l.cache.share())
}

// level sets the maxRecords of the lanes.
func (o *pool) level(total limits, now time.Time) {
	l := o.log
	l.mu.Lock()
	defer l.mu.Unlock()
	allowed := 0
	for i, p := range o.lanes {
		allowed += min(p.Lane.MaxRecords, total.laneRecords-allowed)
		room := float64(min(p.MaxBytes, maxSelectedBytes)) * l.lane(p.Ranges[0]).expectedShrinking(total)
		o.lanes[i] = pooledLane{Part: p.Part, next: p.Offset, room: int(room)}
	}
	found := o.count(allowed, now)
	served := min(1, float64(allowed)/float64(max(found, 1)))
	for _, p := range o.lanes {
		p.maxRecords = int(math.Ceil(served * float64(p.records)))
		if p.Lane.Due || p.ended { // a lane that yields has nothing read
			p.maxRecords = max(p.maxRecords, 1)
		}
	}
}

// count counts the lanes' records, segment by segment from the lowest, until they fill a response or the next have to be read.
func (o *pool) count(allowed int, now time.Time) (found int) {
	for p := o.lowest(); p != nil; p = o.lowest() {
		s := o.log.buckets[0].find(p.next, o.log.readAfter(now))
		if s == nil || s.memory == nil || p.next >= p.Lane.End {
			p.ended = true
			if o.readable(p) && (found > 0 || o.await(p.next)) {
				break
			}
			continue
		}
		records, full := o.countIn(s)
		found += records
		if found > 0 && (full || found >= allowed) {
			break
		}
	}
	return found
}

// lowest returns nil once all lanes have ended.
func (o *pool) lowest() (lowest *pooledLane) {
	for i := range o.lanes {
		p := &o.lanes[i]
		p.next = o.log.skipEmpty(o.log.lane(p.Ranges[0]), position{p.next, -1}).offset
		if !p.ended && (lowest == nil || p.next < lowest.next) {
			lowest = p
		}
	}
	return lowest
}

// countIn counts a segment's records for the lanes that have reached it. full says that the result of one cannot take them all.
func (o *pool) countIn(s *segment) (records int, full bool) {
	for i := range o.lanes {
		p := &o.lanes[i]
		if p.ended || p.next >= s.next {
			continue
		}
		all := s.index.SelectWithin(p.Ranges, split.Window{From: p.next, Before: p.Lane.End, Records: math.MaxInt}, math.MaxInt, false)
		p.next, p.ended = s.next, all.Missing
		p.records += all.Records
		p.room -= all.Size
		records += all.Records
		full = full || p.room < 0
	}
	return records, full
}

// readable reports whether a read can be expected to take a lane further.
func (o *pool) readable(p *pooledLane) bool {
	b, r := o.log.bounds, o.log.reads[p.next]
	return b != nil && b.logStart <= p.next && p.next < min(b.end, p.Lane.End) && (r == nil || r.code == 0)
}

// await reports whether the higher lanes wait for the read of an offset.
func (o *pool) await(offset int64) bool {
	if o.awaited < 0 {
		o.awaited = offset
	}
	return o.awaited == offset
}
