package raftstore

import (
	"fmt"
	"io"
	"sync"

	"github.com/hashicorp/raft"
)

// checkedSink verifies a snapshot of another node while it is received, and stores it only if it is intact to its last byte. Until then
// neither the state, nor the log, nor older snapshots are replaced.
type checkedSink struct {
	raft.SnapshotSink
	pipe    *io.PipeWriter
	done    chan error // the result of the check; buffered
	once    sync.Once
	err     error // the result, once it was received from done
	trusted bool
}

// Create implements raft.SnapshotStore.
func (s *snapshots) Create(version raft.SnapshotVersion, index, term uint64, c raft.Configuration, cIndex uint64, t raft.Transport) (raft.SnapshotSink, error) {
	sink, err := s.FileSnapshotStore.Create(version, index, term, c, cIndex, t)
	if err != nil {
		return nil, err
	}
	r, w := io.Pipe()
	checked := &checkedSink{SnapshotSink: sink, pipe: w, done: make(chan error, 1)}
	go func() {
		err := checkSnapshot(r, index)
		checked.done <- err
		if err == nil {
			err = io.ErrClosedPipe
		}
		_ = r.CloseWithError(err)
	}()
	return checked, nil
}

// checkSnapshot reads a snapshot of the state at an index to its end.
func checkSnapshot(from io.Reader, index uint64) error {
	r, err := newSnapshotReader(from)
	if err != nil {
		return err
	}
	if r.pos.index > index {
		return fmt.Errorf("%w: it holds the state at %d, and %d was announced", errSnapshotDamaged, r.pos.index, index)
	}
	r.discard = true
	for {
		if _, _, ok, err := r.next(); err != nil || !ok {
			return err
		}
	}
}

// finishCheck ends the check and returns its result.
func (c *checkedSink) finishCheck() error {
	c.once.Do(func() {
		_ = c.pipe.Close()
		c.err = <-c.done
	})
	return c.err
}

// trust skips the check for this node's own snapshot. Its checksum is verified when it is read.
func (c *checkedSink) trust() {
	_ = c.finishCheck()
	c.trusted = true
}

// Write implements io.Writer.
func (c *checkedSink) Write(b []byte) (int, error) {
	if c.trusted {
		return c.SnapshotSink.Write(b)
	}
	if _, err := c.pipe.Write(b); err != nil {
		return 0, fmt.Errorf("raftstore: cannot receive a snapshot: %w", err)
	}
	return c.SnapshotSink.Write(b)
}

// Close implements raft.SnapshotSink.
func (c *checkedSink) Close() error {
	if err := c.finishCheck(); err != nil && !c.trusted {
		_ = c.SnapshotSink.Cancel()
		return fmt.Errorf("raftstore: cannot receive a snapshot: %w", err)
	}
	return c.SnapshotSink.Close()
}

// Cancel implements raft.SnapshotSink.
func (c *checkedSink) Cancel() error {
	_ = c.finishCheck()
	return c.SnapshotSink.Cancel()
}
