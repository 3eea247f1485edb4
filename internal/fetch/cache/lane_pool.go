package cache

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/fetch/split"
)

// This file gives a consumer its oldest records first. Say that it has a wide lane and a narrow one, and a response may have 20 records.
// With 10 for each, the narrow lane would reach the log end while the wide one is hours behind. So the lanes of a topic form a *pool*:
// before each pass, it hands the 20 records out in small steps, each time to the lane that is furthest behind. Within a log that is the
// lane with the lowest offset. Among logs it is the one with the oldest timestamp. A lane that gets no step *yields*.
//
// The invariants are:
//
//   - Only a lane that can be served now keeps others waiting, or one whose next records are being read.
//   - The lanes of a log wait for one read in each fetch, since a quiet lane may need any number. Those of other logs wait for it at most
//     recordsWait, since its leader may be slow.
//   - Lanes that add up to more than a partition have a pool for each log. On Kafka their consumer could handle several in parallel.
//   - Timestamps are the producers' and may be wrong. They decide only the order of partitions, and a lane that is Due never yields.

// poolSteps is the number of steps in a full response. A lane gets ahead of the others by at most one step.
const poolSteps = 64

// pool has Pooled lanes of one topic in a fetch, by log.
type pool []pooledLog

type pooledLog struct {
	lanes   []pooledLane
	awaited int64 // the offset of the one read for which its lanes wait; -1: none yet
	skipped bool  // in this pass they wait, and those of other logs do not
}

// pooledLane is a lane during a pass. Its records below next have been handed out.
type pooledLane struct {
	*Part
	next  int64
	taken int // uncompressed bytes
	ended bool

	// What [pooledLane.locate] has found at next:
	index      *split.Index // nil: the records have to be read
	indexEnd   int64
	readSince  time.Time // when the read was sent; zero: it was not
	logEnd     int64
	shrinks    float64
	sharedRoom int
}

// poolsOf needs the logs of the parts, and their partitions.
func poolsOf(parts []Part) (pools []pool) {
	for i := range parts {
		p := &parts[i]
		if p.Lane == nil || !p.reads() {
			continue
		}
		p.maxRecords = p.Lane.MaxRecords
		if !p.Lane.Pooled {
			continue
		}
		j := slices.IndexFunc(pools, func(o pool) bool {
			first := o[0].lanes[0]
			return first.log == p.log || first.Bucket.TopicID == p.Bucket.TopicID && p.partitions <= 1
		})
		if j < 0 {
			j, pools = len(pools), append(pools, nil)
		}
		k := slices.IndexFunc(pools[j], func(o pooledLog) bool { return o.lanes[0].log == p.log })
		if k < 0 {
			k, pools[j] = len(pools[j]), append(pools[j], pooledLog{awaited: -1})
		}
		pools[j][k].lanes = append(pools[j][k].lanes, pooledLane{Part: p})
	}
	return slices.DeleteFunc(pools, func(o pool) bool { return len(o) == 1 && len(o[0].lanes) == 1 })
}

