package raftstore

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
)

// fsm is raft.FSM: it passes committed batches to the handler, and makes snapshots of the materialised copy.
type fsm struct {
	handler    Handler
	proposer   *proposer
	positions  positions
	materials  *materialiser
	poison     *poison
	overlapped *overlappedLog    // nil for a single voter
	led        func(term uint64) // called when this node's barrier of that term was applied
	// configured is called with each committed configuration, and with that of an installed snapshot.
	configured func(c raft.Configuration)
	installed  func(index uint64) // a snapshot of another node was loaded
	stuck      error              // an entry could not be read or written: none is applied after it; owned by Raft's FSM goroutine

	loaded        atomic.Uint64 // the state was loaded at this index: entries up to it are not applied again
	lastIndex     atomic.Uint64 // index of the newest entry that Raft handed over, commands or not
	snapshotIndex atomic.Uint64 // index of the newest snapshot

	collectMu sync.Mutex // makes a collection and its job one step, so that jobs are in the order of collections
	collected uint64     // index of the newest collection; guarded by collectMu

	uncollectedBytes atomic.Uint64 // of the entries that the handler got since the newest collection began
	uncollectedTicks atomic.Uint64 // intervals of Config.WriteBehind that have ended with such entries
}

// Apply implements raft.FSM.
func (f *fsm) Apply(l *raft.Log) any {
	if f.stuck == nil && f.overlapped != nil {
		f.stuck = f.overlapped.await(l.Index)
	}
	if f.stuck != nil {
		return f.stuck
	}
	f.lastIndex.Store(l.Index)
	if l.Index <= f.loaded.Load() {
		return nil
	}
	e, err := decodeEnvelope(l.Data)
	if err != nil {
		// Going on would let this node's state differ from the others' for ever.
		f.stuck = f.poison.fail(fmt.Errorf("raftstore: cannot apply entry %d of the log, and this node must not go on without it: %w", l.Index, err))
		return f.stuck
	}
	f.positions.applied(l.Index, l.Term)
	own := e.Origin == f.proposer.origin
	if len(e.Commands) == 0 {
		if own {
			f.led(l.Term)
		}
		return nil
	}
	b := Batch{Index: l.Index, Commands: e.Commands}
	if own {
		b.Refs = f.proposer.applied(e.Sequence)
	}
	f.handler.Apply(b)
	f.uncollectedBytes.Add(uint64(len(l.Data))) // after Apply: a collection that resets the count has these commands
	return nil
}

// StoreConfiguration implements raft.ConfigurationStore.
func (f *fsm) StoreConfiguration(index uint64, c raft.Configuration) {
	f.lastIndex.Store(index)
	f.positions.configured(index, c)
	f.configured(c)
}

// collect takes the handler's changes and queues them for the materialised copy.
func (f *fsm) collect() { f.collectInto(nil) }

func (f *fsm) collectInto(v chan checkpoint) {
	f.collectMu.Lock()
	defer f.collectMu.Unlock()
	f.uncollectedBytes.Store(0)
	f.uncollectedTicks.Store(0)
	index, changes := f.handler.Collect()
	// A handler that has applied nothing since it was loaded may return 0.
	index = max(index, f.collected)
	if v == nil && index == f.collected && len(changes) == 0 {
		return
	}
	f.collected = index
	f.materials.enqueue(job{pos: f.positions.at(index), changes: changes, checkpoint: v})
}

// Snapshot implements raft.FSM. Raft calls it between two calls of Apply, so the handler's state is that of the newest entry with
// commands.
func (f *fsm) Snapshot() (raft.FSMSnapshot, error) {
	if f.stuck != nil {
		return nil, f.stuck // Raft would assume that the snapshot includes the failed entry
	}
	if f.lastIndex.Load() < f.loaded.Load() {
		// Raft is still replaying entries that the state already holds.
		return nil, raft.ErrNothingNewToSnapshot
	}
	s := &fsmSnapshot{checkpoint: make(chan checkpoint, 1), snapshotIndex: &f.snapshotIndex}
	f.collectInto(s.checkpoint)
	return s, nil
}

