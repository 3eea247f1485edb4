package raftstore

import (
	"errors"
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/bubble"
)

// wipe empties a stopped node's directory, as a lost disk does.
func wipe(t *testing.T, n *node) {
	t.Helper()
	require.NoError(t, os.RemoveAll(n.cfg.Dir))
	require.NoError(t, os.MkdirAll(n.cfg.Dir, 0o750))
}

// kill stops a node without a word to the others: its port closes first.
func (c *cluster) kill(n *node) {
	c.t.Helper()
	require.NoError(c.t, n.port.Close())
	n.lastIndex = n.s.Status().LastIndex
	shut(c.t, n.s, n.m)
	c.mu.Lock()
	n.s = nil
	c.mu.Unlock()
}

// split finds the leader and the two others.
func (c *cluster) split() (leader, a, b *node) {
	c.t.Helper()
	leader = c.leader()
	for _, n := range c.nodes {
		switch {
		case n == leader:
		case a == nil:
			a = n
		default:
			b = n
		}
	}
	return leader, a, b
}

// TestWipedVoterElectsNobody: an entry is on the leader and on one follower, that follower loses its directory, and the
// leader dies. The wiped one and the one that was away are a majority of three, and lack the entry: they must not elect.
func TestWipedVoterElectsNobody(t *testing.T) {
	t.Parallel()
	bubble.Run(t, func(t *testing.T) {
		c := newCluster(t, nil)
		c.start(c.nodes...)
		c.do("before=1")
		c.converge()
		leader, wiped, away := c.split()
		c.kill(away)
		c.do("entry=1") // on the leader and on wiped
		c.kill(wiped)
		wipe(t, wiped)
		c.start(wiped)
		require.True(t, wiped.s.Identity().Voteless)
		c.kill(leader)
		c.start(away)

		// The node that was away has a vote, and asks several times for the other one.
		bubble.Await(t, "several elections", func() bool {
			return wiped.s.Status().VotesWithheld >= 3 || away.s.Status().LeaderID != 0
		})
		for _, n := range []*node{wiped, away} {
			require.Zero(t, n.m.leading)
			require.Zero(t, n.s.Status().LeaderID)
		}

		// The leader comes back: what was acknowledged is there, and the wiped one gets it too, but no vote.
		c.start(leader)
		c.do("after=1")
		require.Contains(t, c.converge(), "entry")
		require.True(t, wiped.s.Status().Voteless)
		c.stop(wiped)
		c.start(wiped)
		require.True(t, wiped.s.Status().Voteless, "a restart gives no vote")

		// Removed and added again as a learner, it may be promoted.
		current := c.leader()
		ctx := t.Context()
		id := wiped.cfg.NodeID
		require.ErrorIs(t, current.s.AddLearner(ctx, id, wiped.cfg.advertised()), ErrRefused)
		require.NoError(t, current.s.Remove(ctx, id))
		require.NoError(t, current.s.AddLearner(ctx, id, wiped.cfg.advertised()))
		bubble.Await(t, "the node to be a learner", func() bool { return !wiped.s.Status().Voteless })
		bubble.Await(t, "the promotion", func() bool { return current.s.Promote(ctx, id) == nil })
		c.kill(current)
		c.do("later=1")
		require.Contains(t, c.converge(), "entry")
	})
}

// TestLearnerBecomesVoter: a node joins with an empty directory, is refused a vote while it lags, gets one, and leadership
// can be transferred to it.
func TestLearnerBecomesVoter(t *testing.T) {
	t.Parallel()
	bubble.Run(t, func(t *testing.T) {
		c := newCluster(t, nil)
		c.start(c.nodes...)
		c.do("a=1")
		leader, other, gone := c.split()
		ctx := t.Context()
		require.ErrorIs(t, other.s.Remove(ctx, gone.cfg.NodeID), ErrNotLeader)
		require.ErrorIs(t, leader.s.Remove(ctx, leader.cfg.NodeID), ErrRefused)
		require.ErrorIs(t, leader.s.Promote(ctx, other.cfg.NodeID), ErrRefused, "it is a voter already")
		require.ErrorIs(t, leader.s.Promote(ctx, 9), ErrRefused, "it is no member")

		// Of three voters one dies: another one may go only while a majority of what is left answers.
		c.kill(gone)
		bubble.Await(t, "the timeout of the node", func() bool {
			m, _ := find(leader.s.Members(), gone.cfg.NodeID)
			return !m.Alive
		})
		require.ErrorIs(t, leader.s.Remove(ctx, other.cfg.NodeID), ErrRefused)
		require.ErrorIs(t, leader.s.Transfer(ctx, gone.cfg.NodeID), ErrRefused)
		require.NoError(t, leader.s.Remove(ctx, gone.cfg.NodeID))

		joining := &node{cfg: testConfig(t, t.TempDir())}
		joining.cfg.NodeID, joining.cfg.Join = 4, true
		joining.cfg.Peers = []Peer{peerAt(4)}
		c.nodes = append(c.nodes, joining)
		addr := joining.cfg.Peers[0].Addr
		require.NoError(t, leader.s.AddLearner(ctx, 4, addr))
		require.ErrorIs(t, leader.s.Promote(ctx, 4), ErrRefused, "it does not answer yet")
		require.ErrorIs(t, leader.s.AddLearner(ctx, 5, addr), ErrRefused, "the address is taken")
		c.start(joining)
		bubble.Await(t, "the node to be a learner", func() bool { return !joining.s.Status().Voteless })
		bubble.Await(t, "the promotion", func() bool { return leader.s.Promote(ctx, 4) == nil })
		require.NoError(t, leader.s.Transfer(ctx, 4))
		joining.m.await(t, "leadership", func() bool { return joining.m.leading != 0 })
		c.do("b=1")
		require.Contains(t, c.converge(), "b")
		require.Zero(t, joining.s.Status().Spurious, "it was asked to lead")
	})
}

