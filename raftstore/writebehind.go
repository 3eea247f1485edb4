package raftstore

import (
	"context"
	"os"
	"time"
)

// A small command can change a large value, and bbolt rewrites whole pages, neighbours included. So the cost of an update of the
// materialised copy is taken to be the size of the copy, which bounds it without encoding anything. The update waits until the log has
// grown in proportion. Snapshots and Close do not wait.
const (
	// copyBytesPerLogByte bounds the write amplification of the copy. Its inverse bounds the log that a restart replays, as a share of
	// the copy's size.
	copyBytesPerLogByte = 4
	// copyPagesPerTick is granted for each interval in which the copy is behind, so that it also catches up with an idle log.
	copyPagesPerTick = 4
)

// writeBehind updates the materialised copy whenever that is due. It blocks on the handler, so it has a goroutine of its own.
func (s *Store) writeBehind() {
	ticker := time.NewTicker(s.cfg.WriteBehind)
	defer ticker.Stop()
	for {
		select {
		case <-s.stop:
			return
		case <-ticker.C:
			// While a write is running, the changes wait for the next tick.
			if !s.materials.busy() && s.copyIsDue() {
				s.fsm.collect()
			}
		}
	}
}

// copyIsDue counts a tick, and reports whether to update the copy now. If the file cannot be used it returns true, so that the write
// fails and stops the process.
func (s *Store) copyIsDue() bool {
	bytes := s.fsm.uncollectedBytes.Load()
	if bytes == 0 {
		return false
	}
	budget := bytes*copyBytesPerLogByte + s.fsm.uncollectedTicks.Add(1)*copyPagesPerTick*uint64(os.Getpagesize())
	size, err := s.files.state.size()
	return err != nil || size <= budget
}

// Materialise updates the materialised copy now. Once it has returned nil, a restart has all that the handler had applied before the
// call, also without a leader.
func (s *Store) Materialise(ctx context.Context) error {
	done := make(chan error, 1)
	go func() {
		written := &fsmSnapshot{checkpoint: make(chan checkpoint, 1)}
		s.fsm.collectInto(written.checkpoint)
		written.Release()
		done <- written.wait().err
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
