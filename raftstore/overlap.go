package raftstore

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// overlappedLog lets followers write a leader's entries while the leader does (ADR 27). Raft replicates an entry once StoreLogs has
// returned, so a leader's StoreLogs returns before the write. Raft then counts the leader's copy too early, and its commit index may
// be ahead of the truth. Everything that could act on that waits for the write:
//
//   - the state machine, and with it responses and snapshots ([overlappedLog.await]);
//   - the commit index that is sent to followers ([overlappedLog.limitCommit]);
//   - a new term, and so votes and responses to another leader ([orderedStable]);
//   - every other write to the log.
type overlappedLog struct {
	raft.LogStore
	leads  func() bool
	writes chan []*raft.Log // carries entries to the goroutine of run

	// unsynced is the first index of the write under way, or of the one that failed; 0: none. It is changed under mu.
	unsynced atomic.Uint64
	mu       sync.Mutex
	ended    sync.Cond
	failed   error
}

func newOverlappedLog(log raft.LogStore, leads func() bool) *overlappedLog {
	o := &overlappedLog{LogStore: log, leads: leads, writes: make(chan []*raft.Log, 1)}
	o.ended.L = &o.mu
	go o.run()
	return o
}

func (o *overlappedLog) run() {
	for entries := range o.writes {
		err := o.LogStore.StoreLogs(entries)
		o.mu.Lock()
		o.failed = err
		if err == nil {
			o.unsynced.Store(0)
		}
		o.mu.Unlock()
		o.ended.Broadcast()
	}
}

// close waits for the last write. Raft has been shut down.
func (o *overlappedLog) close() {
	_ = o.flush() // a failure was reported to Config.Fatal
	close(o.writes)
}

// durable returns index, or the last one before it that is on this node's disk.
func (o *overlappedLog) durable(index uint64) uint64 {
	if first := o.unsynced.Load(); first != 0 {
		return min(index, first-1)
	}
	return index
}

// await returns once the entries up to index are on this node's disk, or never will be.
func (o *overlappedLog) await(index uint64) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	for o.durable(index) < index {
		if o.failed != nil {
			return o.failed
		}
		o.ended.Wait()
	}
	return nil
}

func (o *overlappedLog) flush() error { return o.await(o.unsynced.Load()) }

// limitCommit keeps a follower from applying an entry that may be on its own disk only.
func (o *overlappedLog) limitCommit(req *raft.AppendEntriesRequest) {
	req.LeaderCommitIndex = o.durable(req.LeaderCommitIndex)
}

// StoreLog implements raft.LogStore.
func (o *overlappedLog) StoreLog(entry *raft.Log) error { return o.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore; only Raft's main loop calls it. Entries other than commands are written before it returns,
// because Raft itself acts on their commit: a change of members, and the first entry of a term.
func (o *overlappedLog) StoreLogs(entries []*raft.Log) error {
	if err := o.flush(); err != nil || len(entries) == 0 {
		return err
	}
	if !o.leads() || slices.ContainsFunc(entries, func(e *raft.Log) bool { return e.Type != raft.LogCommand }) {
		return o.LogStore.StoreLogs(entries)
	}
	o.mu.Lock()
	o.unsynced.Store(entries[0].Index)
	o.mu.Unlock()
	o.writes <- entries
	return nil
}

// GetLog implements raft.LogStore. Replication finds the entries under way in Raft's cache, and does not come here for them.
func (o *overlappedLog) GetLog(index uint64, entry *raft.Log) error {
	if err := o.await(index); err != nil {
		return err
	}
	return o.LogStore.GetLog(index, entry)
}

// LastIndex implements raft.LogStore.
func (o *overlappedLog) LastIndex() (uint64, error) {
	if err := o.flush(); err != nil {
		return 0, err
	}
	return o.LogStore.LastIndex()
}

// DeleteRange implements raft.LogStore.
func (o *overlappedLog) DeleteRange(lo, hi uint64) error {
	if err := o.flush(); err != nil {
		return err
	}
	return o.LogStore.DeleteRange(lo, hi)
}

// IsMonotonic implements raft.MonotonicLogStore, as all log stores do.
func (o *overlappedLog) IsMonotonic() bool { return true }

// orderedStable stores a term only after the log's write under way. A former leader would otherwise tell its successor that it has
// an entry which is not on its disk.
type orderedStable struct {
	raft.StableStore
	log *overlappedLog
}

// SetUint64 implements raft.StableStore.
func (s orderedStable) SetUint64(key []byte, value uint64) error {
	if err := s.log.flush(); err != nil {
		return err
	}
	return s.StableStore.SetUint64(key, value)
}

// limitedPipeline applies [overlappedLog.limitCommit] to pipelined requests.
type limitedPipeline struct {
	raft.AppendPipeline
	log *overlappedLog
}

// AppendEntries implements raft.AppendPipeline.
func (p limitedPipeline) AppendEntries(req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	p.log.limitCommit(req)
	return p.AppendPipeline.AppendEntries(req, resp)
}
