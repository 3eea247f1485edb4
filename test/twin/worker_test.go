package twin

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/keyrange"
)

// worker reads key ranges of the real partitions with filtered fetches. It has no twin: its responses are compared with the ledger.
type worker struct {
	client
	ranges  []keyrange.Range
	offsets [mostPartitions]int64
}

func newWorkers() []*worker {
	workers := make([]*worker, 6)
	for i := range workers {
		workers[i] = &worker{id: uint64(readerCount + i), daemon: i / 4, view: lenientView, committed: i%4 == 3}
		if i != 1 {
			workers[i].software = "kgo"
		}
	}
	return workers
}

// drawRanges returns up to three ranges, from a half of the slots down to one that hardly any key has.
func drawRanges(rng *rand.Rand) (ranges []keyrange.Range) {
	bits := pick(rng, 31, 30, 29, 26, 4)
	for range 1 + rng.IntN(3) {
		lo := rng.Uint32() >> bits << bits
		ranges = append(ranges, keyrange.Range{Lo: lo, Hi: lo + (1<<bits - 1)})
	}
	slices.SortFunc(ranges, func(a, b keyrange.Range) int { return cmp.Compare(a.Lo, b.Lo) })
	return slices.Compact(ranges)
}

// drawFiltered returns a request with any limits. The worker may change its ranges and seek before it.
func (r *run) drawFiltered(rng *rand.Rand, w *worker) *request {
	if w.ranges == nil || rng.IntN(3) == 0 {
		w.ranges = drawRanges(rng)
	}
	for p, h := range r.logs {
		if inside := h.start + rng.Int64N(h.end-h.start+1); rng.IntN(4) == 0 {
			w.offsets[p] = pick(rng, inside, inside, inside, h.start, h.end, max(0, h.start-1), h.end+1)
		}
	}
	req, large := r.filteredRequest(w, pick(rng, r.waits...), rng.IntN(2) == 0), int32(r.largeBatch)
	rng.Shuffle(len(req.partitions), func(i, j int) { req.partitions[i], req.partitions[j] = req.partitions[j], req.partitions[i] })
	req.minBytes = pick[int32](rng, 0, 1, 1, 1, 500)
	req.optional = req.minBytes > 0 && req.wait >= 100*time.Millisecond && rng.IntN(3) == 0
	if rng.IntN(2) == 0 {
		req.maxBytes = pick(rng, 0, 100, 1000, large, unlimited)
		for i := range req.partitions {
			req.partitions[i].maxBytes = pick(rng, 0, 100, 1000, large, unlimited)
		}
	}
	return req
}

// filteredRequest returns a request without limits for all real partitions.
func (r *run) filteredRequest(w *worker, wait time.Duration, epochs bool) *request {
	req := &request{client: w.client, wait: wait, minBytes: 1, maxBytes: unlimited, ranges: w.ranges}
	for p, h := range r.logs {
		part := requestPartition{int32(p), w.offsets[p], -1, unlimited}
		if epochs {
			part.epoch = h.epoch
		}
		req.partitions = append(req.partitions, part)
	}
	return req
}

// filter has a worker fetch once, read to the end, or both and then wait there during operations.
func (r *run) filter(rng *rand.Rand, w *worker, during []op) {
	r.receiveFiltered(w, r.sendFiltered(r.drawFiltered(rng, w)))
	if len(during) == 0 && rng.IntN(3) > 0 {
		return
	}
	atEnd := func(p requestPartition) bool {
		h := r.logs[p.partition]
		return h.limit(w.committed) <= p.offset && p.offset <= h.end
	}
	for progress, epochs := time.Now(), rng.IntN(2) == 0; ; {
		req := r.filteredRequest(w, 100*time.Millisecond, epochs)
		if req.partitions = slices.DeleteFunc(req.partitions, atEnd); len(req.partitions) == 0 {
			break
		}
		before := w.offsets
		if r.receiveFiltered(w, r.sendFiltered(req)); w.offsets != before {
			progress = time.Now()
		} else if time.Sleep(100 * time.Millisecond); time.Since(progress) > patience {
			r.differs("worker %d stands still before the end: %+v", w.id, req.partitions)
		}
	}
	if len(during) > 0 {
		x := r.sendFiltered(r.filteredRequest(w, slices.Max(r.waits), rng.IntN(2) == 0))
		r.applyDuring(x, during)
		r.receiveFiltered(w, x)
	}
}