// handOut sets the maxRecords of the lanes. waits says that it has stopped for a read, on which other logs may wait only briefly.
func (o pool) handOut(total limits, arrived, now time.Time) (waits bool) {
	allowed := 0
	for p := range o.eachLane {
		allowed += min(p.Lane.MaxRecords, total.laneRecords-allowed)
		p.maxRecords = 0
		*p = pooledLane{Part: p.Part, next: p.Offset}
		p.locate(total, now)
	}
	steps := poolSteps
	if total.fill { // the consumer may pay for each lane of a response, so a lane keeps its turn until it has no more
		steps = 1
	}
	var log *pooledLog
	var p *pooledLane
	for records, bytes := 0, 0; records < allowed; {
		if !total.fill || p == nil || p.ended || log.skipped {
			if log, p = o.oldest(); p == nil {
				break
			}
		}
		if p.index == nil {
			p.maxRecords = max(p.maxRecords, 1) // a lane that yields has nothing read
			if records == 0 && !log.await(p.next) {
				p.ended = true
				continue
			}
			if now.Sub(arrived) < recordsWait && (p.readSince.IsZero() || now.Sub(p.readSince) < recordsWait) {
				waits = len(o) > 1
				break
			}
			log.skipped = true
			continue
		}
		shared := min(p.sharedRoom, int(float64(min(total.bytes, maxSelectedBytes))*p.shrinks))
		own := int(float64(p.MaxBytes)*p.shrinks) - p.taken
		step := split.Window{From: p.next, Before: p.Lane.End, Records: min(max(allowed/steps, 1), allowed-records), Merged: total.merged}
		s := p.index.SelectWithin(p.Ranges, step, min(shared/steps, shared-bytes, own), true)
		if records > 0 && s.Size > min(shared-bytes, own) {
			if !total.fill || s.Size > shared-bytes {
				break
			}
			p.ended = true
			continue
		}
		records, bytes = records+s.Records, bytes+s.Size
		p.advance(s, total, now)
	}
	for i := range o {
		o[i].skipped = false
	}
	for p := range o.eachLane {
		if p.Lane.Due || p.ended {
			p.maxRecords = max(p.maxRecords, 1)
		}
	}
	return waits
}

func (o pool) eachLane(yield func(*pooledLane) bool) {
	for i := range o {
		for j := range o[i].lanes {
			if !yield(&o[i].lanes[j]) {
				return
			}
		}
	}
}

// oldest returns the lane that is furthest behind; nil once all have ended.
func (o pool) oldest() (log *pooledLog, oldest *pooledLane) {
	for i := range o {
		var lowest *pooledLane
		for j := range o[i].lanes {
			if p := &o[i].lanes[j]; !p.ended && !o[i].skipped && (lowest == nil || p.next < lowest.next) {
				lowest = p
			}
		}
		if lowest != nil && (oldest == nil || lowest.before(oldest)) {
			log, oldest = &o[i], lowest
		}
	}
	return log, oldest
}

// before compares lanes of different logs. Records that have not been read may be the oldest. Of equal timestamps, the larger lag wins.
func (p *pooledLane) before(o *pooledLane) bool {
	if p.index == nil || o.index == nil {
		return o.index != nil
	}
	own, other := p.index.TimeAt(p.next), o.index.TimeAt(o.next)
	return own < other || own == other && p.logEnd-p.next > o.logEnd-o.next
}

// advance hands the lane a step.
func (p *pooledLane) advance(s split.Selection, total limits, now time.Time) {
	p.maxRecords += s.Records
	p.taken += s.Size
	switch {
	case s.Missing:
		p.ended = true
	case s.Whole:
		p.next = p.indexEnd
		p.locate(total, now)
	default:
		p.next = s.Last + 1
	}
}

// locate finds the lane's next records, or ends the lane if it cannot be served further. The lock is not held.
func (p *pooledLane) locate(total limits, now time.Time) {
	l := p.log
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.removed {
		l.followWatch()
	}
	l.indexBy(p.Order)
	b, state := l.bounds, l.lane(p.laneID())
	p.next, p.index = l.skipEmpty(state, position{p.next, -1}).offset, nil
	p.ended = b == nil || now.Sub(b.verified) >= l.patience(MaxStale) || b.refuses(p.Part) != 0 || p.next < b.logStart || p.next >= min(b.end, p.Lane.End)
	if p.ended {
		return
	}
	p.logEnd, p.readSince = b.end, time.Time{}
	p.shrinks, p.sharedRoom = state.expectedShrinking(total), p.limitsShared()*l.kafkaBytes(p.Part)
	if s := l.buckets[0].find(p.next, l.readAfter(now)); s != nil && s.memory != nil {
		p.index, p.indexEnd = s.indexOf(p.Part), s.next
	} else if r := l.reads[p.next]; r != nil {
		p.readSince, p.ended = r.sent, r.code != 0
	}
}

// await reports whether the log's lanes wait for the read of an offset.
func (o *pooledLog) await(offset int64) bool {
	if o.awaited < 0 {
		o.awaited = offset
	}
	return o.awaited == offset
}
