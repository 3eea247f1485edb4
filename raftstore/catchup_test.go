package raftstore

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/bubble"
)

// TestCatchUpUnderLoad: a follower that was away for longer than the log reaches back gets a snapshot and then the log,
// while the leader goes on committing and shortening its log. The log stays bounded, and nobody is elected.
func TestCatchUpUnderLoad(t *testing.T) {
	t.Parallel()
	bubble.Run(t, func(t *testing.T) {
		const trailing, threshold = 100, 50
		c := newCluster(t, func(c *Config) {
			c.TrailingLogs, c.SnapshotThreshold, c.SnapshotInterval, c.WriteBehind = trailing, threshold, 20*time.Millisecond, 20*time.Millisecond
		})
		c.network.Latency = 5 * time.Millisecond // limits the rate of commits
		c.start(c.nodes...)
		c.do("a=1")
		leader, _, away := c.split()
		c.kill(away)

		var total, failed atomic.Int64
		stop := make(chan struct{})
		var wg sync.WaitGroup
		stopLoad := sync.OnceFunc(func() {
			close(stop)
			wg.Wait()
		})
		defer stopLoad()
		for i := range 4 {
			wg.Go(func() {
				for n := 0; ; n++ {
					select {
					case <-stop:
						return
					default:
					}
					if o := leader.m.do(t, leader.s, fmt.Sprintf("k%d-%d=%s", i, n%200, strings.Repeat("v", 500))); o.err != nil {
						failed.Add(1)
					}
					total.Add(1)
				}
			})
		}
		first := func() uint64 {
			i, err := leader.s.files.log.FirstIndex()
			require.NoError(t, err)
			return i
		}
		bubble.Await(t, "the truncation of the log", func() bool { return first() > away.lastIndex+threshold })
		term := leader.s.Status().Term
		c.start(away)
		bubble.Await(t, "the follower to catch up", func() bool {
			m, ok := find(leader.s.Members(), away.cfg.NodeID)
			return ok && m.Alive && m.LastIndex+threshold > leader.s.raft.LastIndex()
		})
		away.m.mu.Lock()
		require.Greater(t, len(away.m.loads), 1, "a snapshot was installed")
		away.m.mu.Unlock()
		before := total.Load()
		bubble.Await(t, "more commits", func() bool { return total.Load() > before+3*(trailing+threshold) })
		// Raft cuts the log behind a snapshot, and looks for a due one about twice an interval.
		bubble.Await(t, "a bounded log", func() bool { return leader.s.raft.LastIndex()-first() < 3*(trailing+threshold) })
		stopLoad()
		require.Zero(t, failed.Load())
		require.Equal(t, term, leader.s.Status().Term)
		c.converge()
	})
}
