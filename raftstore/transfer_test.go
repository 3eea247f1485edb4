package raftstore

import (
	"fmt"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/test/bubble"
)

// TestTransferToAStalledDisk: a follower whose disk stands still answers heartbeats and cannot lead. To ask it must not keep the
// leader from taking commands.
func TestTransferToAStalledDisk(t *testing.T) {
	t.Parallel()
	bubble.Run(t, func(t *testing.T) {
		disks := map[uint64]*faultyLog{}
		c := newCluster(t, func(c *Config) {
			disks[c.NodeID] = newFaultyLog()
			c.wrapLog, c.StallTimeout = disks[c.NodeID].wrap, never
		})
		c.start(c.nodes...)
		c.do("a=1")
		c.converge()
		leader, slow, well := c.split()
		disk := disks[slow.cfg.NodeID]
		t.Cleanup(func() { disk.set(false, nil) })
		disk.set(true, nil)
		c.do("b=1")
		disk.awaitWrite()
		done := make(chan error, 1)
		go func() { done <- leader.s.Transfer(t.Context(), slow.cfg.NodeID) }()
		for i := 0; ; i++ {
			require.NoError(t, leader.m.do(t, leader.s, fmt.Sprintf("c%d=1", i)).err)
			select {
			case err := <-done:
				require.ErrorIs(t, err, ErrRefused)
				require.ErrorContains(t, err, "its disk may be stalled")
				require.NoError(t, leader.s.Transfer(t.Context(), 0), "the other one can")
				well.m.await(t, "leadership", func() bool { return well.m.leading != 0 })
				return
			case <-time.After(10 * time.Millisecond):
			}
		}
	})
}

// TestTransferWithoutEnd: a transfer that has failed stays under way for Raft, which refuses every command of the leader. The process
// must end, or nothing is committed until somebody restarts it.
func TestTransferWithoutEnd(t *testing.T) {
	t.Parallel()
	bubble.Run(t, func(t *testing.T) {
		fatal := make(chan error, 1)
		stops := map[uint64]*breakpoint{}
		c := newCluster(t, func(c *Config) {
			stops[c.NodeID] = newBreakpoint("rejecting vote request since we have a leader")
			c.Logger = c.Logger.WithOptions(zap.Hooks(stops[c.NodeID].at))
			c.ProposeTimeout = 100 * time.Millisecond
			c.Fatal = func(err error) {
				select {
				case fatal <- err:
				default:
				}
			}
		})
		c.start(c.nodes...)
		c.do("a=1")
		c.converge()
		leader, target, other := c.split()
		stop := stops[target.cfg.NodeID]
		t.Cleanup(func() { close(stop.release) })
		id, addr := serverID(target.cfg.NodeID), raft.ServerAddress(target.cfg.advertised())
		go func() {
			vote := &raft.RequestVoteRequest{RPCHeader: other.s.clusterTransport.heartbeats.header, Term: 1}
			_ = other.s.clusterTransport.RequestVote(id, addr, vote, &raft.RequestVoteResponse{}) // answered when the target goes on
		}()
		<-stop.hit
		require.ErrorContains(t, leader.s.raft.LeadershipTransferToServer(id, addr).Error(), "timeout")
		require.Error(t, leader.m.do(t, leader.s, "b=1").err)
		bubble.Await(t, "the fatal error", func() bool { return len(fatal) > 0 })
		require.ErrorIs(t, <-fatal, errStuck)
	})
}
