package cursor

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/fetch"
)

const (
	// Interval is the time between two rounds.
	Interval = time.Second
	// wakePause is the least time between two rounds of a client: a deploy wakes it for each of its groups.
	wakePause = 50 * time.Millisecond
	// roundTimeout frees the logs of a broker that never responds. It is far above the time of a slow one.
	roundTimeout = 2 * time.Minute
)

// Loop looks up the cursors of its clients. It is safe for concurrent use.
type Loop struct {
	cfg    Config
	memory memory

	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
}

// New returns a loop without clients. The caller closes it.
func New(cfg Config) *Loop {
	l := &Loop{cfg: cfg, memory: memory{logs: make(map[fetch.Log]*logMemory)}}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	return l
}

// Close ends the rounds. No client is called afterwards.
func (l *Loop) Close() {
	l.cancel()
	l.running.Wait()
}

// subscriber is a client with its lookups in flight.
type subscriber struct {
	mu      sync.Mutex // held during calls of the client
	queries Client
	busy    map[fetch.Log]bool
}

// Add gives a client every n-th round, n ≥ 1, until Close. wake gives it another one soon; it does not block.
func (l *Loop) Add(c Client, everyRounds int) (wake func()) {
	s, woken := &subscriber{queries: c, busy: make(map[fetch.Log]bool)}, make(chan struct{}, 1)
	l.running.Go(func() {
		ticker := time.NewTicker(time.Duration(everyRounds) * Interval)
		defer ticker.Stop()
		for await.Sleep(l.ctx, wakePause) {
			select {
			case <-l.ctx.Done():
				return
			case <-ticker.C:
			case <-woken:
			}
			l.round(s)
		}
	})
	return func() { await.Signal(woken) }
}

// round begins the lookup of a client's queries.
func (l *Loop) round(s *subscriber) {
	l.memory.sweep(time.Now())
	s.mu.Lock()
	defer s.mu.Unlock()
	queries, take := s.queries()
	logs := slices.DeleteFunc(byLog(queries), func(w *logWork) bool { return s.busy[w.log] })
	if len(logs) == 0 {
		return
	}
	for _, w := range logs {
		s.busy[w.log] = true
	}
	l.running.Go(func() {
		ctx, cancel := context.WithTimeout(l.ctx, roundTimeout)
		defer cancel()
		for batch := range l.lookUp(ctx, logs) {
			if l.ctx.Err() == nil {
				s.deliver(batch, take)
			}
		}
	})
}

func (s *subscriber) deliver(batch []*logWork, take func([]int, []Result)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	indexes, results := make([]int, 0, len(batch)), make([]Result, 0, len(batch))
	for _, w := range batch {
		delete(s.busy, w.log)
		indexes = append(indexes, w.indexes...)
		results = append(results, w.results...)
	}
	take(indexes, results)
}

// LookUp answers queries once, in their order. Those that ctx cuts short have an error code.
func (l *Loop) LookUp(ctx context.Context, queries []Query) []Result {
	l.memory.sweep(time.Now())
	results := make([]Result, len(queries))
	for batch := range l.lookUp(ctx, byLog(queries)) {
		for _, w := range batch {
			for i, index := range w.indexes {
				results[index] = w.results[i]
			}
		}
	}
	return results
}

// Known answers the searches of another daemon from the cache and from recent rounds: one result for each cursor, in their order. It does
// not block.
func (l *Loop) Known(searches []fetch.Search) (all []fetch.NextRecord) {
	for _, s := range searches {
		next, _ := l.cfg.Next(l.ctx, s, cachedOnly) // only reads can fail
		l.memory.improve(s, next, time.Now())
		all = append(all, next...)
	}
	return all
}
