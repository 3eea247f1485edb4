package testbed

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// A Background runs goroutines that end with a test.
type Background struct {
	t       *testing.T
	running sync.WaitGroup
}

// NewBackground returns one for which the test waits at its end. Clients that are created later are closed before that wait, which frees
// a goroutine that is blocked in one of them.
func NewBackground(t *testing.T) *Background {
	b := &Background{t: t}
	t.Cleanup(b.running.Wait)
	return b
}

// Go runs f on a goroutine. stop cancels its context and waits for it, and may be called again.
func (b *Background) Go(f func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(b.t.Context())
	done := make(chan struct{})
	b.running.Go(func() {
		defer close(done)
		f(ctx)
	})
	return func() {
		cancel()
		<-done
	}
}

// Feed calls write after each pause, with the number of the round from 0. An error fails the test, unless the feed is being stopped.
// The records are the caller's, because each suite numbers them for its own oracle.
func (b *Background) Feed(pause time.Duration, write func(ctx context.Context, round int) error) (stop func()) {
	return b.Go(func(ctx context.Context) {
		for round := 0; await.Sleep(ctx, pause); round++ {
			if err := write(ctx, round); ctx.Err() == nil {
				assert.NoError(b.t, err)
			}
		}
	})
}

// Until repeats a check until it returns nil, and fails the test after patience. Unlike [Bed.Await] it runs the check on the caller's
// goroutine, so the check may also fail the test at once.
func Until(t *testing.T, patience, pause time.Duration, event string, check func() error) {
	t.Helper()
	deadline := time.Now().Add(patience)
	for err := check(); err != nil; err = check() {
		require.True(t, time.Now().Before(deadline), "stalled before %q: %v", event, err)
		time.Sleep(pause)
	}
}
