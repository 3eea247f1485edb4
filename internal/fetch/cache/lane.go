package cache

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/fetch/split"
	"github.com/coordinatord/coordinatord/keyrange"
)

// NoEnd is the [Lane.End] of a lane that is served up to the end of its log.
const NoEnd = math.MaxInt64

// Lane makes a [Part] with one key range a partition of a plain consumer. Beyond the end of the log it waits for the coordinator, which
// revokes the lanes of a truncated log.
type Lane struct {
	// End withholds the records and markers from this offset on.
	End int64
	// MaxRecords bounds the records of the result; at least 1.
	MaxRecords int
	// Pooled lets the lane share MaxRecords with others of its topic (lane_pool.go). While those are further behind it yields: it gets no
	// record, or one if it is Due.
	Pooled, Due bool
	// Whole says that the part is a real partition under its own number. Below the log start it is out of range, as at a broker.
	Whole bool
}

// laneState is what is known of one lane in the log of a leader epoch.
type laneState struct {
	empty emptyRanges
	// shrinks is the factor by which the next selection may be expected to shrink when it is encoded; below 1: not known.
	shrinks float64
	unread  map[uint64]unread // by reader
	gaps    gaps
}

func (s *laneState) expectedShrinking(limit limits) float64 {
	if !limit.compressed {
		return 1
	}
	return max(s.shrinks, 1)
}

// maxLaneStates bounds the key ranges of a log that have a state. Those of workers are cut anew at each rebalance.
const maxLaneStates = 4096

// lane returns the state of a key range.
func (l *logCache) lane(r laneID) *laneState {
	s := l.lanes[r]
	if s == nil {
		if l.lanes == nil || len(l.lanes) == maxLaneStates {
			l.lanes = make(map[laneID]*laneState)
		}
		s = new(laneState)
		l.lanes[r] = s
	}
	return s
}

// skipEmpty returns the first position at or after at where a lane may have, or may have had, a record.
func (l *logCache) skipEmpty(s *laneState, at position) position {
	for {
		next := s.empty.skip(l.buckets[0].empty.skip(at))
		if next == at {
			return at
		}
		at = next
	}
}

// collectLane is [logCache.collect] for a lane.
func (l *logCache) collectLane(p *Part, limit limits, now time.Time) {
	state, records := l.lane(p.laneID()), min(p.maxRecords, limit.laneRecords)
	from, shrinks := p.reached.offset, state.expectedShrinking(limit)
	room := l.laneRoom(p, limit)
	for p.reached.offset < p.Lane.End {
		s := l.buckets[0].find(p.reached.offset, l.readAfter(now))
		if s == nil || s.memory == nil {
			break
		}
		s.used = l.cache.clock.Add(1)
		window := split.Window{From: p.reached.offset, Before: p.Lane.End, Records: records - p.LaneRecords, Merged: limit.merged}
		selection := s.indexOf(p).SelectWithin(p.Ranges, window, min(room, int(float64(limit.bytes-p.Size)*shrinks)), limit.first && p.Size == 0)
		room -= selection.Size
		p.addSelection(s, selection, int(math.Ceil(float64(selection.Size)/shrinks)))
		p.LaneRecords += selection.Records
		if selection.Missing {
			l.dropSegment(s) // so that it is read again
			break
		}
		if !selection.Whole {
			p.full, p.Limited = true, p.LaneRecords == records
			break
		}
		p.reached = l.skipEmpty(state, s.end())
	}
	if end := max(p.Lane.End, p.Offset); p.reached.offset > end {
		p.reached = position{end, -1}
	}
	if p.Size == 0 { // a client without markers fetches this offset until it gets a record
		state.empty.add(emptyRange{from, p.reached})
	}
}

// laneRoom returns the uncompressed bytes that a lane may take, after other lanes of the topic have taken some. A consumer with an overhead
// leaves a small rest unused: it may pay for each lane of a response as for a full batch.
func (l *logCache) laneRoom(p *Part, limit limits) int {
	one := l.kafkaBytes(p)
	if rest := p.limitsShared()*one - limit.laneBytesTaken; !limit.fill || rest >= one/4 {
		return min(rest, one)
	}
	return 0
}

