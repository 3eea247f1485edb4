package cursor

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
)

// unusedFor is how long a result is kept that no cursor has needed, and so also the time between two sweeps.
const unusedFor = 30 * time.Second

// memory keeps the results of earlier rounds. A cursor that stands still is thus not searched again, and a long search goes on although
// the cache has evicted its beginning.
type memory struct {
	mu    sync.Mutex
	logs  map[fetch.Log]*logMemory
	swept time.Time
}

// logMemory has the results in one generation of a log.
type logMemory struct {
	generation uint64
	high       int64 // at the last recall
	gaps       map[selection][]gap
}

type selection struct {
	fetch.Selector
	committed bool
}

// gap is the result for all cursors from an offset up to next.Offset. The gaps of a selection are ascending and disjoint.
type gap struct {
	from       int64
	next       fetch.NextRecord
	read, used time.Time
}

// gapAt returns the index of the gap with an offset, or else of the first one after it.
func gapAt(gaps []gap, offset int64) (i int, found bool) {
	return slices.BinarySearchFunc(gaps, offset, func(g gap, offset int64) int {
		switch {
		case g.next.Offset < offset:
			return -1
		case g.from > offset:
			return 1
		}
		return 0
	})
}

// recall gives the searches of a log their earlier results, and reports whether the log has grown since the last call.
func (m *memory) recall(w *logWork, mayCompact bool, now time.Time) (grown bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	l := m.logs[w.log]
	if l == nil || l.generation != w.bounds.Generation {
		return true
	}
	for _, s := range w.searches {
		gaps := l.gaps[selection{s.Selector, s.committed}]
		i, found := gapAt(gaps, s.From)
		if !found {
			continue
		}
		g := &gaps[i]
		g.used = now
		deleted := g.next.Offset < w.bounds.Start
		switch {
		case !g.next.Found, g.next.Lost:
		case deleted && s.Rule.Factor == 0:
			g.next.Lost = true
		case deleted, mayCompact && now.Sub(g.read) >= cache.MaxAge:
			// The record of a bucket may lie above the log start, and compaction erases records without notice.
			g.next = g.next.Then(w.standing(g.next.Offset))
		}
		s.next = g.next
	}
	grown = w.bounds.High > l.high
	l.high = w.bounds.High
	return grown
}

// improve replaces results by better ones that a round has confirmed lately.
func (m *memory) improve(s fetch.Search, next []fetch.NextRecord, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	l := m.logs[s.Log]
	if l == nil {
		return
	}
	for i, c := range s.Cursors {
		gaps := l.gaps[selection{c.Selector, s.Committed}]
		if j, found := gapAt(gaps, c.From); found && now.Sub(gaps[j].used) <= cache.TrustedFor && gaps[j].next.Better(next[i]) {
			next[i] = gaps[j].next
		}
	}
}

// store keeps the new results of a log's searches.
func (m *memory) store(w *logWork, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	l := m.logs[w.log]
	if l == nil || l.generation != w.bounds.Generation {
		l = &logMemory{generation: w.bounds.Generation, high: w.bounds.High, gaps: make(map[selection][]gap)}
		m.logs[w.log] = l
	}
	for _, s := range w.searches {
		if k := (selection{s.Selector, s.committed}); s.learned {
			l.gaps[k] = with(l.gaps[k], gap{from: s.From, next: s.next, read: now, used: now})
		}
	}
}

// with adds a gap, and joins it with those that it touches.
func with(gaps []gap, g gap) []gap {
	first, _ := gapAt(gaps, g.from)
	end := first
	for ; end < len(gaps) && gaps[end].from <= g.next.Offset; end++ {
		g.from = min(g.from, gaps[end].from)
		if gaps[end].next.Better(g.next) {
			g.next, g.read = gaps[end].next, gaps[end].read
		}
	}
	return slices.Replace(gaps, first, end, g)
}

func (m *memory) sweep(now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if now.Sub(m.swept) < unusedFor {
		return
	}
	m.swept = now
	for _, l := range m.logs {
		for k, gaps := range l.gaps {
			l.gaps[k] = slices.DeleteFunc(gaps, func(g gap) bool { return now.Sub(g.used) >= unusedFor })
		}
		maps.DeleteFunc(l.gaps, func(_ selection, gaps []gap) bool { return len(gaps) == 0 })
	}
	maps.DeleteFunc(m.logs, func(_ fetch.Log, l *logMemory) bool { return len(l.gaps) == 0 })
}
