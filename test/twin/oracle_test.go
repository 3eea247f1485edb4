package twin

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// The bounds that docs/guides/views.md promises.
const (
	mostLate = time.Second // for the leader epoch and the log start
	chunkAge = time.Minute // for compaction
)

// exchange is a Fetch request with its response.
type exchange struct {
	*request
	reader     *reader
	sent       time.Time
	ends       []int64 // of each partition's log when the request was sent
	passedGaps uint64  // the daemon's count before the request
	changed    time.Time
	took       time.Duration
	responses  []response
	done       chan struct{} // closed when there is a response
}

// failed tells whether a partition has an error, for which a response goes out at once.
func (x *exchange) failed() bool {
	return slices.ContainsFunc(x.responses, func(r response) bool { return r.code != 0 })
}

// verdict is a partition's response that the oracle has accepted.
type verdict struct {
	delivery
	basis int32 // the epoch of the log that it shows
	more  bool  // the twin has more records
	atEnd bool
}

// begin notes the state before a request; changing says that the log may change while it waits.
func (r *run) begin(rd *reader, req *request, changing bool) *exchange {
	x, deleted := &exchange{request: req, reader: rd}, changing
	for _, p := range req.partitions {
		h := r.logOf(p.partition)
		x.ends, deleted = append(x.ends, h.limit(req.committed)), deleted || p.offset < h.deleted
	}
	if deleted {
		x.passedGaps = r.daemons.passedGaps(req.daemon)
	}
	return x
}

// judge compares a response with the twin, and fails the test at a difference that has no allowance.
func (r *run) judge(x *exchange) []verdict {
	r.noteLeaders()
	r.note("%s: fetch wait=%v min=%d max=%d optional=%t at daemon %d took %v", x.reader.name, x.wait, x.minBytes, x.maxBytes, x.optional, x.daemon, x.took)
	r.noteGaps(x)
	verdicts := make([]verdict, len(x.partitions))
	for i, p := range x.partitions {
		resp := &x.responses[i]
		d, err := consume(resp, p.offset)
		r.note("  partition %d from %d, epoch %d, max %d: code %d, %d records in %d bytes, position %d (epoch %d), log [%d, %d), stable %d",
			p.partition, p.offset, p.epoch, p.maxBytes, resp.code, len(d.records), len(resp.records), d.next, d.epoch, resp.start, resp.high, resp.stable)
		if err == nil {
			verdicts[i], err = r.judgePartition(x, i, d)
		}
		if err != nil {
			r.differs("%v, partition %d from offset %d: %v", x.reader, p.partition, p.offset, err)
		}
	}
	if err := errors.Join(r.checkLimits(x, verdicts), r.checkWait(x, verdicts)); err != nil {
		r.differs("%v: %v", x.reader, err)
	}
	return verdicts
}

// judgePartition accepts a response that is right for the present log, or for one that the daemon may still take for it.
func (r *run) judgePartition(x *exchange, i int, d delivery) (verdict, error) {
	p, resp := x.partitions[i], &x.responses[i]
	h, c := r.logOf(p.partition), x.reader.cursors[p.partition]
	v := verdict{delivery: d, basis: h.epoch}
	if retriable(resp.code) {
		if p.epoch >= 0 && p.epoch < h.epoch {
			r.tally.seen[eventFenced]++
		} else {
			r.retry(x.reader, "Fetch", resp.code)
		}
		return v, nil
	}
	r.checkTwin(p.partition, p.offset, x.committed, len(d.records)+1)
	allowed, err := r.compare(x, i, d, h.ledger, min(x.ends[i], h.limit(x.committed)))
	if err == nil {
		r.tally.allow(allowed...)
		r.accept(x, i, &v)
		if h.surviving(p.offset, c.basis) < p.offset && v.batches > 0 {
			if c.epoch >= 0 && p.epoch >= 0 {
				return v, errors.New("the reader names leader epochs, and goes on in a log that was truncated below its position")
			}
			r.tally.allow(allowBlindTruncation)
		}
		return v, nil
	}
	for _, past := range slices.Backward(h.past) {
		if x.sent.Sub(past.until) > mostLate || p.epoch > past.epoch {
			break
		}
		l, end, why := past.ledger, x.ends[i], allowLateEpoch
		if past.epoch == h.epoch { // only the log start has moved
			present := *h.ledger
			present.start = past.start
			l, why = &present, allowLateStart
		} else if past.until.Before(x.sent) {
			end = unlimited // Kafka gave no end under that epoch after the request came
		}
		if allowed, pastErr := r.compare(x, i, d, l, end); pastErr == nil {
			if past.until.After(x.sent) {
				why = allowConcurrent
			}
			r.tally.allow(append(allowed, why)...)
			v.basis = l.epoch
			return v, nil
		}
	}
	return v, err
}

