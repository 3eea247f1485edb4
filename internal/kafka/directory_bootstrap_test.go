package kafka

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/test/bubble"
)

func TestDirectoryBootstrap(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		d, err := NewDirectory(DirectoryConfig{Seeds: []string{"seed1:1", "seed2:1"}, Ports: testPorts}, zap.NewNop())
		require.NoError(t, err)
		defer d.Close()
		take := func(n int) map[string]int {
			got := map[string]int{}
			for range n {
				addr, err := d.Bootstrap(t.Context())
				require.NoError(t, err)
				got[addr]++
			}
			return got
		}
		require.Equal(t, map[string]int{"seed1:1": 5, "seed2:1": 5}, take(10), "the seeds take turns")
		live := []Broker{{ID: 0, Addr: "b0:1"}, {ID: 1, Addr: "b1:1"}, {ID: 99, Addr: "noport:1"}}
		d.table.Store(newTable(testPorts, "", 0, live, nil))
		require.Equal(t, map[string]int{"b0:1": 5, "b1:1": 5}, take(10), "then the live brokers")
		d.Failed("b0:1")
		require.Equal(t, map[string]int{"b1:1": 4}, take(4))
		d.Failed("b1:1")
		require.Equal(t, map[string]int{"seed1:1": 2, "seed2:1": 2}, take(4))
		d.Failed("seed1:1")
		d.Failed("seed2:1")
		d.mu.Lock()
		d.failed["seed1:1"] = d.failed["seed1:1"].Add(-failedFor / 2)
		d.mu.Unlock()
		require.Equal(t, map[string]int{"seed1:1": 4}, take(4), "all failed: the one that failed longest ago")
		d.mu.Lock()
		d.failed["b1:1"] = d.failed["b1:1"].Add(-failedFor)
		d.mu.Unlock()
		require.Equal(t, map[string]int{"b1:1": 4}, take(4), "failures are forgotten")
	})
}

func TestBootstrapEndsWithItsContext(t *testing.T) {
	d := idleDirectory(t, testPorts)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	addr, err := d.Bootstrap(ctx)
	require.ErrorIs(t, err, context.Canceled)
	require.Empty(t, addr)
}
