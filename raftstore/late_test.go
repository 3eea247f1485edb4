package raftstore

import (
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/bubble"
)

// installSnapshotType is the first byte of an InstallSnapshot request in Raft's network transport.
const installSnapshotType = 2

// delayingLayer holds back the first InstallSnapshot after it is armed, as lost packets do: the sender times out and closes its socket,
// and its kernel delivers the bytes later.
type delayingLayer struct {
	raft.StreamLayer
	armed *atomic.Bool
	held  chan *delayedConn
}

func (l delayingLayer) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	c, err := l.StreamLayer.Dial(to, timeout)
	if err != nil {
		return nil, err
	}
	return &delayedConn{Conn: c, layer: l}, nil
}

type delayedConn struct {
	net.Conn
	layer   delayingLayer
	request []byte
}

func (c *delayedConn) Write(b []byte) (int, error) {
	if c.request == nil && (b[0] != installSnapshotType || !c.layer.armed.CompareAndSwap(true, false)) {
		return c.Conn.Write(b)
	}
	c.request = append(c.request, b...)
	return len(b), c.SetReadDeadline(time.Now()) // the sender's timeout, without the wait
}

func (c *delayedConn) Close() error {
	if c.request == nil {
		return c.Conn.Close()
	}
	c.layer.held <- c
	return nil
}

// deliver sends the request and waits for the response.
func (c *delayedConn) deliver(t *testing.T) {
	require.NoError(t, c.SetDeadline(time.Now().Add(waitTimeout)))
	_, err := c.Conn.Write(c.request)
	require.NoError(t, err)
	_, err = c.Read(make([]byte, 1))
	require.NoError(t, err)
	require.NoError(t, c.Conn.Close())
}

// TestLateSnapshotKeepsAcknowledgedEntries: a snapshot times out and is sent again. The follower goes on, and makes the majority for
// a command. Then the leader dies, and the first copy arrives.
func TestLateSnapshotKeepsAcknowledgedEntries(t *testing.T) {
	t.Parallel()
	bubble.Run(t, func(t *testing.T) {
		c := newCluster(t, func(c *Config) { c.TrailingLogs = 1 })
		armed, held := new(atomic.Bool), make(chan *delayedConn, 1)
		c.wrapLayer = func(l raft.StreamLayer) raft.StreamLayer { return delayingLayer{l, armed, held} }
		c.start(c.nodes...)
		c.do("a=1")
		c.converge()
		leader, a, b := c.split()
		c.kill(a)
		c.compact(leader)
		armed.Store(true)
		c.start(a)
		late := <-held
		c.converge()

		c.kill(b)
		c.do("acknowledged=1")
		c.kill(leader)
		late.deliver(t)

		c.kill(a)
		c.start(a, b)
		c.do("c=1")
		require.Contains(t, c.converge(), "acknowledged")
	})
}

// TestRepeatedAppendEntries: a follower's log begins after an installed snapshot, and the leader repeats entries from before that
// start, because a request was delayed or a response was lost. The follower must accept them and keep its log. If it refused, the
// leader would fall back to the snapshot, which the follower has, and then to these entries again, for ever.
func TestRepeatedAppendEntries(t *testing.T) {
	t.Parallel()
	bubble.Run(t, func(t *testing.T) {
		c := newCluster(t, func(c *Config) { c.TrailingLogs = 1 })
		c.start(c.nodes...)
		c.do("a=1")
		c.converge()
		leader, follower, complete := c.split()
		c.kill(follower)
		snapshot := c.compact(leader)
		c.start(follower)
		c.converge()

		repeat := func(previous uint64) {
			t.Helper()
			req := raft.AppendEntriesRequest{RPCHeader: leader.s.clusterTransport.heartbeats.header, Term: leader.s.Status().Term, PrevLogEntry: previous}
			for i := max(previous, 1); i <= complete.s.raft.LastIndex(); i++ {
				entry := new(raft.Log)
				require.NoError(t, complete.s.files.log.GetLog(i, entry))
				if i == previous {
					req.PrevLogTerm = entry.Term
				} else {
					req.Entries = append(req.Entries, entry)
				}
			}
			var resp raft.AppendEntriesResponse
			require.NoError(t, leader.s.clusterTransport.AppendEntries(serverID(follower.cfg.NodeID), "", &req, &resp))
			require.True(t, resp.Success, "entries after %d, with a snapshot at %d", previous, snapshot)
			first, err := follower.s.files.log.FirstIndex()
			require.NoError(t, err)
			require.Contains(t, []uint64{0, snapshot + 1}, first, "entries after %d, with a snapshot at %d", previous, snapshot)
		}
		for _, cmd := range []string{"b=1", "c=1"} { // the follower's log is empty in the first round
			for _, previous := range []uint64{0, snapshot - 1, snapshot} {
				repeat(previous)
			}
			c.do(cmd)
			c.converge()
		}
		require.Len(t, follower.m.loads, 2, "at the start, and one snapshot")
	})
}

// TestOwnSnapshotIsOvertaken: a follower is still writing a snapshot of its own when it installs a newer one.
func TestOwnSnapshotIsOvertaken(t *testing.T) {
	s, m := open(t, testConfig(t, t.TempDir()))
	index := m.mustDo(t, s, "a=1")
	own, err := s.fsm.Snapshot()
	require.NoError(t, err)
	defer own.Release()
	s.fsm.snapshotIndex.Store(index + 10) // as Restore does
	require.Error(t, own.Persist(new(raft.DiscardSnapshotSink)))
	require.Equal(t, index+10, s.Status().Snapshot)
}