// kafkaBytes returns the uncompressed size of the whole batches that Kafka fits into a part's limit.
func (l *logCache) kafkaBytes(p *Part) int {
	stored := int64(p.MaxBytes)
	if batch := l.sizes.stored / max(l.sizes.batches, 1); 0 < batch && batch < stored {
		stored -= stored % batch
	}
	return int(float64(stored) * float64(l.sizes.plain) / float64(max(l.sizes.stored, 1)))
}

// limitsShared returns the multiple of MaxBytes that a lane shares with the others of its topic. Together they get no more records than
// Kafka fits into the limits of the partitions that they add up to, or a poll would be longer than any on Kafka.
func (p *Part) limitsShared() int { return max(int(p.partitions), 1) }

// addUpLanes sets the partitions of the parts.
func addUpLanes(parts []Part) {
	slots := make(map[[16]byte]uint64)
	for i := range parts {
		if p := &parts[i]; p.Lane != nil {
			slots[p.Bucket.TopicID] += p.Ranges[0].Size()
		}
	}
	for i := range parts {
		parts[i].partitions = float64(slots[parts[i].Bucket.TopicID]) / float64(keyrange.Whole().Size())
	}
}

func (f *Fetch) countLaneBytes(p *Part) {
	if p.Lane == nil || p.Size == 0 {
		return
	}
	if f.laneBytes == nil {
		f.laneBytes = make(map[[16]byte]int)
	}
	for _, selection := range p.selected {
		f.laneBytes[p.Bucket.TopicID] += selection.Size
	}
}

// withheld reports whether a lane's result ends where no read can add to it.
func (p *Part) withheld(b *bounds) bool {
	return p.Lane != nil && (p.maxRecords == 0 || p.reached.offset >= p.Lane.End || p.reached.offset > b.high)
}

// reads reports whether a part has a log.
func (p *Part) reads() bool { return p.Refused == 0 && !p.Blank }

// Filtered reports whether a part is that of a worker.
func (p *Part) Filtered() bool { return p.Ranges != nil && p.Lane == nil }

// readerOf tells the lanes of one consumer apart: each has a position of its own in the same log.
func (f *Fetch) readerOf(p *Part) uint64 {
	if p.Lane == nil {
		return f.Reader
	}
	return f.Reader<<16 | uint64(uint16(p.Partition))
}

// inTurn yields the parts in the order in which they take their records.
func (f *Fetch) inTurn(yield func(*Part) bool) {
	for i := range f.Parts {
		if f.order != nil {
			i = f.order[i]
		}
		if !yield(&f.Parts[i]) {
			return
		}
	}
}

// compareTurns puts the lowest lane first among equal turns. A job that polls once has no earlier turns, and must not always leave out the
// same lanes.
func compareTurns(a, b *Part) int {
	laneOffset := func(p *Part) int64 {
		if p.Lane == nil {
			return 0
		}
		return p.Offset
	}
	return cmp.Or(cmp.Compare(a.Turn, b.Turn), cmp.Compare(laneOffset(a), laneOffset(b)))
}

// orderOf returns the indexes of parts by their turns; nil if that is their own order.
func orderOf(parts []Part) []int {
	sorted := true
	for i := 1; i < len(parts) && sorted; i++ {
		sorted = compareTurns(&parts[i-1], &parts[i]) <= 0
	}
	if sorted {
		return nil
	}
	order := make([]int, len(parts))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int { return compareTurns(&parts[a], &parts[b]) })
	return order
}

// HasRecords reports whether the result has more than a marker.
func (p *Part) HasRecords() bool { return p.after > p.Offset }

// CaughtUp reports whether the result leaves no record that the part could be served now.
func (p *Part) CaughtUp() bool { return !p.full && !p.backlog }

// EndAtLastRecord gives a lane's result the bounds of a log that ends with it, if it has the lane's last record and no marker. Applications
// compare a record's offset with the high watermark to learn that they have caught up.
func (p *Part) EndAtLastRecord() {
	if p.HasRecords() && !p.marked && p.reached.offset >= p.High {
		p.High, p.LastStable = min(p.High, p.after), min(p.LastStable, p.after)
	}
}

// Reached returns the offset that the result takes its reader to at most.
func (p *Part) Reached() int64 {
	if p.marked {
		return p.reached.offset
	}
	return p.after
}
