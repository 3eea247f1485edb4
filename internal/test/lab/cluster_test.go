package lab

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestCluster kills, hangs, stops and starts nodes.
func TestCluster(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	c := StartForTest(t, Options{})

	leader := func() *Node {
		n, err := c.Leader(ctx)
		require.NoError(t, err)
		return n
	}
	advertised, err := c.Advertised(ctx, 0)
	require.NoError(t, err)
	for _, to := range append(c.Others(advertised), advertised) {
		require.NoError(t, c.Transfer(ctx, to))
		require.Equal(t, to, leader())
	}
	first := leader()
	require.ErrorContains(t, first.Start(ctx), "runs already")
	first.Kill()
	second := leader()
	require.NotEqual(t, first, second)
	require.NoError(t, first.Start(ctx))
	require.NoError(t, second.Hang())
	require.NotEqual(t, second, leader())
	require.NoError(t, second.Wake())
	c.Kill()
	require.NoError(t, c.Start(ctx))
	leader()
	require.NoError(t, c.Stop())
	for _, n := range c.Nodes {
		require.False(t, n.Running())
	}
}
