package raftstore

import (
	"io"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
)

// TestPipelineEndsWithItsReader: Raft takes no answer after one that is no success, and whoever still sends must not wait for
// ever: that follower would get nothing any more, and the store would not close.
func TestPipelineEndsWithItsReader(t *testing.T) {
	follower, err := raft.NewTCPTransport("127.0.0.1:0", nil, 1, waitTimeout, io.Discard)
	require.NoError(t, err)
	defer follower.Close()
	stop := make(chan struct{})
	defer close(stop)
	go func() {
		for {
			select {
			case rpc := <-follower.Consumer():
				rpc.Respond(&raft.AppendEntriesResponse{Term: 1}, nil)
			case <-stop:
				return
			}
		}
	}()
	own, err := raft.NewTCPTransport("127.0.0.1:0", nil, 1, waitTimeout, io.Discard)
	require.NoError(t, err)
	defer own.Close()
	p, err := (&clusterTransport{log: &overlappedLog{}, NetworkTransport: own}).AppendEntriesPipeline("1", follower.LocalAddr())
	require.NoError(t, err)
	defer p.Close()
	ended := make(chan error, 1)
	go func() {
		for {
			if _, err := p.AppendEntries(&raft.AppendEntriesRequest{Term: 1}, new(raft.AppendEntriesResponse)); err != nil {
				ended <- err
				return
			}
		}
	}()
	require.False(t, (<-p.Consumer()).Response().Success)
	select {
	case <-ended:
	case <-time.After(waitTimeout):
		t.Fatal("a request waits for a place that nobody makes")
	}
}
