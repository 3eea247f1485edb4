package cluster

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/raftstore"
)

const (
	heartbeat   = 500 * time.Millisecond
	returnDelay = 30 * time.Second
)

// log is a log of one leader whose entries are committed at once, unless it is told to hold them back. It is the owner of
// the groups, too, who has none.
type log struct {
	applying sync.Mutex
	mu       sync.Mutex
	handler  raftstore.Handler
	index    uint64
	held     []raftstore.Batch
	hold     bool
	ended    map[uint64]bool      // whose port refuses connections
	died     map[uint64]time.Time // other nodes that do not answer, and since when; zero: never
	members  []uint64
}

func (l *log) Propose(ref raftstore.Ref, cmd []byte) error {
	l.mu.Lock()
	l.index++
	b := raftstore.Batch{Index: l.index, Commands: [][]byte{slices.Clone(cmd)}, Refs: []raftstore.Ref{ref}}
	if l.hold {
		l.held = append(l.held, b)
		l.mu.Unlock()
		return nil
	}
	l.mu.Unlock()
	l.commit(b)
	return nil
}

// commit applies batches one after another, as a log does.
func (l *log) commit(batches ...raftstore.Batch) {
	l.applying.Lock()
	defer l.applying.Unlock()
	for _, b := range batches {
		l.handler.Apply(b)
	}
}

func (l *log) Members() (out []raftstore.Member) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, id := range l.members {
		m := raftstore.Member{ID: id, Alive: true, Voter: true}
		if at, dead := l.died[id]; dead {
			m.Silent = -1
			if !at.IsZero() {
				m.Silent = time.Since(at)
			}
			m.Alive = m.Silent >= 0 && m.Silent < heartbeat
		}
		out = append(out, m)
	}
	return out
}

func (l *log) Refuses(id uint64) bool { l.mu.Lock(); defer l.mu.Unlock(); return l.ended[id] }

func (l *log) kill(id uint64)   { l.mu.Lock(); defer l.mu.Unlock(); l.died[id] = time.Now() }
func (l *log) revive(id uint64) { l.mu.Lock(); defer l.mu.Unlock(); delete(l.died, id) }

func (l *log) Apply(raftstore.Batch)                                   {}
func (l *log) Failed([]raftstore.Ref, error, bool)                     {}
func (l *log) Collect() (uint64, []raftstore.Change)                   { return 0, nil }
func (l *log) Lead(uint64)                                             {}
func (l *log) Resign(uint64)                                           {}
func (l *log) Load(uint64, func() ([]byte, []byte, bool, error)) error { return nil }

func node(id uint64) nodes.Node {
	return nodes.Node{
		ID: id, Host: "h", Bootstrap: uint16(1000 * id), FirstPort: uint16(1000*id + 1), LastPort: uint16(1000*id + 99),
		Settings: []nodes.Setting{{Key: "group.keyrange.max.steps", Value: "5"}},
	}
}

// leader is the registry of node 1, which leads three nodes beside three brokers.
func leader(t *testing.T, change func(*Config)) (*Registry, *log) {
	t.Helper()
	l := &log{ended: map[uint64]bool{}, died: map[uint64]time.Time{}, members: []uint64{1, 2, 3}}
	cfg := Config{
		Brokers: func() []int32 { return []int32{0, 1, 2} }, HeartbeatTimeout: heartbeat, ReturnDelay: returnDelay, Logger: zap.NewNop(),
		Announcement: func(_ context.Context, m raftstore.Member) (nodes.Node, error) { return node(m.ID), nil },
	}
	if change != nil {
		change(&cfg)
	}
	r := New(cfg)
	l.handler = r.Handler(l)
	r.Start(l)
	l.handler.Lead(1)
	t.Cleanup(r.Close)
	return r, l
}

func (r *Registry) holders() (out []uint64) {
	im, _ := r.Image()
	for _, p := range im.Placement {
		out = append(out, p.Node)
	}
	return out
}

// await waits until the ids are placed like that, and returns how long it took.
func (r *Registry) await(t *testing.T, suits func(holders []uint64) bool) time.Duration {
	t.Helper()
	began := time.Now()
	for {
		_, changed := r.Image()
		if suits(r.holders()) {
			return time.Since(began)
		}
		select {
		case <-changed:
		case <-time.After(time.Hour):
			t.Fatalf("the broker ids are on %v", r.holders())
		}
	}
}

func each(holders []uint64) bool {
	return slices.Equal(slices.Sorted(slices.Values(holders)), []uint64{1, 2, 3})
}

func draining(r *Registry, id uint64) bool {
	im, _ := r.Image()
	n, _ := im.Node(id)
	return n.Draining
}