func (r *run) sendFiltered(req *request) *exchange {
	x := &exchange{request: req}
	for _, p := range req.partitions {
		x.ends = append(x.ends, r.logs[p.partition].limit(req.committed))
	}
	r.send(x, 1) // the port of any broker serves lanes, and this one always runs
	return x
}

// receiveFiltered judges a response, and moves the worker's offsets.
func (r *run) receiveFiltered(w *worker, x *exchange) {
	for i, v := range r.judgeRanges(x) {
		p := x.partitions[i]
		w.offsets[p.partition] = v.next
		if h := r.logs[p.partition]; x.responses[i].code == codeOutOfRange {
			w.offsets[p.partition] = min(max(p.offset, h.start), h.end)
		}
		r.tally.seen[eventFiltered] += len(v.records)
		if v.progress {
			r.tally.seen[eventProgress]++
		}
	}
}

// judgeRanges awaits the response for a worker or for lanes, and fails the test at a difference that has no allowance.
func (r *run) judgeRanges(x *exchange) []verdict {
	<-x.done
	r.noteLeaders()
	r.note("client %d: fetch %v %v committed=%t wait=%v min=%d max=%d at daemon %d took %v", x.id, x.ranges, x.lanes, x.committed, x.wait, x.minBytes, x.maxBytes, x.daemon, x.took)
	verdicts := make([]verdict, len(x.partitions))
	for i, p := range x.partitions {
		resp := &x.responses[i]
		d, err := consume(resp, p.offset)
		r.note("  real partition %d from %d, epoch %d, max %d: code %d, %d records in %d bytes, position %d (epoch %d), log [%d, %d), stable %d",
			p.partition, p.offset, p.epoch, p.maxBytes, resp.code, len(d.records), len(resp.records), d.next, d.epoch, resp.start, resp.high, resp.stable)
		if err == nil {
			verdicts[i].basis, err = r.judgeFiltered(x, i, d)
		}
		if err != nil {
			r.differs("client %d, %v of real partition %d from offset %d: %v", x.id, x.rangesOf(i), p.partition, p.offset, err)
		}
		verdicts[i].delivery = d
	}
	if err := errors.Join(r.checkLimits(x, verdicts), r.checkFilteredWait(x, verdicts)); err != nil {
		r.differs("client %d: %v", x.id, err)
	}
	return verdicts
}

// checkFilteredWait checks that a fetch does not time out while the log has a record for it.
func (r *run) checkFilteredWait(x *exchange, verdicts []verdict) error {
	if x.wait < 5*time.Second || x.took < x.wait || x.minBytes > 1 || r.disturbed.After(x.sent) || x.changed.Sub(x.sent) > x.wait/2 {
		return nil
	}
	for i, p := range x.partitions {
		h := r.logs[p.partition]
		entries := h.inRanges(x.rangesOf(i), max(p.offset, h.start), h.limit(x.committed))
		if len(verdicts[i].records) > 0 || slices.ContainsFunc(entries, func(e entry) bool { return e.visible(x.committed) }) {
			return fmt.Errorf("the fetch waits %v, and real partition %d has records for it", x.took, p.partition)
		}
	}
	return nil
}

