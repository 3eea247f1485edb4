package raftstore

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/bubble"
)

// confirm asks a node to prove that it leads.
func (n *node) confirm() error {
	done := make(chan error, 1)
	n.s.Confirm(func(err error) { done <- err })
	return <-done
}

// TestConfirmNeedsAMajority: what a leader reads may be old as soon as a majority can have another one, also in the time
// before it knows.
func TestConfirmNeedsAMajority(t *testing.T) {
	t.Parallel()
	bubble.Run(t, func(t *testing.T) {
		c := newCluster(t, nil)
		c.start(c.nodes...)
		c.do("a=1")
		leader, a, b := c.split()
		require.NoError(t, leader.confirm())
		require.ErrorIs(t, a.confirm(), ErrNotLeader)
		c.kill(a)
		require.NoError(t, leader.confirm(), "two of three are enough")
		c.kill(b)
		for leader.leads() {
			require.Error(t, leader.confirm())
		}
		require.ErrorIs(t, leader.confirm(), ErrNotLeader)
		c.start(a)
		c.do("b=1")
		require.NoError(t, c.leader().confirm())
	})
}
