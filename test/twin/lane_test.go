package twin

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/keyrange"
)

// lane is a key range of a real partition, which clients fetch under a number of its own.
type lane struct {
	partition, number int32
	slots             keyrange.Range
}

// laneReader is a plain consumer of all lanes. Like a worker it is compared with the ledger. The test is its coordinator, and takes it
// back after a truncation.
type laneReader struct {
	client
	cursors []*laneCursor
}

type laneCursor struct {
	lane
	offset int64
	basis  int32 // as in cursor
}

// newLaneReaders covers markers and isolation levels. Beside real daemons no reader has a group inside the log, so all name the strict view.
func newLaneReaders(lanes []lane, model bool) []*laneReader {
	readers := make([]*laneReader, 8)
	for i := range readers {
		rd := &laneReader{id: uint64(2*readerCount + i), daemon: i % daemonCount, view: lenientView, committed: i&1 != 0}
		if i&2 != 0 {
			rd.software = []string{"apache-kafka-java", "librdkafka"}[i/4]
		}
		if i&4 != 0 || !model {
			rd.view = strictView
		}
		for _, l := range lanes {
			rd.cursors = append(rd.cursors, &laneCursor{lane: l})
		}
		readers[i] = rd
	}
	return readers
}

// readLanes has a reader fetch once with any limits, read to the end, or both and then wait there during operations.
func (r *run) readLanes(rng *rand.Rand, rd *laneReader, during []op) {
	rng.Shuffle(len(rd.cursors), func(i, j int) { rd.cursors[i], rd.cursors[j] = rd.cursors[j], rd.cursors[i] })
	if c := rd.cursors[0]; rng.IntN(3) == 0 { // only back: after a truncation the daemon withholds records from positions that it has not served
		c.offset -= rng.Int64N(c.offset+1) / pick[int64](rng, 1, 16)
	}
	some := rd.cursors[:1+rng.IntN(len(rd.cursors))]
	req := r.laneRequest(rd, some, pick(rng, r.waits...))
	req.minBytes = pick[int32](rng, 0, 1, 1, 500)
	req.laneRecords = pick(rng, 1, 8, unlimited)
	if large := int32(r.largeBatch); rng.IntN(2) == 0 {
		req.maxBytes = pick(rng, 0, 100, 1000, large, unlimited)
		for i := range req.partitions {
			req.partitions[i].maxBytes = pick(rng, 0, 100, 1000, large, unlimited)
		}
	}
	r.receiveLanes(some, r.sendFiltered(req))
	if len(during) > 0 || rng.IntN(2) == 0 {
		r.drainLanes(rd)
	}
	if len(during) > 0 {
		x := r.sendFiltered(r.laneRequest(rd, rd.cursors, slices.Max(r.waits)))
		r.applyDuring(x, during)
		r.receiveLanes(rd.cursors, x)
	}
}

