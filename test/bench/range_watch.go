package main

import (
	"context"
	"fmt"
	"sync"
	"time"
)

// watch waits for things that members are to handle.
type watch struct {
	mu    sync.Mutex
	waits []*wait
}

type wait struct {
	over func(worker, key string) bool // whether this is the last that was waited for
	at   chan time.Duration
}

// heard notes that a record was handled.
func (w *watch) heard(h handling) {
	w.mu.Lock()
	defer w.mu.Unlock()
	rest := w.waits[:0]
	for _, x := range w.waits {
		if x.over(h.worker, h.key) {
			x.at <- h.end
		} else {
			rest = append(rest, x)
		}
	}
	w.waits = rest
}

// expect begins to wait; over is called for one record at a time.
func (w *watch) expect(over func(worker, key string) bool) *wait {
	x := &wait{over: over, at: make(chan time.Duration, 1)}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.waits = append(w.waits, x)
	return x
}

// since returns how long after a moment of the monotonic clock it was over.
func (x *wait) since(ctx context.Context, begin time.Duration, what string) (time.Duration, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, 2*time.Minute, fmt.Errorf("in vain: %s", what))
	defer cancel()
	select {
	case at := <-x.at:
		return at - begin, nil
	case <-ctx.Done():
		return 0, context.Cause(ctx)
	}
}

// handles expects a worker to handle anything.
func (w *watch) handles(name string) *wait {
	return w.expect(func(worker, _ string) bool { return worker == name })
}

// takeOver expects others than the worker to handle each of the keys.
func (w *watch) takeOver(name string, keys []string) *wait {
	rest := make(map[string]bool, len(keys))
	for _, k := range keys {
		rest[k] = true
	}
	return w.expect(func(worker, key string) bool {
		if worker != name {
			delete(rest, key)
		}
		return len(rest) == 0
	})
}