// judgeFiltered accepts a response that is right for the present log, or for one that the daemon may still take for it, and
// returns the leader epoch of that log.
func (r *run) judgeFiltered(x *exchange, i int, d delivery) (basis int32, err error) {
	p, code := x.partitions[i], x.responses[i].code
	h := r.logs[p.partition]
	basis, compare := h.epoch, r.compareFiltered
	if x.lanes != nil {
		compare = r.compareLane
	}
	if retriable(code) { // for a worker, the gateway has the broker serve the partition
		if p.epoch < 0 && x.sent.Sub(r.disturbed) > r.recovery {
			return basis, fmt.Errorf("error %d", code)
		}
		return basis, nil
	}
	allowed, err := compare(x, i, d, h.ledger)
	for _, past := range slices.Backward(h.past) {
		if err == nil || x.sent.Sub(past.until) > mostLate || p.epoch > past.epoch {
			break
		}
		l, why := past.ledger, allowLateEpoch
		if past.epoch == h.epoch {
			present := *h.ledger
			present.start = past.start
			l, why = &present, allowLateStart
		}
		if past.until.After(x.sent) {
			why = allowConcurrent
		}
		if late, pastErr := compare(x, i, d, l); pastErr == nil {
			allowed, err = late, nil
			basis = l.epoch
			r.tally.allow(why)
		}
	}
	r.tally.allow(allowed...)
	return basis, err
}

// compareFiltered returns how a response differs from a log, or the allowances that it needs.
func (r *run) compareFiltered(x *exchange, i int, d delivery, l *ledger) ([]allowance, error) {
	p, resp := x.partitions[i], &x.responses[i]
	switch {
	case resp.code == codeOutOfRange && (p.offset < l.start || p.offset > l.end || !x.changed.IsZero() && p.offset > x.ends[i]):
		return nil, nil
	case resp.code != 0:
		return nil, fmt.Errorf("error %d in the log [%d, %d)", resp.code, l.start, l.end)
	case d.batches == 0 && (resp.high < 0 || p.offset > l.end && x.failed()):
		return []allowance{allowNothingYet}, nil
	case p.epoch >= 0 && p.epoch != l.epoch:
		return nil, fmt.Errorf("a fetch under epoch %d is answered, and the leader's epoch is %d", p.epoch, l.epoch)
	case d.marked:
		return nil, errors.New("a worker gets a batch without records")
	case len(d.records) > 0 && d.records[0].offset < l.start:
		return nil, fmt.Errorf("the record at offset %d is deleted", d.records[0].offset)
	}
	if err := checkRangeEnd(x, i, d, l); err != nil {
		return nil, err
	}
	// Deleted records count too: a worker passes the log start without an error only if it misses none.
	return r.compareRecords(x, d, l, l.inRanges(x.ranges, p.offset, d.next))
}

// checkRangeEnd checks the position and the end that a response gives a worker or a lane.
func checkRangeEnd(x *exchange, i int, d delivery, l *ledger) error {
	p, resp := x.partitions[i], &x.responses[i]
	told := resp.high
	if x.committed {
		told = resp.stable
	}
	switch {
	case p.offset > l.end, d.next > max(l.limit(x.committed), p.offset), d.batches > 0 && d.next <= p.offset, resp.high > l.end:
		return fmt.Errorf("position %d, high watermark %d; the log has %d and %d", d.next, resp.high, l.end, l.limit(true))
	case x.lanes != nil && d.batches > 0 && !d.marked && d.next == told && l.firstOfLane(x.lanes[i], told, min(x.ends[i], l.limit(x.committed)), x.committed) == nil:
		// The log of a lane ends with its last record.
	case resp.high >= 0 && d.next >= told && told < min(x.ends[i], l.limit(x.committed)):
		return fmt.Errorf("the client is told the end at %d, which is not the end that Kafka had when the request came", told)
	}
	return nil
}

// inRanges returns the entries of some key ranges from one offset up to, but not including, another.
func (l *ledger) inRanges(ranges []keyrange.Range, from, to int64) (entries []entry) {
	for virtual := range l.entries {
		for _, e := range l.between(virtual, from, to) {
			var key []byte
			if e.key != nil {
				key = []byte(*e.key)
			}
			slot := keyrange.Slot(key, e.offset)
			if slices.ContainsFunc(ranges, func(r keyrange.Range) bool { return r.Lo <= slot && slot <= r.Hi }) {
				entries = append(entries, e)
			}
		}
	}
	slices.SortFunc(entries, func(a, b entry) int { return cmp.Compare(a.offset, b.offset) })
	return entries
}