// checkTwin reads up to count records of the twin, from where a reader of the view is at an offset. They and the twin's error must be
// the ledger's, which makes each comparison with the ledger one with the twin.
func (r *run) checkTwin(partition int32, offset int64, committed bool, count int) {
	h := r.logOf(partition)
	if offset > h.end {
		return
	}
	at := h.twinOffset(partition, offset)
	resp := r.kafka.fetchTwin(partition, at, committed, 4096)
	if deleted := len(h.between(partition, offset, h.start)) > 0; deleted != (resp.code == codeOutOfRange) {
		r.broken("partition %d of the twin answers offset %d with code %d", partition, at, resp.code)
	} else if deleted {
		at = h.twinOffset(partition, h.start)
		resp = r.kafka.fetchTwin(partition, at, committed, 4096)
	}
	next, limit := max(offset, h.start), h.limit(committed)
	for count > 0 {
		d, err := consume(&resp, at)
		if err != nil || resp.code != 0 {
			r.broken("partition %d of the twin answers offset %d with code %d: %v", partition, at, resp.code, err)
		}
		for _, rec := range d.records {
			e := h.firstVisible(partition, next, h.end, committed)
			if e == nil || e.twinOffset != rec.offset || e.digest != rec.digest() {
				r.broken("partition %d of the twin has record %d at %d, the ledger %+v", partition, rec.id, rec.offset, e)
			}
			if e.offset >= limit {
				r.tally.allow(allowSharedStable)
				return
			}
			next, count = e.offset+1, count-1
		}
		if at = d.next; d.batches == 0 || at >= resp.high {
			if e := h.firstVisible(partition, next, limit, committed); e != nil {
				r.broken("partition %d of the twin ends at %d, without %+v", partition, at, e)
			}
			return
		}
		if count > 0 {
			resp = r.kafka.fetchTwin(partition, at, committed, int32(r.largeBatch))
		}
	}
}

// compare returns how a response differs from a log, or the allowances that it needs. A reader may be told no end below leastEnd.
func (r *run) compare(x *exchange, i int, d delivery, l *ledger, leastEnd int64) (allowed []allowance, err error) {
	p, resp := x.partitions[i], &x.responses[i]
	told := resp.high
	if x.committed {
		told = resp.stable
	}
	switch {
	case resp.code != 0 && resp.code != codeOutOfRange:
		return nil, fmt.Errorf("error %d", resp.code)
	// Only Kafka can confirm a position beyond the end, and a real one may be too slow for this response. A drain insists on the error.
	case resp.code == 0 && d.batches == 0 && (resp.high < 0 || p.offset > l.end && (x.failed() || !r.exact)):
		return []allowance{allowNothingYet}, nil
	case p.epoch >= 0 && p.epoch != l.epoch:
		return nil, fmt.Errorf("a fetch under epoch %d is answered, and the leader's epoch is %d", p.epoch, l.epoch)
	case p.offset > l.end && resp.code == 0:
		return nil, fmt.Errorf("no error, and the log ends at %d", l.end)
	case resp.code == codeOutOfRange && p.offset > min(l.end, r.endBefore(x, i)):
		return nil, nil
	case p.offset < l.start:
		if allowed, err = r.compareDeleted(x, i, d, l); err != nil || resp.code != 0 {
			return allowed, err
		}
	case resp.code != 0:
		return nil, fmt.Errorf("OFFSET_OUT_OF_RANGE in the log [%d, %d)", l.start, l.end)
	}
	limit := l.limit(x.committed)
	switch {
	case d.next < p.offset || d.batches > 0 && d.next == p.offset:
		return nil, fmt.Errorf("the batches end at %d", d.next)
	case d.next > max(limit, p.offset), resp.high > l.end, resp.stable > max(l.limit(true), r.logOf(p.partition).limit(true)):
		return nil, fmt.Errorf("position %d, high watermark %d, last stable offset %d; the log has %d and %d", d.next, resp.high, resp.stable, l.end, l.limit(true))
	case resp.high >= 0 && d.next >= told && told < leastEnd:
		return nil, fmt.Errorf("the reader is told the end at %d, which is not the end that Kafka had when the request came", told)
	case d.marked && x.software == "":
		return nil, errors.New("a client without a name gets a batch without records")
	}
	late, err := r.compareRecords(x, d, l, l.between(p.partition, max(p.offset, l.start), d.next))
	return append(allowed, late...), err
}

