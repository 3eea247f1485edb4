package lab

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestCluster kills, hangs, stops and starts nodes.
func TestCluster(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	c := StartForTest(t, Options{})

	leader := func() *Node {
		ctx, cancel := context.WithTimeout(ctx, Timeout)
		defer cancel()
		n, err := c.Leader(ctx)
		require.NoError(t, err)
		return n
	}
	require.NoError(t, c.Nodes[0].Ready(ctx))
	advertised, err := c.Advertised(ctx, 0)
	require.NoError(t, err)
	for _, to := range append(c.Others(advertised), advertised) {
		Await(t, func(a *Attempt) { // an election may follow the transfer at once
			require.NoError(t, c.Transfer(ctx, to))
			require.Equal(a, to.ID, leader().ID)
		})
	}
	first := leader()
	require.ErrorContains(t, first.Start(ctx), "runs already")
	first.Kill()
	second := leader()
	require.NotEqual(t, first.ID, second.ID)
	require.NoError(t, first.Start(ctx))
	require.NoError(t, second.Hang())
	require.NotEqual(t, second.ID, leader().ID)
	require.NoError(t, second.Wake())
	c.Kill()
	require.NoError(t, c.Start(ctx))
	leader()
	require.NoError(t, c.Stop())
	for _, n := range c.Nodes {
		require.False(t, n.Running())
	}
}