// drainLanes fetches until the reader has all records. One that takes markers must also reach the end of the log.
func (r *run) drainLanes(rd *laneReader) {
	atEnd := func(c *laneCursor) bool {
		h := r.logs[c.partition]
		from, limit := h.surviving(c.offset, c.basis), h.limit(rd.committed)
		return from >= limit || rd.software == "" && h.firstOfLane(c.lane, max(from, h.start), limit, rd.committed) == nil
	}
	for progress := time.Now(); ; {
		open := slices.DeleteFunc(slices.Clone(rd.cursors), atEnd)
		if len(open) == 0 {
			return
		}
		req := r.laneRequest(rd, open, 100*time.Millisecond)
		if r.receiveLanes(open, r.sendFiltered(req)) {
			progress = time.Now()
			continue
		}
		if time.Since(progress) > patience+r.recovery {
			r.differs("lane reader %d stands still before the end: %+v at %+v", rd.id, req.lanes, req.partitions)
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// laneRequest returns a request without limits.
func (r *run) laneRequest(rd *laneReader, cursors []*laneCursor, wait time.Duration) *request {
	req := &request{client: rd.client, wait: wait, minBytes: 1, maxBytes: unlimited, laneRecords: unlimited}
	for _, c := range cursors {
		h := r.logs[c.partition]
		c.offset = h.surviving(c.offset, c.basis)
		c.basis = h.epoch
		req.lanes = append(req.lanes, c.lane)
		req.partitions = append(req.partitions, requestPartition{c.partition, c.offset, -1, unlimited})
	}
	return req
}

// receiveLanes judges a response, and moves the cursors. It tells whether any has moved.
func (r *run) receiveLanes(cursors []*laneCursor, x *exchange) (progress bool) {
	records := 0
	for i, v := range r.judgeRanges(x) {
		c, before := cursors[i], cursors[i].offset
		c.offset = v.next
		c.basis = min(c.basis, v.basis)
		if x.responses[i].code == codeOutOfRange {
			c.offset = r.logs[c.partition].start
		}
		records += len(v.records)
		progress = progress || c.offset != before
	}
	if r.exact && records > x.laneRecords {
		r.differs("lane reader %d gets %d records, of at most %d", x.id, records, x.laneRecords)
	}
	r.tally.seen[eventLaneRecord] += records
	return progress
}

// compareLane returns how a response differs from a log, or the allowances that it needs.
func (r *run) compareLane(x *exchange, i int, d delivery, l *ledger) (allowed []allowance, err error) {
	p, resp := x.partitions[i], &x.responses[i]
	missed := l.firstOfLane(x.lanes[i], p.offset, l.start, x.committed)
	switch failed := resp.code != 0; {
	case failed && (resp.code != codeOutOfRange || p.offset >= l.start):
		return nil, fmt.Errorf("error %d in the log [%d, %d)", resp.code, l.start, l.end)
	case failed && x.view == lenientView:
		return nil, fmt.Errorf("OFFSET_OUT_OF_RANGE, although the group is inside the log at %d", l.start)
	case failed && missed != nil:
		r.tally.seen[eventLaneLoss]++
		return nil, nil
	case failed && len(l.inRanges(x.rangesOf(i), p.offset, l.start)) > 0:
		return []allowance{allowInvisibleDeleted}, nil
	case failed:
		return []allowance{allowLaneFails}, nil
	case d.batches == 0 && (resp.high < 0 || p.offset > l.end): // beyond the end a lane waits for its coordinator
		return []allowance{allowNothingYet}, nil
	case missed != nil && resp.high < 0 && d.next <= missed.offset:
		allowed = append(allowed, allowNothingYet)
	case missed != nil && x.view == strictView:
		return nil, fmt.Errorf("no error, and the log start has passed every lane and the unread record at %d", missed.offset)
	case missed != nil && d.batches > 0:
		allowed = append(allowed, allowLaneGoesOn)
	}
	if d.progress || d.marked && x.software == "" {
		return nil, fmt.Errorf("the client %q gets a marker that it may not know", x.software)
	}
	if err := checkRangeEnd(x, i, d, l); err != nil {
		return nil, err
	}
	late, err := r.compareRecords(x, d, l, l.inRanges(x.rangesOf(i), max(p.offset, l.start), d.next))
	return append(allowed, late...), err
}

// firstOfLane is [ledger.firstVisible] for a lane.
func (l *ledger) firstOfLane(of lane, from, to int64, committed bool) *entry {
	for _, e := range l.inRanges([]keyrange.Range{of.slots}, from, to) {
		if e.visible(committed) {
			return &e
		}
	}
	return nil
}

// auditLanes checks the search by which the leader advances and merges lanes: it passes no record, not even a deleted one.
func (r *run) auditLanes(rd *laneReader) {
	req := r.laneRequest(rd, rd.cursors, 0)
	for i, result := range r.daemons.(*modelDaemons).lookUp(req) {
		c := rd.cursors[i]
		if result.Code != 0 {
			continue
		}
		h, next := r.logs[c.partition], result.Next[0]
		r.note("lane reader %d: the search of %+v gives %+v", rd.id, *c, next.NextRecord)
		if e := h.firstOfLane(c.lane, c.offset, next.Offset, rd.committed); e != nil || next.Offset > max(c.offset, h.end) {
			r.differs("lane reader %d: %+v may advance to %d, past the end or the record %+v", rd.id, *c, next.Offset, e)
		}
		if next.Offset > c.offset {
			r.tally.seen[eventLaneAdvance]++
		}
	}
}
