package raftstore

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/bbolt"
)

// checkpoint is the state at one position: a read transaction that was opened right after the commit of that position.
type checkpoint struct {
	pos position
	tx  *bbolt.Tx
	err error
}

// job is one transaction of the materialised copy.
type job struct {
	pos        position
	changes    []Change
	replace    bool            // the changes are the whole state
	checkpoint chan checkpoint // not nil: open a checkpoint after the commit; buffered
}

// materialiser owns the materialised copy: one goroutine writes the collected changes in order.
type materialiser struct {
	state    *stateDB
	poison   *poison
	observer Observer
	index    atomic.Uint64 // the log index of the copy's newest commit

	mu      sync.Mutex
	pending []job
	running bool
	closed  bool
	changed sync.Cond // pending, running or closed has changed
	done    chan struct{}
}

func newMaterialiser(state *stateDB, at uint64, p *poison, o Observer) *materialiser {
	m := &materialiser{state: state, poison: p, observer: o, done: make(chan struct{})}
	m.changed.L = &m.mu
	m.index.Store(at)
	go m.run()
	return m
}

// enqueue never blocks, since Raft's FSM goroutine calls it. The changes are merged into a waiting job if possible.
func (m *materialiser) enqueue(j job) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		if j.checkpoint != nil {
			j.checkpoint <- checkpoint{err: ErrClosed}
		}
		return
	}
	if n := len(m.pending); n > 0 && m.pending[n-1].checkpoint == nil && !j.replace {
		last := &m.pending[n-1]
		last.changes = append(last.changes, j.changes...)
		last.pos, last.checkpoint = j.pos, j.checkpoint
	} else {
		m.pending = append(m.pending, j)
	}
	m.changed.Broadcast()
}

// busy reports whether a job is waiting or being written.
func (m *materialiser) busy() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.running || len(m.pending) > 0
}

// close writes the waiting jobs and ends the goroutine.
func (m *materialiser) close() {
	m.mu.Lock()
	m.closed = true
	m.changed.Broadcast()
	m.mu.Unlock()
	<-m.done
}

func (m *materialiser) run() {
	defer close(m.done)
	for {
		j, ok := m.next()
		if !ok {
			return
		}
		err := m.write(&j)
		if j.checkpoint != nil {
			j.checkpoint <- m.open(&j, err)
		}
	}
}

func (m *materialiser) next() (job, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.running = false
	m.changed.Broadcast()
	for len(m.pending) == 0 {
		if m.closed {
			return job{}, false
		}
		m.changed.Wait()
	}
	j := m.pending[0]
	m.pending[0] = job{}
	m.pending = m.pending[1:]
	m.running = true
	return j, true
}

func (m *materialiser) write(j *job) error {
	if m.poison.failed.Load() {
		return errPoisoned
	}
	if len(j.changes) == 0 && !j.replace && j.pos.index == m.index.Load() {
		return nil
	}
	start, n := time.Now(), len(j.changes)
	if err := m.state.write(j.pos, j.changes, j.replace); err != nil {
		return m.poison.fail(fmt.Errorf("raftstore: cannot write the materialised copy: %w", err))
	}
	crashpoint("state-committed")
	m.index.Store(j.pos.index)
	if m.observer != nil {
		m.observer.Materialised(n, time.Since(start))
	}
	return nil
}

func (m *materialiser) open(j *job, err error) checkpoint {
	if err != nil {
		return checkpoint{err: err}
	}
	tx, err := m.state.db.Begin(false)
	if err != nil {
		return checkpoint{err: err}
	}
	pos, err := positionOf(tx)
	if err == nil && pos.index != j.pos.index {
		err = errors.New("raftstore: the materialised copy is not at the index that was just written")
	}
	if err != nil {
		_ = tx.Rollback()
		return checkpoint{err: err}
	}
	return checkpoint{pos: pos, tx: tx}
}
