package raftstore

import (
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// heartbeats answers the leader's heartbeats while Raft's main loop waits for the disk.
//
// Raft has a short cut for that: it handles heartbeats on the connection's goroutine, beside its main loop. There a new leader's
// heartbeat can change the term between two steps of the old leader's loop, which then writes a command under the new leader's
// term: two nodes keep different entries, and none of them will ever notice. Here nothing but the main loop changes what Raft knows.
type heartbeats struct {
	raft     *atomic.Pointer[raft.Raft]
	header   raft.RPCHeader // of the answers
	consumer chan<- raft.RPC
	contact  chan raft.RPC // capacity 1: a heartbeat that was answered, and that the main loop is to hear of
	stop     <-chan struct{}
}

// handle answers a heartbeat at once if this node follows in its term already, which takes no change. Everything else waits for
// the main loop.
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
	default: // The main loop has not come to the last one yet, and one is enough to keep it from standing for election.
	}
}
