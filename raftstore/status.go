package raftstore

import (
	"os"
	"path/filepath"
)

// Status is the state of the store, for /v1/cluster, /readyz and the metrics.
type Status struct {
	LeaderID             uint64
	Term                 uint64
	LastIndex, Applied   uint64
	Snapshot             uint64 // index of the newest snapshot
	Materialised         uint64 // index of the materialised copy
	State                string // Raft's state: Leader, Follower, Candidate, Shutdown
	QueuedBytes          int    // bytes of commands that wait to be proposed
	Batches, Commands    uint64 // proposed since the start
	LogBytes, StateBytes int64  // on disk

	Voteless      bool   // this node neither votes nor stands for election
	VotesWithheld uint64 // vote requests since the start that it refused because it has no vote
	Elections     uint64 // times that this node stood for election since the start
	Spurious      uint64 // elections that this node won although the previous leader was alive, other than by a transfer
	LeaderChanges uint64 // leader changes that this node has seen since the start
}

// Status returns the current status. It costs a few locks and a stat of each file.
func (s *Store) Status() Status {
	_, leader := s.raft.LeaderWithID()
	st := Status{
		LeaderID: nodeOf(leader), Term: s.raft.CurrentTerm(), LastIndex: s.raft.LastIndex(),
		Applied: s.fsm.lastIndex.Load(), Snapshot: s.fsm.snapshotIndex.Load(), Materialised: s.materials.index.Load(),
		State: s.raft.State().String(), LogBytes: logBytes(logPath(s.files.dir, storeSegments)), StateBytes: fileSize(s.files.statePath()),
	}
	if t := s.clusterTransport; t != nil {
		st.Voteless, st.VotesWithheld = t.voteless.Load(), t.withheld.Load()
	}
	st.Elections, st.Spurious, st.LeaderChanges = s.elections.stood.Load(), s.elections.spurious.Load(), s.elections.changes.Load()
	p := s.proposer
	p.mu.Lock()
	defer p.mu.Unlock()
	st.QueuedBytes, st.Batches, st.Commands = p.queued, p.batches, p.commands
	return st
}

// logBytes is the size of the files in the log's directory.
func logBytes(path string) (n int64) {
	found, _ := os.ReadDir(path) // a gauge: what cannot be read counts as 0
	for _, e := range found {
		n += fileSize(filepath.Join(path, e.Name()))
	}
	return n
}

func fileSize(path string) int64 {
	i, err := os.Stat(path)
	if err != nil {
		return 0
	}
	return i.Size()
}
