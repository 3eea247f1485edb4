// Package coalesce merges concurrent requests about groups. A broker serves a connection's requests one by one, so groups that start
// together would time out behind each other.
package coalesce

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"
)

// Limits bounds the requests of one queue.
type Limits struct {
	InFlight int           // at least 1
	Names    int           // a request with so many takes no further ones; 0: no limit
	Gather   time.Duration // how long an idle queue waits for further callers
}

// Queues has one queue of requests for each key. The zero value is ready, and it is safe for concurrent use.
type Queues[K comparable, R any] struct {
	mu    sync.Mutex
	byKey map[K]*queue[R] // an entry exists while a goroutine serves it
}

type queue[R any] struct {
	inFlight int
	waiting  []*Request[R] // all but the last are full
}

// A Request is shared by the callers that have joined it.
type Request[R any] struct {
	names  map[string]bool
	send   func(names []string) (R, error)
	done   chan struct{}
	result R
	err    error
}

// Join adds names to a request that has not been sent yet, so that its result is no older than the call. The send of the request's first
// caller gets all names, sorted and distinct.
func (qs *Queues[K, R]) Join(key K, limits Limits, send func(names []string) (R, error), names ...string) *Request[R] {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	if qs.byKey == nil {
		qs.byKey = make(map[K]*queue[R])
	}
	q := qs.byKey[key]
	if q == nil {
		q = new(queue[R])
		qs.byKey[key] = q
	}
	i := slices.IndexFunc(q.waiting, func(r *Request[R]) bool {
		return limits.Names == 0 || len(r.names) < limits.Names || !slices.ContainsFunc(names, func(name string) bool { return !r.names[name] })
	})
	if i < 0 {
		i = len(q.waiting)
		q.waiting = append(q.waiting, &Request[R]{names: make(map[string]bool), send: send, done: make(chan struct{})})
	}
	for _, name := range names {
		q.waiting[i].names[name] = true
	}
	if q.inFlight < limits.InFlight {
		q.inFlight++
		go qs.drain(key, limits.Gather)
	}
	return q.waiting[i]
}

// Wait returns the shared result. The end of ctx ends only this caller's wait.
func (r *Request[R]) Wait(ctx context.Context) (result R, err error) {
	select {
	case <-r.done:
		return r.result, r.err
	case <-ctx.Done():
		return result, ctx.Err()
	}
}

func (qs *Queues[K, R]) drain(key K, gather time.Duration) {
	time.Sleep(gather)
	for r := qs.take(key); r != nil; r = qs.take(key) {
		r.result, r.err = r.send(slices.Sorted(maps.Keys(r.names)))
		close(r.done)
	}
}

func (qs *Queues[K, R]) take(key K) *Request[R] {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	q := qs.byKey[key]
	if len(q.waiting) > 0 {
		r := q.waiting[0]
		q.waiting = q.waiting[1:]
		return r
	}
	q.inFlight--
	if q.inFlight == 0 {
		delete(qs.byKey, key)
	}
	return nil
}
