package cache

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/summary"
	"github.com/coordinatord/coordinatord/internal/fetch/watch"
	"github.com/coordinatord/coordinatord/internal/plant"
	"github.com/coordinatord/coordinatord/keyrange"
)

// summaries holds the summaries of the reads of this daemon, until the replicated image has them too. It outlives the logs of the cache.
type summaries struct {
	source     Source
	watch      *watch.Watch
	replicated func() *summary.Image

	mu   sync.Mutex // taken after a logCache's
	logs map[summary.Key]*local
	// held is when each log last had all that its replicated summary describes. Only Refresh uses it.
	held map[summary.Key]time.Time
}

// local is this daemon's own knowledge of one log.
type local struct {
	byEpoch []*summary.Summary
	// absorbed is the replicated summary of an earlier leader epoch that byEpoch includes; nil: none.
	absorbed           *summary.Summary
	version, published uint64 // changes so far; those that the image has
	changed            time.Time
	// generation and epoch are those of the log at the last change; see [watch.Bounds].
	generation uint64
	epoch      int32
}

// shrunken reports whether the watch has found another log since the last change, and no election explains that.
func (l *local) shrunken(b *watch.Bounds) bool {
	return l.generation != 0 && b.Generation > l.generation && b.Epoch <= l.epoch
}

// change returns the summary of a leader epoch, for a change. The caller holds mu.
func (s *summaries) change(k summary.Key, epoch int32) *summary.Summary {
	l := s.logs[k]
	if l == nil {
		l = new(local)
		s.logs[k] = l
	}
	if b, ok := s.watch.Known(k.Log); ok {
		if l.shrunken(&b) {
			l.byEpoch = nil
		}
		l.generation, l.epoch = b.Generation, b.Epoch
	}
	l.version, l.changed = l.version+1, time.Now()
	i := slices.IndexFunc(l.byEpoch, func(sum *summary.Summary) bool { return sum.Epoch == epoch })
	if i < 0 {
		i, l.byEpoch = len(l.byEpoch), append(l.byEpoch, summary.New(k, epoch))
	}
	return l.byEpoch[i]
}

// add notes chunks that were read.
func (s *summaries) add(k summary.Key, b *bounds, chunks []*chunk) {
	s.mu.Lock()
	defer s.mu.Unlock()
	sum := s.change(k, b.epoch)
	sum.LogStart = max(sum.LogStart, b.logStart)
	for _, c := range chunks {
		sum.AddRead(summary.Span{From: c.first, To: c.next}, c.epoch)
		if c.aborted >= 0 {
			sum.AbortedEnd, sum.AbortsBelow = max(sum.AbortedEnd, c.aborted+1), max(sum.AbortsBelow, b.high)
		}
		for _, r := range c.runs {
			sum.AddRun(r.Bucket, summary.Run{First: r.First, Last: r.Last, Gap: int64(r.Gap)})
		}
	}
}

// trim notes the log start offset, unless nothing that is known lies above the one before.
func (s *summaries) trim(k summary.Key, epoch int32, logStart int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	current, _ := s.of(k, epoch)
	if slices.ContainsFunc(current, func(sum *summary.Summary) bool { return sum.LogStart < min(logStart, sum.End()) }) {
		s.change(k, epoch).Trim(logStart)
	}
}

// of returns the summaries of a leader epoch, and those of earlier epochs that are still to be reconciled. The caller holds mu.
func (s *summaries) of(k summary.Key, epoch int32) (current, earlier []*summary.Summary) {
	l := s.logs[k]
	if l == nil {
		l = new(local)
	}
	all := slices.Clip(l.byEpoch)
	if r := s.replicated().Of(k); r != nil && (l.absorbed == nil || !r.Equal(l.absorbed)) {
		all = append(all, r)
	}
	for _, sum := range all {
		if sum.Epoch == epoch {
			current = append(current, sum)
		} else if sum.Epoch < epoch {
			earlier = append(earlier, sum)
		}
	}
	return current, earlier
}

