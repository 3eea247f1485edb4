package worker

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

// A handler returns only when all eight workers are in one, so the rounds pass only if no worker waits for another, or for a commit.
func TestWorkersAreBusyAllTheTime(t *testing.T) {
	t.Parallel()
	const workers, rounds = 8, 100
	d := newDev(t, "t:1", "--group.keyrange.hot.slot.permille", "0")
	var mu sync.Mutex
	waiting, round, release, finished := 0, 0, make(chan struct{}), make(chan struct{})
	handler := func(ctx context.Context, _ *kgo.Record) error {
		mu.Lock()
		wait := release
		if waiting++; waiting == workers && round < rounds {
			close(release)
			if round++; round < rounds {
				waiting, release = 0, make(chan struct{})
			} else {
				close(finished)
			}
		}
		mu.Unlock()
		select {
		case <-wait:
		case <-ctx.Done():
		}
		return nil
	}
	var clients []*started
	for _, name := range []string{"p", "q"} {
		cfg := d.config("g", newRuns())
		cfg.Workers, cfg.Handler, cfg.CommitInterval, cfg.ShutdownTimeout = Workers(name, workers/2), handler, time.Hour, time.Second
		clients = append(clients, start(t, cfg))
	}
	require.Eventually(t, func() bool {
		return !slices.ContainsFunc(clients, func(c *started) bool {
			ranges := c.Status().Ranges
			return len(ranges) != workers/2 || slices.ContainsFunc(ranges, func(r RangeStatus) bool { return r.Draining })
		})
	}, time.Minute, 10*time.Millisecond)
	d.produce("t", 0, keys(2*workers*rounds, 1<<20)...)
	next(t, finished)
}

// Sessions and rebalance timeouts outlast the test, except for the session of the killed process. So a join or a leave that waits for one
// of them fails. The benchmark range-times measures how long each move takes.
func TestRangesMoveWithoutATimeout(t *testing.T) {
	t.Parallel()
	const never = 30 * time.Minute
	d := newDev(t, "t:1")
	log := newRuns()
	begin := func(session time.Duration, workers ...string) *started {
		cfg := d.config("g", log, workers...)
		cfg.SessionTimeout, cfg.RebalanceTimeout = session, never
		c := start(t, cfg)
		require.Eventually(t, func() bool { return len(c.Status().Ranges) >= len(workers) }, time.Minute, 10*time.Millisecond)
		return c
	}
	produced := 0
	allKeysAreHandled := func() {
		d.produce("t", 0, keys(100, 100)...)
		produced += 100
		log.await(t, produced)
	}
	begin(never, "a1", "a2")
	b := begin(never, "b1", "b2")
	allKeysAreHandled()
	require.Positive(t, log.workers()["b1"]+log.workers()["b2"])
	require.NoError(t, b.stop())
	allKeysAreHandled()
	c := begin(time.Second, "c1", "c2")
	close(c.crash)
	next(t, c.done)
	allKeysAreHandled()
}