// TestFoundingDecides is the table of the rule of the first start.
func TestFoundingDecides(t *testing.T) {
	peers := []Peer{{1, "a:1"}, {2, "b:1"}, {3, "c:1"}}
	f := Founding{NodeID: 2, Incarnation: "two", Peers: peers}
	empty := func(in string) Standing { return Standing{Incarnation: in, Empty: true, Peers: peers} }
	counting := Standing{Incarnation: "one", Founders: map[uint64]string{1: "one", 2: "two", 3: "three"}}
	stranger := Standing{Incarnation: "one", Founders: map[uint64]string{1: "one", 2: "lost", 3: "three"}}
	all := map[uint64]string{1: "one", 2: "two", 3: "three"}
	for name, c := range map[string]struct {
		answers  map[uint64]Standing
		founders map[uint64]string
		decided  bool
	}{
		"nobody has answered":          {nil, nil, false},
		"one is missing":               {map[uint64]Standing{1: empty("one")}, nil, false},
		"all are empty":                {map[uint64]Standing{1: empty("one"), 3: empty("three")}, all, true},
		"one has begun and counts it":  {map[uint64]Standing{1: counting}, all, true},
		"one has begun, one is empty":  {map[uint64]Standing{1: counting, 3: empty("three")}, all, true},
		"it was another directory":     {map[uint64]Standing{1: stranger}, nil, true},
		"they disagree":                {map[uint64]Standing{1: counting, 3: stranger}, nil, true},
		"one joined later":             {map[uint64]Standing{3: {Incarnation: "three"}}, nil, true},
		"one is empty without a vote":  {map[uint64]Standing{1: empty("one"), 3: {Incarnation: "x", Empty: true, Voteless: true}}, nil, true},
		"one lost its vote, one waits": {map[uint64]Standing{3: {Incarnation: "x", Voteless: true}}, nil, true},
	} {
		founders, decided, err := f.Decide(c.answers)
		require.NoError(t, err, name)
		require.Equal(t, c.decided, decided, name)
		require.Equal(t, c.founders, founders, name)
	}
	other := empty("three")
	other.Peers = peers[1:]
	_, _, err := f.Decide(map[uint64]Standing{3: other})
	require.ErrorIs(t, err, ErrOtherCensus)
	require.ErrorContains(t, err, "node 3 was told --cluster 2@b:1,3@c:1")
}

// TestFirstStartIsRepeated: a node that died between being counted and its first entry begins without asking again: the
// others may have begun with it.
func TestFirstStartIsRepeated(t *testing.T) {
	for _, point := range []string{"founders-written", "term-written"} {
		cfg := testConfig(t, t.TempDir())
		cfg.Peers = []Peer{peerAt(1), peerAt(2), peerAt(3)}
		child := startChild(t, childSpec{Config: cfg, Point: point, Hit: 1, Founders: map[uint64]string{2: "two", 3: "three"}})
		child.read(unlimited)
		require.ErrorContains(t, child.cmd.Wait(), "killed", child.stderr.String())

		cfg.Found = func(Founding) (map[uint64]string, error) { return nil, errors.New("it asks") }
		port, err := listen(new(bubble.Network), &cfg)
		require.NoError(t, err)
		s, m := open(t, cfg)
		st := s.Standing()
		require.False(t, st.Empty)
		require.Equal(t, map[uint64]string{1: st.Incarnation, 2: "two", 3: "three"}, st.Founders)
		require.Len(t, s.Members(), 3)
		shut(t, s, m)
		require.NoError(t, port.Close())
	}
}

func keys(m map[string][]byte) (k []string) {
	for key := range m {
		k = append(k, key)
	}
	slices.Sort(k)
	return k
}
