package migrate

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"
)

const (
	// batchesInFlight is the bound for each queue. With two, a read does not wait for a single other one.
	batchesInFlight = 2
	// batchTimeout outlasts the readers: a cancelled request closes the connection that the next batches need.
	batchTimeout = 15 * time.Second
)

// stage is one part of a read. It fills in the entries of the named groups.
type stage func(ctx context.Context, names []string, groups map[string]*Group)

// queueKey names the stages that can stand in for each other.
type queueKey struct {
	broker int32 // noBroker: the lookup of coordinators
	stable bool
}

// queues merges the stages of concurrent reads. A broker serves a connection's requests one by one, so groups that start together
// would time out behind each other. The zero value is ready.
type queues struct {
	mu    sync.Mutex
	byKey map[queueKey]*queue
}

type queue struct {
	inFlight int
	next     *merged // nil: no read waits
}

// merged is one run of a stage, which begins after all of its readers have arrived.
type merged struct {
	run    stage
	groups map[string]*Group // readable after done
	done   chan struct{}
}

// run runs a stage, together with others of its key. A nil receiver runs it alone.
func (qs *queues) run(ctx context.Context, key queueKey, run stage, names []string, groups map[string]*Group) {
	if qs == nil {
		run(ctx, names, groups)
		return
	}
	m := qs.join(key, run, names)
	select {
	case <-m.done:
		for _, name := range names {
			*groups[name] = *m.groups[name]
			groups[name].Offsets = maps.Clone(groups[name].Offsets)
		}
	case <-ctx.Done():
		failAll(names, groups, ctx.Err())
	}
}

func (qs *queues) join(key queueKey, run stage, names []string) *merged {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	if qs.byKey == nil {
		qs.byKey = make(map[queueKey]*queue)
	}
	q := qs.byKey[key]
	if q == nil {
		q = new(queue)
		qs.byKey[key] = q
	}
	if q.next == nil {
		q.next = &merged{run: run, groups: make(map[string]*Group), done: make(chan struct{})}
	}
	for _, name := range names {
		q.next.groups[name] = unread()
	}
	if q.inFlight < batchesInFlight {
		q.inFlight++
		go qs.drain(q)
	}
	return q.next
}

func (qs *queues) drain(q *queue) {
	for m := qs.take(q); m != nil; m = qs.take(q) {
		ctx, cancel := context.WithTimeout(context.Background(), batchTimeout)
		m.run(ctx, slices.Sorted(maps.Keys(m.groups)), m.groups)
		cancel()
		close(m.done)
	}
}

func (qs *queues) take(q *queue) *merged {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	m := q.next
	q.next = nil
	if m == nil {
		q.inFlight--
	}
	return m
}
