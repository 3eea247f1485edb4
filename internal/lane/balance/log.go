package balance

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/lane"
)

const (
	// The growth of a log is taken over both spans, so that a burst that has ended does not count as arrivals.
	longSpan  = 20 * time.Second
	shortSpan = 4 * time.Second

	// markSpan is the least time for which a group's progress is compared with its lag.
	markSpan = 3 * time.Second
	// A lag of silentLag offsets is a backlog without a further commit once silentSpan has passed: one poll can take minutes.
	silentLag  = 1000
	silentSpan = 7 * time.Second
	// calmSpan is how long a group must keep up to have coped with a load.
	calmSpan = time.Minute
	// minLag is the least lag that is a backlog. Transaction markers, and clients that commit their last record, leave some for good.
	minLag = 8
)

// Log is a group's knowledge of one partition. The zero value is a log of which nothing is known.
type Log struct {
	// Profile is the latest one; it is renewed only while the partition has a backlog.
	Profile *Profile

	ends      []point // of the last longSpan and one before, about a second apart, ascending
	committed int64
	progress  point  // the last change of the committed offset
	step      window // that change, in offsets, and the time since the one before; 0: it was the first
	stepLag   int64  // the lag just after it
	mark      point  // a former end
	markFrom  int64  // the committed offset at that time
	behind    bool
	deep      bool // see [Log.Deep]

	lateAt time.Duration // when the group last missed a mark, or the first note
	coped  float64       // the growth with which the group last kept up for calmSpan, while the log was not hot

	hot      bool          // see [Log.Hot]
	coolTime time.Duration // 0: minCoolTime
	cooledAt time.Duration // 0: never
	warmAt   time.Duration // when one member was last too few for it
}

type point struct {
	at  time.Duration
	end int64
}

// Note takes the log end offset and the group's lowest committed offset.
func (l *Log) Note(now time.Duration, end, committed int64) {
	deep := end-committed >= silentLag || l.deep && committed == l.committed
	if end < l.End() { // truncated, or now the last stable offset
		*l = Log{hot: l.hot, warmAt: l.warmAt}
	}
	l.deep = deep
	l.judge(now, end, committed)
	if committed != l.committed {
		l.stepLag = end - committed
	}
	l.committed = committed
	if n := len(l.ends); n > 1 && l.ends[n-1].at-l.ends[n-2].at < time.Second/2 {
		l.ends = l.ends[:n-1]
	}
	l.ends = append(l.ends, point{now, end})
	for len(l.ends) > 2 && now-l.ends[1].at >= longSpan {
		l.ends = slices.Delete(l.ends, 0, 1)
	}
}

// judge finds a backlog from offsets alone: at a commit, the group has not come half way to an end that the log had some seconds ago.
func (l *Log) judge(now time.Duration, end, committed int64) {
	switch left := l.mark.end - committed; {
	case left < minLag:
		l.behind = false
		if l.hot || len(l.ends) == 0 {
			l.lateAt = now
		} else if now-l.lateAt >= calmSpan {
			l.coped = l.growth(now)
		}
	case committed != l.committed && now-l.mark.at >= markSpan:
		l.behind = left > committed-l.markFrom
		l.lateAt = now
	default:
		l.behind = l.behind || left >= silentLag && now-l.mark.at >= silentSpan
		return
	}
	l.mark, l.markFrom = point{now, end}, committed
}

// Active takes the committed offset, and reports whether it has changed within a time; with a backlog, within 15 times as long.
func (l *Log) Active(now time.Duration, committed int64, within time.Duration) bool {
	if committed != l.progress.end {
		l.step = window{records: float64(max(0, committed-l.progress.end))}
		if l.progress.at > 0 {
			l.step.span = now - l.progress.at
		}
		l.progress = point{now, committed}
	}
	if l.behind {
		within *= 15
	}
	return now-l.progress.at < within
}

// longPoll bounds the rate of a consumer whose last commit left it many more such steps, and which has not committed for a while. Waiting
// for its next commit would cost a whole poll.
func (l *Log) longPoll(now time.Duration) (w window, ok bool) {
	const manySteps = 8
	silent := now - l.progress.at
	return window{l.step.records, max(silent, l.step.span)}, l.behind && silent >= silentSpan && l.step.records > 0 &&
		float64(l.stepLag) > manySteps*l.step.records
}

// standsSince reports whether a few records have arrived since the last commit, which came before a time.
func (l *Log) standsSince(at time.Duration) bool {
	return !l.behind && l.Lag() > l.stepLag && l.progress.at < at
}

// Next guesses the offset of the first unprocessed record from a committed offset alone.
func (l *Log) Next(committed int64) int64 {
	if l.End()-committed < minLag {
		return l.End()
	}
	return max(committed, l.committed)
}

// Behind reports whether the offsets alone show a backlog. That costs no read, and decides which partitions get a closer look.
func (l *Log) Behind() bool { return l.behind }

// Deep reports whether the lag at the present committed offset has been so large that silence alone would make it a backlog. It may be
// an open transaction instead.
func (l *Log) Deep() bool { return l.deep }

// Grain returns how evenly a present lag is worth dividing. One of a few commits may be records in the members' buffers.
func (l *Log) Grain(lag int64) lane.Grain {
	switch {
	case lag < minLag || float64(lag) <= fewCommits*l.step.records:
		return lane.Coarse
	case lag < silentLag:
		return lane.Even
	}
	return lane.Fine
}

// Hot reports whether a [Balancer] has divided the partition by its work, and it has not cooled since.
func (l *Log) Hot() bool { return l.hot }

// End returns the last log end offset; 0 if none is known.
func (l *Log) End() int64 {
	if len(l.ends) == 0 {
		return 0
	}
	return l.ends[len(l.ends)-1].end
}

// Lag returns the offsets between the last two that were noted.
func (l *Log) Lag() int64 { return max(0, l.End()-l.committed) }

// Delay returns how long before a time the log had clearly passed an offset, up to about 20 s. It serves where the next record is not known.
func (l *Log) Delay(at time.Duration, offset int64) time.Duration {
	for _, p := range l.ends {
		if p.end >= offset+minLag {
			return max(0, at-p.at)
		}
	}
	return 0
}

// growth returns the offsets by which the log grows in a second.
func (l *Log) growth(now time.Duration) float64 {
	over := func(span time.Duration) float64 {
		for i, p := range slices.Backward(l.ends) {
			if i == 0 || now-p.at >= span {
				return float64(l.End()-p.end) / max(l.ends[len(l.ends)-1].at-p.at, time.Second).Seconds()
			}
		}
		return 0
	}
	return min(over(longSpan), 1.5*over(shortSpan))
}