// compareRecords returns how the records of a response differ from the entries that it covers.
func (r *run) compareRecords(x *exchange, d delivery, l *ledger, entries []entry) (allowed []allowance, err error) {
	// A real Kafka may elect a leader unnoticed, so the ledger's epochs are certain only in the model.
	if r.exact && d.epoch >= 0 && d.epoch != l.epochAt(d.next-1) {
		return nil, fmt.Errorf("the last batch has the leader epoch %d, and offset %d was written under %d", d.epoch, d.next-1, l.epochAt(d.next-1))
	}
	got := d.records
	for _, e := range entries {
		switch delivered := len(got) > 0 && got[0].offset == e.offset; {
		case !delivered && e.visible(x.committed):
			if len(got) > 0 && got[0].offset < e.offset {
				return nil, fmt.Errorf("the twin does not have record %d, at offset %d", got[0].id, got[0].offset)
			}
			return nil, fmt.Errorf("the record at offset %d is skipped", e.offset)
		case !delivered:
			continue
		case got[0].digest() != e.digest:
			return nil, fmt.Errorf("record %d, at offset %d, is not the twin's", got[0].id, e.offset)
		case r.exact && got[0].epoch != l.epochAt(e.offset):
			return nil, fmt.Errorf("the record at offset %d has the leader epoch %d, not %d", e.offset, got[0].epoch, l.epochAt(e.offset))
		case got[0].codec != 0 && (got[0].codec != e.codec || x.software == "" && e.codec != codecGzip):
			return nil, fmt.Errorf("the record at offset %d has the codec %d, and had %d", e.offset, got[0].codec, e.codec)
		case e.aborted && x.committed:
			return nil, fmt.Errorf("the record at offset %d was aborted", e.offset)
		case !e.erased.IsZero() && x.sent.Sub(e.erased) > chunkAge:
			return nil, fmt.Errorf("the record at offset %d was erased by compaction %v ago", e.offset, x.sent.Sub(e.erased))
		case !e.erased.IsZero() && !slices.Contains(allowed, allowLateCompaction):
			allowed = append(allowed, allowLateCompaction)
		}
		if got[0].codec != 0 {
			r.tally.seen[eventCompressed]++
		}
		got = got[1:]
	}
	if len(got) > 0 {
		return nil, fmt.Errorf("the twin does not have record %d, at offset %d", got[0].id, got[0].offset)
	}
	return allowed, nil
}

// endBefore returns the lowest high watermark that a partition's log may have had since the request was sent.
func (r *run) endBefore(x *exchange, i int) int64 {
	if x.changed.IsZero() {
		return unlimited
	}
	return r.logOf(x.partitions[i].partition).surviving(x.ends[i], x.reader.cursors[x.partitions[i].partition].basis)
}

