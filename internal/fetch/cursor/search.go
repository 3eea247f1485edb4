package cursor

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/fetch/watch"
)

const (
	// maxReads bounds the reads of a lookup: in each log for key ranges, since merges and the balance wait for them, and in all logs
	// together for buckets, of which stopped groups may have any number.
	maxReads = 16
	// maxListReads bounds those for the list of one cursor.
	maxListReads = 2
	// readTime is how long further reads of a log are begun, so that a result is there before the next is due.
	readTime = Interval * 4 / 5
)

var cachedOnly cache.Effort

type searchKey struct {
	fetch.Cursor
	committed bool
}

// search is the search for one cursor.
type search struct {
	searchKey
	next    fetch.NextRecord // of the log's leader epoch
	refused string           // apart from next, which is remembered: compaction may replace the batch
	learned bool             // next says more than the loop's memory
	served  bool             // another daemon reads this part of the log, and will know more in the next round
}

// improve takes a result for the offset that the search has reached, and reports whether it said more.
func (s *search) improve(rest fetch.NextRecord) bool {
	if rest.Epoch != s.next.Epoch || !rest.Better(s.next) {
		return false
	}
	s.next = s.next.Then(rest)
	s.learned = true
	return true
}

func (w *logWork) keyOf(q *Query, c fetch.Cursor) searchKey {
	if c.From < 0 {
		c.From = w.bounds.Start
	}
	return searchKey{c, q.Committed}
}

// standing returns the result of a cursor that does not advance.
func (w *logWork) standing(offset int64) fetch.NextRecord {
	return fetch.NextRecord{Offset: offset, Epoch: w.bounds.Epoch, BatchEpoch: -1}
}

func (w *logWork) end(committed bool) int64 {
	if committed {
		return w.bounds.Stable
	}
	return w.bounds.High
}

// openSearch goes on with the searches of one log and isolation level.
type openSearch struct {
	fetch.Search
	searches []*search // by Cursors
}

// open returns those of the searches below the end of the log that a function accepts.
func (w *logWork) open(accept func(*search) bool) []openSearch {
	levels := []openSearch{{Log: w.log}, {Log: w.log, Committed: true}}
	for _, s := range w.searches {
		if s.next.Offset >= w.end(s.committed) || !accept(s) {
			continue
		}
		o := &levels[0]
		if s.committed {
			o = &levels[1]
		}
		o.Cursors = append(o.Cursors, fetch.Cursor{Selector: s.Selector, From: s.next.Offset})
		o.searches = append(o.searches, s)
	}
	return slices.DeleteFunc(levels, func(o openSearch) bool { return o.searches == nil })
}

// searchLocally takes the searches of a log as far as this daemon knows it, and returns the rest.
func (r *lookup) searchLocally(w *logWork) []openSearch {
	for _, q := range w.queries {
		for _, c := range q.Cursors {
			k := w.keyOf(q, c)
			if k.From >= w.end(q.Committed) {
				continue
			}
			if w.searches == nil {
				w.searches = make(map[searchKey]*search)
			}
			if w.searches[k] == nil {
				w.searches[k] = &search{searchKey: k, next: w.standing(k.From)}
			}
		}
	}
	if w.searches == nil {
		return nil
	}
	grown := r.memory.recall(w, r.cfg.MayCompact(w.log), time.Now())
	incomplete := func(s *search) bool {
		return !s.next.Found || grown && s.Rule.Factor == 0 && !s.next.ManyKeys // a second key may have come
	}
	for _, o := range w.open(incomplete) {
		r.searchCache(r.ctx, o, cachedOnly)
	}
	return w.open(incomplete)
}

// searchCache returns Kafka's code. After an error the results so far are still true, and the next round goes on.
func (r *lookup) searchCache(ctx context.Context, o openSearch, effort cache.Effort) (code int16) {
	next, code := r.cfg.Next(ctx, o.Search, effort)
	for i, s := range o.searches {
		s.refused, next[i].Refused = next[i].Refused, ""
		s.improve(next[i])
	}
	return code
}

func (r *lookup) askPeers(ctx context.Context, open []openSearch) {
	if len(open) == 0 || r.cfg.Peers == nil {
		return
	}
	var request []fetch.Search
	var searches []*search
	for _, o := range open {
		request = append(request, o.Search)
		searches = append(searches, o.searches...)
	}
	for _, next := range r.cfg.Peers(ctx, request) {
		for i := range min(len(searches), len(next)) {
			if searches[i].improve(next[i]) {
				searches[i].served = true
			}
		}
	}
}

// finishSearches reads the records that no daemon has cached, and confirms the new results.
func (r *lookup) finishSearches(ctx context.Context, w *logWork) (code int16) {
	for _, buckets := range []bool{false, true} {
		unread := func(s *search) bool { return !s.served && !s.next.Found && buckets == (s.Rule.Factor > 0) }
		for _, o := range w.open(unread) {
			reads := new(atomic.Int32)
			if buckets {
				reads = &r.bucketReads
			}
			r.read(ctx, w, o, reads)
		}
	}
	if code := r.confirm(ctx, w); code != 0 {
		return code
	}
	r.memory.store(w, time.Now())
	return 0
}

// read goes on with searches, and counts its reads. The first is counted in advance: the cache opens a log, and lets it share its memory,
// before it asks.
func (r *lookup) read(ctx context.Context, w *logWork, o openSearch, reads *atomic.Int32) {
	if reads.Add(1) > maxReads {
		return
	}
	var began time.Time
	mayRead := func() bool {
		if began.IsZero() {
			began = time.Now()
			return true
		}
		return time.Since(began) < readTime && reads.Add(1) <= maxReads
	}
	if r.searchCache(ctx, o, cache.Effort{MayRead: mayRead, Until: w.end(o.Committed)}) == codeTopicDenied {
		w.denied = true
	}
}

// confirm checks that new results are of the present log: searching takes time, and its leader may be deposed by now. It extends the
// bounds over them.
func (r *lookup) confirm(ctx context.Context, w *logWork) (code int16) {
	reached, learned := w.bounds.High, false
	for _, s := range w.searches {
		if s.committed && s.next.Offset > w.bounds.Stable {
			s.next = w.standing(w.bounds.Stable)
		}
		reached = max(reached, s.next.Offset)
		learned = learned || s.learned
	}
	if learned {
		now := r.cfg.Watch.Bounds(ctx, w.log, watch.Need{Since: time.Now()})
		if now.Code != 0 {
			return now.Code
		}
		if now.Generation != w.bounds.Generation || now.High < reached {
			return codeNotLeader
		}
	}
	w.bounds.High = reached
	return 0
}

// list returns the records that follow the results of a query's searches. Each cursor gets one read, and more while there is time.
func (r *lookup) list(ctx context.Context, w *logWork, q *Query, next []Next) [][]fetch.Record {
	lists, began := make([][]fetch.Record, len(next)), time.Now()
	for i := range next {
		reads := 0
		mayRead := func() bool {
			reads++
			return reads == 1 || reads <= maxListReads && time.Since(began) < readTime
		}
		if from := (fetch.Cursor{Selector: q.Cursors[i].Selector, From: next[i].Offset}); next[i].Found {
			lists[i] = r.cfg.List(ctx, w.log, q.Committed, from, q.List, cache.Effort{MayRead: mayRead, Until: w.end(q.Committed)})
		}
	}
	return lists
}
