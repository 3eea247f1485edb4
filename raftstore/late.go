package raftstore

import (
	"io"

	"github.com/hashicorp/raft"
)

// A leader's request can arrive late or twice: TCP delivers it after the sender has timed out, or the response is lost. The library
// mishandles such requests where they reach back to a snapshot, so the transport checks them first.

// installSnapshot passes a snapshot on to Raft unless this node has its entries already. Raft would empty the log without looking,
// and so erase acknowledged entries after the snapshot (the Raft paper keeps them: figure 13, step 6). It returns when Raft is
// done with the request, so that the next one is compared with the resulting log.
func (t *clusterTransport) installSnapshot(rpc raft.RPC, req *raft.InstallSnapshotRequest) {
	// Raft takes the leader's term from a heartbeat, and has finished all earlier requests when it responds.
	heartbeat, ok := t.call(raft.RPC{Command: &raft.AppendEntriesRequest{RPCHeader: req.RPCHeader, Term: req.Term}})
	if !ok {
		return
	}
	if resp, _ := heartbeat.Response.(*raft.AppendEntriesResponse); resp != nil && resp.Success && t.hasEntry(req.LastLogIndex, req.LastLogTerm) {
		go func() { // a slow sender must not hold up other requests
			_, err := io.Copy(io.Discard, rpc.Reader)
			rpc.Respond(&raft.InstallSnapshotResponse{RPCHeader: t.heartbeats.header, Term: req.Term, Success: err == nil}, err)
		}()
		return
	}
	if installed, ok := t.call(rpc); ok {
		rpc.Respond(installed.Response, installed.Error)
	}
}

// call hands a request to Raft's main loop and waits for the response. It returns false if the transport is closed first.
func (t *clusterTransport) call(rpc raft.RPC) (resp raft.RPCResponse, ok bool) {
	responded := make(chan raft.RPCResponse, 1)
	rpc.RespChan = responded
	select {
	case t.consumer <- rpc:
	case <-t.stop:
		return resp, false
	}
	select {
	case resp = <-responded:
		return resp, true
	case <-t.stop:
		return resp, false
	}
}

// hasEntry reports whether this node has a committed entry, in its state or in its log, and with it all earlier ones.
func (t *clusterTransport) hasEntry(index, term uint64) bool {
	var entry raft.Log
	return index <= t.heartbeats.raft.Load().AppliedIndex() || t.log.GetLog(index, &entry) == nil && entry.Term == term
}

// skipCompacted removes from a request the entries that this node has only in a snapshot. They are committed, so the leader has the
// same ones. Raft would refuse the request, since it cannot read the previous entry, or append them to its emptied log.
func (t *clusterTransport) skipCompacted(req *raft.AppendEntriesRequest) {
	applied := t.heartbeats.raft.Load().AppliedIndex()
	if req.PrevLogEntry > applied || req.PrevLogEntry == 0 && len(req.Entries) == 0 {
		return
	}
	first, err := t.log.FirstIndex()
	compacted := first == 0 && req.PrevLogEntry < applied || first > 1 && req.PrevLogEntry < first
	if err != nil || !compacted {
		return
	}
	// Raft commits up to the end of its own log, which this request does not vouch for.
	req.LeaderCommitIndex = min(req.LeaderCommitIndex, req.PrevLogEntry+uint64(len(req.Entries)))
	req.Entries = req.Entries[min(applied-req.PrevLogEntry, uint64(len(req.Entries))):]
	req.PrevLogEntry, req.PrevLogTerm = 0, 0 // Raft then compares no previous entry
}
