package raftstore

import (
	"errors"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"
)

// runPeriodicChecks enforces timeouts, and bounds the size of the log.
func (s *Store) runPeriodicChecks() {
	watch := min(250*time.Millisecond, max(10*time.Millisecond, min(s.cfg.ProposeTimeout, s.cfg.StallTimeout)/10))
	watcher := time.NewTicker(watch)
	defer watcher.Stop()
	for {
		select {
		case <-s.stop:
			return
		case now := <-watcher.C:
			s.proposer.expire(now)
			s.watchStall(now)
			s.retryBarrier(now)
			s.watchBytes()
			s.watchInstalled()
			s.correctAddress()
			if s.behind && s.fsm.lastIndex.Load() > s.fsm.loaded.Load() {
				s.behind = false
				s.requestSnapshot()
			}
		}
	}
}

// watchBytes requests a snapshot when the log has grown by more than SnapshotBytes, regardless of the number of entries, and keeps the
// trailing entries within the same bound.
func (s *Store) watchBytes() {
	total := s.files.log.bytes.Load()
	if total-s.snapshotLog.Load() < s.cfg.SnapshotBytes {
		return
	}
	s.snapshotLog.Store(total)
	if average := total / max(1, s.files.log.entries.Load()); average > 0 {
		s.reload(func(c *raft.ReloadableConfig) {
			c.TrailingLogs = min(s.cfg.TrailingLogs, max(1, s.cfg.SnapshotBytes/average))
		})
	}
	s.requestSnapshot()
}

func (s *Store) requestSnapshot() {
	select {
	case s.snapshotRequested <- struct{}{}:
	default:
	}
}

// takeSnapshots takes requested snapshots. Raft takes its own by the number of entries.
func (s *Store) takeSnapshots() {
	for {
		select {
		case <-s.stop:
			return
		case <-s.snapshotRequested:
		}
		err := s.raft.Snapshot().Error()
		if err != nil && !errors.Is(err, raft.ErrNothingNewToSnapshot) && !errors.Is(err, raft.ErrRaftShutdown) {
			s.log.Error("cannot take a snapshot", zap.Error(err))
		}
	}
}
