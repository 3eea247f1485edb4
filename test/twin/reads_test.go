package twin

import (
	"slices"
	"time"
)

// read is a range of a virtual partition that a daemon has shown to a reader. The reads are the least that the daemons know, so they
// bound their doubt about deleted offsets.
type read struct {
	from, to   int64
	committed  bool
	daemon     int
	replicated time.Time // at the latest
	truncated  bool      // an unclean election has cut the log since
}

func (r *run) noteRead(x *exchange, partition int32, from, to int64) {
	if from < to {
		r.reads[partition] = append(r.reads[partition], read{
			from: from, to: to, committed: x.committed, daemon: x.daemon, replicated: time.Now().Add(r.replication),
		})
	}
}

// gap is a position below the log start that a daemon has counted as passed without a proof. It does so once, for all readers.
type gap struct {
	daemon    int
	committed bool
	partition int32
	offset    int64
}

// noteGaps notes the positions for which the daemon's count may have risen during a fetch.
func (r *run) noteGaps(x *exchange) {
	deleted := slices.DeleteFunc(slices.Clone(x.partitions), func(p requestPartition) bool { return p.offset >= r.logOf(p.partition).deleted })
	if len(deleted) > 0 && r.daemons.passedGaps(x.daemon) > x.passedGaps {
		for _, p := range deleted {
			r.gaps[gap{x.daemon, x.committed, p.partition, p.offset}] = true
		}
	}
}

// forgetUnreplicated is called before a daemon ends. Only one that stops in order replicates its last reads.
func (r *run) forgetUnreplicated(daemon int, how kind) {
	now := time.Now()
	for _, h := range r.logs {
		if h.checked.After(now) {
			h.checked = now.Add(r.idle + r.recovery)
		}
	}
	for p, reads := range r.reads {
		r.reads[p] = slices.DeleteFunc(reads, func(rd read) bool {
			return rd.replicated.After(now) && (how == opKillAll || how != opRestart && rd.daemon == daemon)
		})
	}
}

// forgetTruncated is called after an unclean election has cut a real partition.
func (r *run) forgetTruncated(partition int32) {
	end, now := r.logs[partition].end, time.Now()
	for _, p := range r.layout.reals[partition].virtual {
		r.reads[p] = slices.DeleteFunc(r.reads[p], func(rd read) bool { return rd.replicated.After(now) })
		for i := range r.reads[p] {
			r.reads[p][i].to, r.reads[p][i].truncated = min(r.reads[p][i].to, end), true
		}
		for _, rd := range r.readers {
			if int(p) < len(rd.cursors) {
				rd.cursors[p].passed = min(rd.cursors[p].passed, end)
			}
		}
	}
}

// noteElection notes that the daemons need some seconds to ask the new leader whether it has truncated the log.
func (r *run) noteElection(h *history) {
	if now := time.Now(); h.checked.Before(now) {
		h.unchecked = h.end
	}
	h.unchecked, h.checked = min(h.unchecked, h.end), time.Now().Add(r.idle)
}

// forgetUnchecked is called after records are deleted. Kafka forgets a leader epoch with its records, and with it whether the next
// leader truncated them.
func (r *run) forgetUnchecked(partition int32) {
	if h := r.logs[partition]; h.start >= h.unchecked && time.Now().Before(h.checked) {
		for _, p := range r.layout.reals[partition].virtual {
			delete(r.reads, p)
		}
	}
}

// wasRead tells whether replicated reads of the request's isolation level cover some offsets.
func (r *run) wasRead(x *exchange, partition int32, from, to int64) bool {
	for from < to {
		i := slices.IndexFunc(r.reads[partition], func(rd read) bool {
			return rd.committed == x.committed && !rd.truncated && rd.replicated.Before(x.sent) && rd.from <= from && from < rd.to
		})
		if i < 0 {
			return false
		}
		from = r.reads[partition][i].to
	}
	return true
}

// mustKnowEmpty tells whether the daemons must know that a virtual partition had no record from a fetch's offset up to the log start.
// Their memory is bounded, so this is demanded only of the range after the last record.
func (r *run) mustKnowEmpty(x *exchange, p requestPartition, l *ledger) bool {
	later := l.between(p.partition, p.offset, l.end)
	return !slices.ContainsFunc(later, func(e entry) bool { return !e.aborted || !x.committed }) && r.wasRead(x, p.partition, p.offset, l.start)
}
