package watch

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/keyrange"
)

const (
	// judgedFor is the age up to which a fast broker's bounds suffice for a verdict.
	judgedFor = time.Second
	// maxEnds bounds the ends of epochs that are remembered for a log.
	maxEnds = 32
)

// Verdict says whether a position is still in the log.
type Verdict struct {
	Code       int16  // Kafka's; 0: the other fields count
	Epoch      int32  // of the leader that was asked
	Generation uint64 // see [Bounds]
	Truncated  bool
	// At is the offset below which the log is unchanged. It is the position's own unless Truncated, and lower otherwise.
	At int64
	// Uncertain says that the log may have diverged below At, and Kafka cannot tell: the leader never had the position's epoch or has
	// deleted its records, or the log has shrunk. It is also true after some clean elections.
	Uncertain bool
}

// Judge decides whether a log still has all that it had when a daemon saw it reach p.Offset, under the leader epoch p.LeaderEpoch or in a
// batch of that epoch. An epoch from a client is no such evidence. Judge learns nothing from p, and sends no request while the bounds are
// recent and their generation lasts.
//
// A log that shrinks without a higher epoch issues the same positions again. So seen says when p last held, as [Bounds.Requested] does,
// and only the shrinks that were found later count. With the zero time all that are remembered do.
//
// Such a log may have got new records before the shrink was found. They have the epoch of its leader, so At is the start of that
// epoch. That is exact for a broker that has started on a backup, since it begins an epoch.
func (w *Watch) Judge(ctx context.Context, log fetch.Log, p keyrange.Position, seen time.Time) Verdict {
	now := time.Now()
	b := w.Bounds(ctx, log, Need{Since: now.Add(-w.Patience(log, judgedFor)), Start: true})
	if b.Code == 0 && beyond(p, &b) { // p may be newer than the bounds
		b = w.Bounds(ctx, log, Need{Since: now, Start: true})
	}
	if b.Code != 0 {
		return Verdict{Code: b.Code}
	}
	t := trial{watch: w, entry: w.entry(log), bounds: b, Epoch: b.Epoch, Generation: b.Generation, At: p.Offset}
	epoch, shrunk := t.entry.shrunkSince(seen)
	if shrunk {
		t.lowerToStartOf(ctx, min(epoch, b.Epoch))
	}
	switch {
	case b.Epoch >= 0 && p.LeaderEpoch > b.Epoch && !shrunk && !t.entry.outlastsDeposed(now):
		return Verdict{Code: codeNotLeader}
	case beyond(p, &b):
		t.lowerToStartOf(ctx, b.Epoch)
	case p.LeaderEpoch < 0 || b.Epoch < 0:
		t.Uncertain = true
	case p.LeaderEpoch < b.Epoch:
		t.lowerToEndOf(ctx, p.LeaderEpoch)
	}
	if t.Code != 0 || t.entry.snapshot().Generation != b.Generation {
		return Verdict{Code: cmp.Or(t.Code, codeNotLeader)}
	}
	t.Truncated = t.At < p.Offset
	return t.Verdict
}

// beyond reports whether a log has not reached a position, and no election explains that.
func beyond(p keyrange.Position, b *Bounds) bool {
	if p.LeaderEpoch < 0 || b.Epoch < 0 || p.LeaderEpoch == b.Epoch {
		return p.Offset > b.High
	}
	return p.LeaderEpoch > b.Epoch
}

// shrunkSince returns the lowest leader epoch under which the log was found to have shrunk after a time.
func (e *entry) shrunkSince(seen time.Time) (epoch int32, shrunk bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, s := range e.shrinks {
		if s.found.After(seen) && (!shrunk || s.epoch < epoch) {
			epoch, shrunk = s.epoch, true
		}
	}
	return epoch, shrunk
}

// outlastsDeposed notes that a caller knows a higher epoch than the leader's, and reports whether that has been so for [DeposedFor].
func (e *entry) outlastsDeposed(now time.Time) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.doubted.IsZero() {
		e.doubted = now
	}
	return now.Sub(e.doubted) >= DeposedFor
}

// trial is a verdict in the making, whose At only falls.
type trial struct {
	Verdict
	watch  *Watch
	entry  *entry
	bounds Bounds
}

