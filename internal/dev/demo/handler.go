package demo

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/worker"
)

// simulatedHandler simulates the processing of records, in the same way for workers and plain consumers.
type simulatedHandler struct {
	t    *trace
	cost time.Duration

	mu   sync.Mutex
	stop map[string]chan struct{} // keys that hang, until the channel is closed
}

func newSimulatedHandler(t *trace, cost time.Duration) *simulatedHandler {
	return &simulatedHandler{t: t, cost: cost, stop: map[string]chan struct{}{}}
}

// hang makes the handlers of a key hang until the returned function is called.
func (h *simulatedHandler) hang(key string) (release func()) {
	gate := make(chan struct{})
	h.mu.Lock()
	defer h.mu.Unlock()
	h.stop[key] = gate
	return sync.OnceFunc(func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		delete(h.stop, key)
		close(gate)
	})
}

// ranges is the handler of the range members.
func (h *simulatedHandler) ranges(ctx context.Context, r *kgo.Record) error {
	info, _ := worker.InfoFrom(ctx)
	return h.handle(ctx, info.Worker, info.Lease, r)
}

// handle processes a record. It returns an error if ctx ends before.
func (h *simulatedHandler) handle(ctx context.Context, worker string, lease uint64, r *kgo.Record) error {
	key := string(r.Key)
	number, ok := h.t.start(run{offset: r.Offset, key: key, worker: worker, lease: lease})
	if !ok {
		<-ctx.Done() // a dead process does nothing
		return ctx.Err()
	}
	err := h.work(ctx, key)
	if !h.t.end(number, err == nil) {
		<-ctx.Done()
		return ctx.Err()
	}
	return err
}

func (h *simulatedHandler) work(ctx context.Context, key string) error {
	h.mu.Lock()
	gate := h.stop[key]
	h.mu.Unlock()
	if gate != nil {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-gate:
		}
	}
	timer := time.NewTimer(h.cost)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-timer.C:
		return nil
	}
}