// Restore implements raft.FSM: it replaces the handler's state by an installed snapshot.
func (f *fsm) Restore(rc io.ReadCloser) error {
	defer rc.Close()
	crashpoint("snapshot-installed")
	f.collectMu.Lock()
	defer f.collectMu.Unlock()
	r, err := newSnapshotReader(rc)
	if err != nil {
		return err
	}
	changes, err := loadSnapshot(f.handler, r)
	if err != nil {
		return fmt.Errorf("raftstore: cannot load the installed snapshot: %w", err)
	}
	f.restored(r.pos)
	f.snapshotIndex.Store(r.pos.index)
	if c, err := r.pos.configuration(); err == nil {
		f.configured(c)
	}
	f.installed(r.pos.index)
	crashpoint("snapshot-loaded")
	f.materials.enqueue(job{pos: r.pos, changes: changes, replace: true})
	return nil
}

// restored notes that the state was loaded at a position.
func (f *fsm) restored(p position) {
	f.positions.reset(p)
	f.collected = p.index
	f.loaded.Store(p.index)
	f.lastIndex.Store(p.index)
}

// loadSnapshot loads a snapshot into the handler and returns its values. If the snapshot is damaged anywhere, the handler's iterator
// fails before its end, so the handler keeps its old state.
func loadSnapshot(h Handler, r *snapshotReader) ([]Change, error) {
	var changes []Change
	var failed error
	ended := false
	err := h.Load(r.pos.index, func() ([]byte, []byte, bool, error) {
		if ended || failed != nil {
			return nil, nil, false, failed
		}
		k, v, ok, err := r.next()
		if err != nil {
			failed = err
			return nil, nil, false, err
		}
		ended = !ok
		if ok {
			changes = append(changes, Change{Key: k, Value: v})
		}
		return k, v, ok, nil
	})
	switch {
	case failed != nil:
		return nil, failed
	case err != nil:
		return nil, err
	case !ended:
		return nil, fmt.Errorf("the handler stopped after %d values", len(changes))
	}
	return changes, nil
}

// errOvertaken keeps Raft from taking an older snapshot for its last one. It would no longer know the term of the installed one, and as
// a leader would send that for ever.
var errOvertaken = errors.New("raftstore: a newer snapshot was installed while this one was written")

// fsmSnapshot is raft.FSMSnapshot: it streams a read transaction of the materialised copy.
type fsmSnapshot struct {
	checkpoint    chan checkpoint
	snapshotIndex *atomic.Uint64 // points to the fsm's index of the newest snapshot
	once          sync.Once
	v             checkpoint
}

func (s *fsmSnapshot) wait() checkpoint {
	s.once.Do(func() { s.v = <-s.checkpoint })
	return s.v
}

// Persist implements raft.FSMSnapshot.
func (s *fsmSnapshot) Persist(sink raft.SnapshotSink) error {
	v := s.wait()
	if v.err != nil {
		return v.err
	}
	if err := persist(sink, v.tx, v.pos); err != nil {
		return err
	}
	if s.snapshotIndex.Load() > v.pos.index {
		return errOvertaken
	}
	s.snapshotIndex.Store(v.pos.index)
	crashpoint("snapshot-persisted")
	return nil
}

// persist writes the materialised copy, which is at pos, into a sink and closes that.
func persist(sink raft.SnapshotSink, tx *bbolt.Tx, pos position) error {
	if c, ok := sink.(*checkedSink); ok {
		c.trust()
	}
	crashpoint("snapshot-begun")
	w, err := newSnapshotWriter(sink, pos)
	if err != nil {
		return err
	}
	for next := values(tx); ; {
		key, value, ok, err := next()
		if err != nil {
			return err
		}
		if !ok {
			break
		}
		if err := w.record(key, value); err != nil {
			return err
		}
	}
	crashpoint("snapshot-streamed")
	if err := w.close(sink); err != nil {
		return err
	}
	return sink.Close()
}

// Release implements raft.FSMSnapshot.
func (s *fsmSnapshot) Release() {
	if v := s.wait(); v.tx != nil {
		_ = v.tx.Rollback() // a read transaction has nothing to lose
	}
}
