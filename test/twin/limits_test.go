package twin

import (
	"fmt"
	"slices"
	"time"
)

// checkLimits checks that only the first batch of a response exceeds a limit (KIP-74). End markers of other partitions may precede it.
// Lanes take turns, so any of them may be the first.
func (r *run) checkLimits(x *exchange, verdicts []verdict) error {
	unbounded := x.maxBytes == unlimited && slices.ContainsFunc(x.partitions, func(p requestPartition) bool { return p.maxBytes == unlimited })
	turns := x.lanes != nil || r.budgeted && unbounded // any partition may have the first batch
	size, batches, first := 0, 0, true
	for i, p := range x.partitions {
		own, v := len(x.responses[i].records), verdicts[i]
		if own > int(p.maxBytes) && (!first || v.batches > 1) {
			return fmt.Errorf("partition %d has %d bytes, of at most %d", p.partition, own, p.maxBytes)
		}
		size += own
		batches += v.batches
		noData := v.batches == 0 || v.batches == 1 && (v.marked || v.control)
		first = first && (noData || turns && own <= int(p.maxBytes))
	}
	if size > int(x.maxBytes) && batches > 1 {
		return fmt.Errorf("the response has %d bytes in %d batches, of at most %d", size, batches, x.maxBytes)
	}
	return nil
}

func (v verdict) delivers() bool { return v.batches > 0 }

// checkWait checks that a fetch waits as long as at the twin.
func (r *run) checkWait(x *exchange, verdicts []verdict) error {
	size, delivered := 0, false
	var records, behind, gap bool // the twin has more records; the real log has more offsets; a marker ends a gap
	var quietGap bool             // a marker ends a gap that the daemon may not have known of
	var lateBytes int             // of markers that come only when the response is due; the twin has none to count
	limited := x.maxBytes < unlimited
	for i, v := range verdicts {
		p := x.partitions[i]
		h := r.logOf(p.partition)
		if x.responses[i].code != 0 {
			return nil
		}
		if x.responses[i].omitted && v.more && x.took >= 500*time.Millisecond && x.changed.IsZero() && !slices.ContainsFunc(verdicts, verdict.delivers) {
			return fmt.Errorf("partition %d is omitted after %v, and the twin has records", p.partition, x.took)
		}
		size, limited = size+len(x.responses[i].records), limited || p.maxBytes < unlimited
		end := h.limit(x.committed)
		if v.basis != h.epoch {
			end = x.responses[i].high // of the former log
		}
		records, behind = records || v.more, behind || v.next < end
		// A partition that may be omitted counts as at the end when its request came, so only a record ends its wait.
		marked := v.marked && p.offset < x.ends[i] && !x.optional
		quiet := h.seemsQuiet(p.offset, x.sent)
		quietGap, gap = quietGap || marked && quiet, gap || marked && !quiet
		if v.marked && len(v.records) == 0 && (x.optional || quiet) {
			lateBytes += len(x.responses[i].records)
		}
		delivered = delivered || len(v.records) > 0
	}
	short, waited := size < int(x.minBytes), x.took >= x.wait-time.Millisecond
	switch {
	case r.disturbed.After(x.sent):
	case short && !waited && (size == 0 || !behind):
		return fmt.Errorf("%d bytes come after %v; the twin waits %v for %d", size, x.took, x.wait, x.minBytes)
	case short && !waited:
		r.tally.allow(allowShortResponse)
	case !r.exact || !waited || x.wait < 5*time.Second:
	case size-lateBytes >= int(x.minBytes) && (gap || delivered), records && (!limited || size == 0):
		return fmt.Errorf("the fetch waits %v for %d bytes; the twin answers at once", x.took, size)
	case !short && quietGap:
		r.tally.allow(allowLateMarker)
	}
	return nil
}
