package raftstore

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"golang.org/x/sys/unix"
)

// closableLog is a log: in segments, in an old store, or wrapped by a test.
type closableLog interface {
	raft.LogStore
	raft.MonotonicLogStore
	Close() error
}

// errPoisoned is the error of every write after one has failed. The contents of the disk are unknown after a failed sync, and a retry
// that succeeds proves nothing.
var errPoisoned = errors.New("raftstore: an earlier write to the disk has failed")

// poison is set once by the first failed write of any file of the shard.
type poison struct {
	failed atomic.Bool
	once   sync.Once
	fatal  func(error)
}

// fail ends the process (once) and returns the error that the caller must pass on should the process go on.
func (p *poison) fail(err error) error {
	p.failed.Store(true)
	p.once.Do(func() { p.fatal(err) })
	return err
}

// guardedLog wraps the log store: a failed write is fatal, writes are timed, and a stalled write can be detected.
type guardedLog struct {
	closableLog
	poison   *poison
	observer Observer
	dir      string

	began   atomic.Pointer[time.Time] // when the running append began, nil when none runs
	bytes   atomic.Uint64             // appended since Open
	entries atomic.Uint64             // appended since Open
}

func (g *guardedLog) StoreLog(l *raft.Log) error { return g.StoreLogs([]*raft.Log{l}) }

func (g *guardedLog) StoreLogs(logs []*raft.Log) error {
	if g.poison.failed.Load() {
		return errPoisoned
	}
	start := time.Now()
	g.began.Store(&start)
	err := g.closableLog.StoreLogs(logs)
	g.began.Store(nil)
	if err != nil {
		return g.poison.fail(fmt.Errorf("raftstore: cannot write the log (%s): %w", freeSpace(g.dir), err))
	}
	size := 0
	for _, l := range logs {
		size += len(l.Data) + len(l.Extensions)
	}
	g.bytes.Add(uint64(size))
	g.entries.Add(uint64(len(logs)))
	if g.observer != nil {
		g.observer.Synced(len(logs), time.Since(start))
	}
	return nil
}

func (g *guardedLog) DeleteRange(lo, hi uint64) error {
	if g.poison.failed.Load() {
		return errPoisoned
	}
	if err := g.closableLog.DeleteRange(lo, hi); err != nil {
		return g.poison.fail(fmt.Errorf("raftstore: cannot truncate the log: %w", err))
	}
	crashpoint("log-truncated")
	return nil
}

// stalled returns for how long the current append has been running.
func (g *guardedLog) stalled(now time.Time) time.Duration {
	began := g.began.Load()
	if began == nil {
		return 0
	}
	return max(0, now.Sub(*began)) // not by the wall clock, which may jump
}

// freeSpace describes the free space of a directory's file system. A full disk is the usual cause of a failed write, and not every
// library reports it.
func freeSpace(dir string) string {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return "free space unknown"
	}
	return fmt.Sprintf("%d MiB are free in %s", st.Bavail*uint64(st.Bsize)>>20, dir)
}