// judge is [summary.Judge] by all that is known; ok is false while summaries of earlier leader epochs are to be reconciled first.
func (s *summaries) judge(k summary.Key, epoch, bucket int32, span summary.Span) (verdict summary.Verdict, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var all []*summary.Summary
	for _, level := range bothLevels(k) {
		current, earlier := s.of(level, epoch)
		if earlier != nil {
			return summary.Unknown, false
		}
		all = append(all, current...)
	}
	verdict = summary.Judge(all, k.Committed, bucket, span)
	if plant.ForgottenEmptyRange && verdict == summary.Empty && s.logs[k] == nil {
		verdict = summary.Unknown
	}
	return verdict, true
}

func bothLevels(k summary.Key) [2]summary.Key {
	other := k
	other.Committed = !k.Committed
	return [2]summary.Key{k, other}
}

// reconcile brings the summaries of earlier leader epochs to the given one, without the offsets that a new leader may have truncated.
func (s *summaries) reconcile(ctx context.Context, k summary.Key, epoch int32) (code int16) {
	for {
		s.mu.Lock()
		_, earlier := s.of(k, epoch)
		if earlier == nil {
			s.mu.Unlock()
			return 0
		}
		old, sum := earlier[0], earlier[0].Clone()
		s.mu.Unlock()
		end, code := s.unchangedBelow(ctx, sum, epoch)
		if code != 0 {
			return code
		}
		s.mu.Lock()
		present := s.change(k, epoch)
		l := s.logs[k]
		if i := slices.Index(l.byEpoch, old); i >= 0 {
			l.byEpoch = slices.Delete(l.byEpoch, i, i+1)
		} else if r := s.replicated().Of(k); r != nil && r.Equal(sum) {
			l.absorbed = r
		}
		sum.Truncate(epoch, end)
		present.Merge(sum)
		s.mu.Unlock()
	}
}

// unchangedBelow returns the offset below which the log of the present leader epoch is that of a summary.
func (s *summaries) unchangedBelow(ctx context.Context, sum *summary.Summary, epoch int32) (offset int64, code int16) {
	if sum.BatchEpoch < 0 {
		return sum.LogStart, 0
	}
	// After a restore from a backup, Refresh drops the whole summary. So earlier shrinks do not count here.
	seen := keyrange.Position{Offset: max(sum.End(), sum.AbortsBelow, sum.LogStart), LeaderEpoch: sum.BatchEpoch}
	switch v := s.watch.Judge(ctx, sum.Log, seen, time.Now()); {
	case v.Code != 0:
		return 0, v.Code
	case v.Epoch != epoch:
		return 0, codeNotLeader
	case v.Uncertain && (v.Truncated || !s.startsAt(sum.Log, seen.Offset)):
		return min(v.At, sum.LogStart), 0 // deleted offsets are rewritten only by a leader that has missed the deletion
	default:
		return v.At, 0
	}
}

// startsAt reports whether a log begins exactly at the end of its summary. Kafka has then forgotten the former epochs, but would let a
// consumer go on that has read up to there. Only a truncated log that has regrown and was deleted up to that very offset had other records.
func (s *summaries) startsAt(log fetch.Log, end int64) bool {
	b, ok := s.watch.Known(log)
	return ok && b.Start == end
}

// judge reports whether readers of an isolation level had records of a bucket at deleted offsets, or returns the task that has to end
// first.
func (l *logCache) judge(committed bool, bucket int32, deleted summary.Span, now time.Time) (summary.Verdict, *task) {
	k, epoch := l.key.Key, l.bounds.epoch
	k.Committed = committed
	if verdict, ok := l.cache.summaries.judge(k, epoch, bucket, deleted); ok {
		return verdict, nil
	}
	if l.reconcile.holds(now) {
		return summary.Unknown, l.reconcile
	}
	t := new(task)
	l.reconcile = t
	l.start(t, now, func(ctx context.Context) {
		code := int16(0)
		for _, level := range bothLevels(k) {
			if code == 0 {
				code = l.cache.summaries.reconcile(ctx, level, epoch)
			}
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		if code != 0 {
			t.fail(code)
		} else if l.reconcile == t {
			l.reconcile = nil
		}
		t.wake()
	})
	return summary.Unknown, l.reconcile
}
