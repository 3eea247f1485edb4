package raftstore

import (
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// crasher kills a node of a cluster at a crash point. A copy of the directory at that point is what SIGKILL leaves.
type crasher struct {
	point       atomic.Pointer[string]
	hit, resume chan struct{}
}

// newCrasher sets crashHook, so its test must not be parallel. It is called before any store is opened.
func newCrasher(t *testing.T) *crasher {
	k := &crasher{hit: make(chan struct{}), resume: make(chan struct{})}
	crashHook = func(point string) {
		if p := k.point.Load(); p != nil && *p == point && k.point.CompareAndSwap(p, nil) {
			k.hit <- struct{}{}
			<-k.resume
		}
	}
	t.Cleanup(func() { crashHook = nil })
	return k
}

// at starts a stopped node, and kills it at a point that no other node reaches.
func (k *crasher) at(point string, c *cluster, n *node) {
	c.t.Helper()
	k.point.Store(&point)
	c.start(n)
	select {
	case <-k.hit:
	case <-time.After(waitTimeout):
		c.t.Fatalf("the point %s was not reached", point)
	}
	closed := n.port.Close()
	synctest.Wait()
	crashed := c.t.TempDir()
	copied := os.CopyFS(crashed, os.DirFS(n.cfg.Dir))
	k.resume <- struct{}{}
	require.NoError(c.t, closed)
	require.NoError(c.t, copied)
	c.kill(n)
	n.cfg.Dir = crashed
}
