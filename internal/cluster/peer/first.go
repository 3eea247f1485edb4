package peer

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"
)

// headStart is how long an address may stay silent before the next one is dialled as well.
const headStart = 100 * time.Millisecond

// DialFirst returns the first connection that dial makes to one of a node's addresses, or all errors joined. The dials overlap,
// because the old address of a node that has moved may stay silent until ctx ends.
func DialFirst(ctx context.Context, addrs []string, dial func(ctx context.Context, addr string) (*Conn, error)) (*Conn, error) {
	switch len(addrs) {
	case 0:
		return nil, errors.New("no address of the node is known")
	case 1:
		return dial(ctx, addrs[0])
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var first atomic.Pointer[Conn]
	var wg sync.WaitGroup
	errs := make([]error, len(addrs))
	for i := 0; i < len(addrs) && first.Load() == nil; i++ {
		done := make(chan struct{})
		wg.Go(func() {
			defer close(done)
			switch c, err := dial(ctx, addrs[i]); {
			case err != nil:
				errs[i] = err
			case first.CompareAndSwap(nil, c):
				cancel()
			default:
				_ = c.Close()
			}
		})
		select {
		case <-done:
		case <-time.After(headStart):
		}
	}
	wg.Wait()
	if c := first.Load(); c != nil {
		return c, nil
	}
	return nil, errors.Join(errs...)
}
