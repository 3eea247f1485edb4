package worker

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

var (
	lower = keyrange.Range{Hi: 1<<31 - 1}
	upper = keyrange.Range{Lo: 1 << 31, Hi: 1<<32 - 1}
)

// started is a client that runs.
type started struct {
	*Client
	stop func() error // ends Run's context and returns what Run returns
}

func start(t *testing.T, cfg Config, prepare ...func(*Client)) *started {
	t.Helper()
	if cfg.HeartbeatInterval == 0 {
		cfg.HeartbeatInterval = 50 * time.Millisecond
	}
	if cfg.CommitInterval == 0 {
		cfg.CommitInterval = 50 * time.Millisecond
	}
	c, err := New(cfg)
	require.NoError(t, err)
	for _, f := range prepare {
		f(c)
	}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- c.Run(ctx) }()
	stopped := false
	stop := func() error {
		cancel()
		if stopped {
			return nil
		}
		stopped = true
		select {
		case err := <-ended:
			return err
		case <-time.After(2 * time.Minute):
			return context.DeadlineExceeded
		}
	}
	t.Cleanup(func() { _ = stop() })
	return &started{c, stop}
}

func TestAMemberHandlesCommitsAndGivesBack(t *testing.T) {
	s := newScript(t, 1, "orders")
	s.produce("orders", 0, keys(500, 50)...)
	s.give(part("orders", 0, 10, []string{"a", "b"}, assigned(lower, 0, 10, 0), assigned(upper, 1, 10, 0)))
	log := newRuns()
	c := start(t, Config{
		Brokers: s.cluster.ListenAddrs(), Group: "g", Topics: []string{"orders"}, Workers: []Worker{{ID: "a"}, {ID: "b"}},
		Handler: func(context.Context, *kgo.Record) error { return nil }, Trace: log.trace,
	})
	log.await(t, 500)
	log.orderly(t)
	s.await("everything is committed", func() bool {
		f, _ := s.frontier("orders", 0)
		return f.LowWatermark().Offset == 500
	})
	for _, r := range log.all {
		want := "a"
		if upper.Has(r.Slot) {
			want = "b"
		}
		require.Equal(t, want, r.Worker)
		require.EqualValues(t, 10, r.Lease)
	}
	require.NoError(t, c.Healthy())

	// The upper half goes.
	s.produce("orders", 0, keys(100, 50)...)
	drain := assigned(upper, 1, 10, 500)
	drain.Draining = true
	s.give(part("orders", 0, 11, []string{"a", "b"}, assigned(lower, 0, 10, 500), drain))
	for _, r := range s.gaveBack("orders", 0, upper) {
		require.GreaterOrEqual(t, r.Position.Offset, int64(500))
	}
	s.mu.Lock()
	_, released := s.frontier("orders", 0)
	s.mu.Unlock()
	for _, r := range released {
		require.True(t, upper.Has(r.Range.Lo), "%v was not asked for", r.Range)
	}

	require.NoError(t, c.stop())
	s.gaveBack("orders", 0, lower)
	s.mu.Lock()
	defer s.mu.Unlock()
	require.Equal(t, 1, s.left)
	require.Len(t, s.joins, 2)
	require.Equal(t, uint64(10), s.joins[1].Applied)
	require.Equal(t, []krframe.HeldTopic{{Topic: "orders", Partitions: []krframe.HeldPartition{{Ranges: []krframe.HeldRange{{Range: lower, Lease: 10}, {Range: upper, Lease: 10}}}}}}, s.joins[1].Held)
	log.orderly(t)
}