// compareDeleted judges the error, or its absence, of a fetch below the log start.
func (r *run) compareDeleted(x *exchange, i int, d delivery, l *ledger) ([]allowance, error) {
	p, failed := x.partitions[i], x.responses[i].code != 0
	c := x.reader.cursors[p.partition]
	missed := l.firstVisible(p.partition, p.offset, l.start, x.committed)
	if missed == nil && len(l.between(p.partition, max(p.offset, c.passed), l.start)) > 0 {
		return []allowance{allowInvisibleDeleted}, nil
	}
	if missed != nil && !failed && x.committed && !slices.ContainsFunc(l.between(p.partition, p.offset, l.start), func(e entry) bool {
		return e.visible(true) && !e.reopened
	}) {
		return []allowance{allowInvisibleDeleted}, nil
	}
	strict := r.exact && x.view == strictView
	uncounted := !r.gaps[gap{x.daemon, x.committed, p.partition, p.offset}] && d.batches > 0
	switch {
	case missed != nil && !failed && x.responses[i].high < 0 && d.next <= missed.offset:
		return []allowance{allowNothingYet}, nil
	case failed && r.exact && x.view == lenientView && missed != nil:
		return nil, fmt.Errorf("OFFSET_OUT_OF_RANGE, although the group is inside the log at %d", l.start)
	case missed != nil && failed:
		r.tally.seen[eventLoss]++
		return nil, nil
	case missed == nil && !failed:
		r.tally.seen[eventNoLoss]++
		return nil, nil
	case failed && r.exact && x.view == lenientView:
		return nil, fmt.Errorf("OFFSET_OUT_OF_RANGE, and no record of the partition was deleted up to the log start %d", l.start)
	case failed && r.mustKnowEmpty(x, p, l):
		return nil, fmt.Errorf("OFFSET_OUT_OF_RANGE, and the daemons have read that the partition has no record up to the log start %d", l.start)
	case failed:
		return []allowance{allowDoubtFails}, nil
	case missed.offset < r.logOf(p.partition).undeleted && (strict || uncounted):
		return []allowance{allowDoubtRewritten}, nil
	case strict:
		return nil, fmt.Errorf("no error for a group outside the log, and the record at %d was deleted unread", missed.offset)
	}
	if uncounted {
		return nil, fmt.Errorf("the record at %d was deleted unread, and there is neither an error nor a count of the gap", missed.offset)
	}
	return []allowance{allowGroupGoesOn}, nil
}

// accept notes the consequences of a response that shows the present log.
func (r *run) accept(x *exchange, i int, v *verdict) {
	p, resp := x.partitions[i], &x.responses[i]
	h, c := r.logOf(p.partition), x.reader.cursors[p.partition]
	if resp.code != 0 {
		r.tally.seen[eventOutOfRange]++
		return
	}
	if resp.omitted {
		r.tally.seen[eventOmitted]++
	}
	r.tally.seen[eventRecord] += len(v.records)
	limit := h.limit(x.committed)
	v.more = h.firstVisible(p.partition, max(v.next, h.start), limit, x.committed) != nil
	switch {
	case resp.high < 0 || v.more:
	case x.software == "": // it stays behind its last record
		v.atEnd = true
	case v.next >= limit && (resp.high == h.end || x.committed && resp.stable == limit):
		v.atEnd = true
		r.tally.seen[eventEnd]++
	}
	read := v.next
	if v.atEnd && x.changed.IsZero() {
		c.passed = limit
		if r.exact && x.took >= time.Second && x.maxBytes == unlimited && p.maxBytes == unlimited {
			read = max(read, limit) // the daemon had the time to find that there is nothing
		}
	}
	r.noteRead(x, p.partition, max(p.offset, h.start), read)
}

// retry judges a retriable error that the twin does not give.
func (r *run) retry(rd *reader, api string, code int16) {
	rd.stale = true
	r.noteLeaders()
	switch since := time.Since(r.disturbed); {
	case code == codeFencedEpoch && api != "Fetch": // the reader's metadata is old
	case !retriable(code) || since > r.recovery:
		r.differs("%v: %s fails with error %d, %v after the last election, growth or restart", rd, api, code, since)
	default:
		r.tally.allow(allowRetry)
	}
}
