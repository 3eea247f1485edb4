package raftstore

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/bubble"
)

// TestRecover: two of three voters are lost for good, and the third one goes on alone; a new one joins it.
func TestRecover(t *testing.T) {
	t.Parallel()
	bubble.Run(t, func(t *testing.T) {
		c := newCluster(t, nil)
		c.start(c.nodes...)
		c.do("a=1")
		want := c.converge()
		leader, other, last := c.split()
		before := last.s.Status().LastIndex
		for _, n := range []*node{leader, other, last} {
			c.kill(n)
		}
		self := Peer{ID: last.cfg.NodeID, Addr: last.cfg.advertised()}

		// A look changes nothing.
		found, err := Recover(Recovery{Dir: last.cfg.Dir})
		require.NoError(t, err)
		require.Equal(t, last.cfg.NodeID, found.NodeID)
		require.GreaterOrEqual(t, found.Index, before)
		require.Contains(t, found.Members, other.cfg.advertised())
		again, err := Recover(Recovery{Dir: last.cfg.Dir})
		require.NoError(t, err)
		require.Equal(t, found, again)

		_, err = Recover(Recovery{Dir: last.cfg.Dir, Apply: true, Voters: []Peer{{other.cfg.NodeID, "a:1"}}})
		require.ErrorIs(t, err, ErrRefused)
		_, err = Recover(Recovery{Dir: last.cfg.Dir, Apply: true})
		require.ErrorIs(t, err, ErrRefused)
		_, err = Recover(Recovery{Dir: t.TempDir(), Apply: true, Voters: []Peer{self}})
		require.ErrorIs(t, err, ErrNoDataDirectory)

		_, err = Recover(Recovery{Dir: last.cfg.Dir, Apply: true, Voters: []Peer{self}})
		require.NoError(t, err)
		c.start(last)
		c.do("b=1")
		got := last.m.state()
		require.Contains(t, got, "b")
		require.Subset(t, keys(got), keys(want))
		require.Equal(t, []Member{{ID: self.ID, Addr: self.Addr, Voter: true, Alive: true, LastIndex: last.s.raft.LastIndex()}}, last.s.Members())

		// A lost one comes back with an empty directory, as the old flags have it: it gets no vote before it is added.
		wipe(t, other)
		c.start(other)
		require.True(t, other.s.Status().Voteless)
		require.NoError(t, last.s.AddLearner(t.Context(), other.cfg.NodeID, other.cfg.advertised()))
		require.Equal(t, keys(c.converge()), keys(last.m.state()))
		bubble.Await(t, "the promotion", func() bool { return last.s.Promote(t.Context(), other.cfg.NodeID) == nil })

		_, err = Recover(Recovery{Dir: last.cfg.Dir})
		require.ErrorIs(t, err, ErrInUse)
	})
}

// TestRecoverRefusesVoteless: a directory that may lack what was acknowledged is not taken by mistake.
func TestRecoverRefusesVoteless(t *testing.T) {
	t.Parallel()
	bubble.Run(t, func(t *testing.T) {
		c := newCluster(t, nil)
		c.start(c.nodes...)
		c.do("a=1")
		c.converge()
		_, wiped, _ := c.split()
		c.kill(wiped)
		wipe(t, wiped)
		c.start(wiped)
		c.do("b=1")
		c.converge()
		self := []Peer{{ID: wiped.cfg.NodeID, Addr: wiped.cfg.advertised()}}
		for _, n := range c.nodes {
			c.kill(n)
		}
		_, err := Recover(Recovery{Dir: wiped.cfg.Dir, Apply: true, Voters: self})
		require.ErrorIs(t, err, ErrVoteless)
		_, err = Recover(Recovery{Dir: wiped.cfg.Dir, Apply: true, Voters: self, Voteless: true})
		require.NoError(t, err)
		c.start(wiped)
		c.do("c=1")
		require.Contains(t, wiped.m.state(), "b")
	})
}
