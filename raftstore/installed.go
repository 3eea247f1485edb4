package raftstore

import "errors"

// errLeftBehind ends a node that would otherwise install the same snapshot for ever.
var errLeftBehind = errors.New("raftstore: a snapshot has replaced uncommitted entries of this node, and Raft cannot continue from it; " +
	"restart the process")

// installed is called after another node's snapshot was loaded, and before Raft empties the log. Raft keeps its cached last log index.
// Unless that is below the snapshot's index, Raft rejects every AppendEntries, and the leader sends the snapshot again and again.
func (s *Store) installed(index uint64) {
	if last, err := s.files.log.LastIndex(); err == nil && last >= index {
		s.leftBehind.Store(true)
	}
}

// watchInstalled ends the process once the log is empty. After a restart, Raft's last index is that of the snapshot.
func (s *Store) watchInstalled() {
	if !s.leftBehind.Load() {
		return
	}
	if last, err := s.files.log.LastIndex(); err == nil && last == 0 {
		s.leftBehind.Store(false)
		s.cfg.Fatal(errLeftBehind)
	}
}