// lowerToStartOf distrusts the records of an epoch and of later ones. A new leader's lagging high watermark does no harm here: its epoch
// starts at the end of its log.
func (t *trial) lowerToStartOf(ctx context.Context, epoch int32) {
	start := t.bounds.Start
	if epoch > 0 {
		start = max(start, t.endOf(ctx, epoch-1).End)
	}
	t.At = min(t.At, start)
	t.Uncertain = true
}

// lowerToEndOf distrusts the records after a former epoch, however many elections have followed it.
func (t *trial) lowerToEndOf(ctx context.Context, epoch int32) {
	end := t.endOf(ctx, epoch)
	t.Uncertain = t.Uncertain || end.BatchEpoch != epoch || end.End <= max(t.bounds.Start, end.logStart)
	if end.End < 0 { // old message formats have no epochs
		if t.At > t.bounds.High { // which may be from a Fetch, and lag
			listed := t.watch.Bounds(ctx, t.entry.log, Need{Since: time.Now()})
			t.Code = cmp.Or(t.Code, listed.Code)
			t.At = min(t.At, listed.High)
		}
		return
	}
	t.At = min(t.At, end.End)
	// This leader has no record of the epochs after BatchEpoch, up to the position's. It may have others at their offsets, and only the
	// former leader knew where they began.
	t.entry.mu.Lock()
	defer t.entry.mu.Unlock()
	for _, l := range t.entry.ends {
		if l.answered && l.Epoch == epoch && l.of >= end.BatchEpoch && l.of < epoch && l.End >= 0 {
			t.At = min(t.At, l.End)
		}
	}
}

// endLookup is one request for the end of a former epoch, which stays the same for a generation.
type endLookup struct {
	of         int32
	generation uint64
	done       chan struct{}
	answered   bool // under the entry's lock
	datedEnd        // final once done is closed
}

// datedEnd is the end of an epoch with a log start that was requested afterwards. A leader that has deleted the end of an epoch gives its
// log start instead, which an older log start would not reveal.
type datedEnd struct {
	EpochEnd
	logStart int64
}

func (w *Watch) requestEnd(log fetch.Log, epoch int32) datedEnd {
	end := datedEnd{EpochEnd: w.kafka.EpochEnd(w.ctx, log, epoch)}
	if end.Code == 0 {
		b := w.Bounds(w.ctx, log, Need{Since: time.Now(), Start: true})
		end.Code, end.logStart = b.Code, b.Start
	}
	return end
}

// endOf returns the end of a former epoch. An error becomes that of the verdict.
func (t *trial) endOf(ctx context.Context, epoch int32) datedEnd {
	end := datedEnd{Code: codeNotLeader}
	if l := t.watch.lookUpEnd(t.entry, t.bounds, epoch); l != nil {
		select {
		case <-l.done:
			end = l.datedEnd
		case <-ctx.Done():
		}
	}
	t.Code = cmp.Or(t.Code, end.Code)
	return end
}

// lookUpEnd finds or starts a lookup; nil after Close. It outlives its caller, so that an impatient one finds the result at its next call.
func (w *Watch) lookUpEnd(e *entry, b Bounds, epoch int32) *endLookup {
	w.mu.Lock()
	defer w.mu.Unlock()
	e.mu.Lock()
	defer e.mu.Unlock()
	if i := slices.IndexFunc(e.ends, func(l *endLookup) bool { return l.of == epoch && l.generation == b.Generation }); i >= 0 {
		return e.ends[i]
	}
	if w.ctx.Err() != nil {
		return nil
	}
	l := &endLookup{of: epoch, generation: b.Generation, done: make(chan struct{})}
	e.ends = append(e.ends[max(0, len(e.ends)+1-maxEnds):], l)
	w.running.Go(func() {
		defer close(l.done)
		end := w.requestEnd(e.log, epoch)
		if end.Code == 0 && end.Epoch != b.Epoch {
			end.Code = codeNotLeader
		}
		e.mu.Lock()
		defer e.mu.Unlock()
		l.datedEnd, l.answered = end, true
		if end.Code != 0 {
			e.ends = slices.DeleteFunc(e.ends, func(other *endLookup) bool { return other == l })
		}
	})
	return l
}