func TestPlacementFollowsWhoIsThere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, l := leader(t, nil)
		for id := uint64(1); id <= 3; id++ {
			require.NoError(t, r.Announce(t.Context(), node(id)))
		}
		require.True(t, each(r.holders()), "a node that was never there before waits for nothing")

		l.kill(3)
		took := r.await(t, func(h []uint64) bool { return !slices.Contains(h, 3) })
		require.Less(t, took, 2500*time.Millisecond)

		l.revive(3)
		r.await(t, each)
		l.mu.Lock()
		l.ended[3] = true
		l.mu.Unlock()
		l.kill(3)
		took = r.await(t, func(h []uint64) bool { return !slices.Contains(h, 3) })
		require.Less(t, took, heartbeat, "its port says more than its silence")

		l.revive(3)
		require.NoError(t, r.Announce(t.Context(), node(3)))
		require.NotContains(t, r.holders(), uint64(3))
		took = r.await(t, each)
		require.GreaterOrEqual(t, took, returnDelay)
		trails := func() (n int) {
			im, _ := r.Image()
			for _, p := range im.Placement {
				n += len(p.Trail)
			}
			return n
		}
		require.Positive(t, trails())
		time.Sleep(clientMetadataAge + time.Second)
		require.Zero(t, trails(), "clients have forgotten where it was meanwhile")
		require.Less(t, took, returnDelay+time.Second)

		// It stops in order, and is back before anybody has missed it.
		stop := node(2)
		stop.Draining = true
		require.NoError(t, r.Announce(t.Context(), stop))
		require.NotContains(t, r.holders(), uint64(2))
		require.NoError(t, r.Announce(t.Context(), node(2)), "said before, and heard late")
		require.True(t, draining(r, 2))
		anew := node(2)
		anew.Run++
		require.NoError(t, r.Announce(t.Context(), anew))
		require.False(t, draining(r, 2))
		require.GreaterOrEqual(t, r.await(t, each), returnDelay)

		l.mu.Lock()
		l.members = []uint64{1, 3}
		l.mu.Unlock()
		r.await(t, func(h []uint64) bool { return !slices.Contains(h, 2) })
		im, _ := r.Image()
		require.Len(t, im.Nodes, 2)
		require.ErrorIs(t, r.Announce(t.Context(), node(2)), errNoMember)
	})
}

// A leader that has just been elected gives the others a moment, and no more.
func TestANewLeaderFindsWhoHasGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, l := leader(t, nil)
		for id := uint64(1); id <= 3; id++ {
			require.NoError(t, r.Announce(t.Context(), node(id)))
		}
		l.handler.Resign(0)
		l.mu.Lock()
		l.died[2] = time.Time{} // it has never answered this one
		l.mu.Unlock()
		time.Sleep(time.Minute)
		require.True(t, each(r.holders()), "who does not lead decides nothing")
		require.ErrorIs(t, r.Announce(t.Context(), node(4)), raftstore.ErrNotLeader)
		l.handler.Lead(2)
		require.Less(t, r.await(t, func(h []uint64) bool { return !slices.Contains(h, 2) }), 1500*time.Millisecond)
	})
}

func TestDifferentSettingsAreRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		runs := map[uint64]nodes.Node{} // what runs now
		var fetchErr error
		r, l := leader(t, func(c *Config) {
			c.Announcement = func(_ context.Context, m raftstore.Member) (nodes.Node, error) { return runs[m.ID], fetchErr }
		})
		announce := func(id, run uint64, size string) error {
			n := node(id)
			n.Run, n.Settings = run, []nodes.Setting{{Key: "group.keyrange.max.steps", Value: size}}
			runs[id] = n
			return r.Announce(t.Context(), n)
		}
		require.NoError(t, announce(1, 11, "5"))
		require.NoError(t, announce(2, 21, "5"))
		err := announce(3, 31, "6")
		require.ErrorIs(t, err, ErrRefused)
		require.ErrorContains(t, err, "group.keyrange.max.steps is 6 on node 3 and 5 on node 1")
		im, _ := r.Image()
		require.Len(t, im.Nodes, 2)

		fetchErr = errors.New("no answer")
		err = announce(3, 32, "6")
		require.Error(t, err)
		require.NotErrorIs(t, err, ErrRefused, "worth another try")
		fetchErr = nil

		// All are started anew, two of them with another value, and the third one comes second.
		runs[1], runs[2] = nodes.Node{ID: 1, Run: 12}, nodes.Node{ID: 2, Run: 22}
		require.NoError(t, announce(3, 33, "6"))
		require.ErrorContains(t, announce(2, 22, "5"), "5 on node 2 and 6 on node 3")
		require.NoError(t, announce(1, 12, "6"), "who was refused does not count, though it may still answer")

		// The settings of a dead one do not count.
		l.kill(1)
		l.kill(3)
		time.Sleep(heartbeat)
		require.NoError(t, announce(2, 23, "7"))

		bad := node(1)
		bad.Settings = []nodes.Setting{{Key: "b"}, {Key: "a"}}
		require.ErrorIs(t, r.Announce(t.Context(), bad), ErrRefused, "nobody could read it")
	})
}

// A proposal whose outcome nobody knew is committed after all: what was decided meanwhile without it is decided anew.
func TestALateRecordIsReckonedWith(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, l := leader(t, nil)
		l.mu.Lock()
		l.hold = true
		l.mu.Unlock()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		require.ErrorIs(t, r.Announce(ctx, node(1)), context.DeadlineExceeded)
		done := make(chan error, 1)
		go func() { done <- r.Announce(t.Context(), node(2)) }()
		synctest.Wait()
		l.mu.Lock()
		held := l.held
		l.held, l.hold = nil, false
		l.mu.Unlock()
		require.Len(t, held, 2)
		l.commit(held...)
		require.NoError(t, <-done)
		im, _ := r.Image()
		require.Len(t, im.Nodes, 2)
	})
}
