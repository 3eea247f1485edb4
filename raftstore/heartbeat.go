package raftstore

import (
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// heartbeats responds to the leader's heartbeats while Raft's main loop waits for the disk.
//
// Raft has a fast path for that, which handles heartbeats on the connection's goroutine. There a new leader's heartbeat can change the
// term between two steps of the old leader's main loop, which then writes a command under the new term. Two nodes then have different
// entries at one index and term, and neither ever notices. Here only the main loop changes Raft's state.
type heartbeats struct {
	raft     *atomic.Pointer[raft.Raft]
	header   raft.RPCHeader // the header of the responses
	consumer chan<- raft.RPC
	contact  chan raft.RPC // capacity 1: an acknowledged heartbeat that the main loop has yet to see
	stop     <-chan struct{}
}

// handle acknowledges a heartbeat at once if this node is already a follower in its term, which needs no change of state. All other
// requests wait for the main loop.
func (h *heartbeats) handle(rpc raft.RPC) {
	req, ok := rpc.Command.(*raft.AppendEntriesRequest)
	r := h.raft.Load()
	if !ok || r == nil || r.State() != raft.Follower || r.CurrentTerm() != req.Term {
		select {
		case h.consumer <- rpc:
		case <-h.stop:
		}
		return
	}
	rpc.Respond(&raft.AppendEntriesResponse{RPCHeader: h.header, Term: req.Term, LastLog: r.LastIndex(), Success: true}, nil)
	select {
	case h.contact <- raft.RPC{Command: req, RespChan: make(chan raft.RPCResponse, 1)}:
	default: // One pending heartbeat is enough to keep the main loop from starting an election.
	}
}
