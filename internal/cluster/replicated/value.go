package replicated

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/coordinatord/coordinatord/raftstore"
)

// Kind describes how the records of a value are recognised and encoded.
type Kind[T any] struct {
	Name string // names the value in errors
	// Key is the value's key in the materialised copy. Its first byte also marks the value's proposals.
	Key []byte
	Is  func(record []byte) bool // reports whether a record belongs to this value
	// PassOn reports whether the wrapped handler also gets a record that has changed the value; nil: never.
	PassOn  func(record []byte) bool
	Append  func(dst []byte, v *T) []byte // the same bytes are a record and the value in the copy
	Decode  func(b []byte) (*T, error)
	Follows func(next, before *T) bool // whether next is the successor of before
}

// Log is the part of raftstore.Store that a value needs.
type Log interface {
	Propose(ref raftstore.Ref, cmd []byte) error
}

// Value is one node's replica of a value. It begins as the zero value.
type Value[T any] struct {
	kind    Kind[T]
	publish func(before, now *T)
	fatal   func(error)
	log     atomic.Pointer[Log]
	now     atomic.Pointer[T]
	leads   atomic.Bool

	changing chan struct{} // capacity 1: a lock that serialises changes

	mu      sync.Mutex
	changed chan struct{} // closed and replaced with every new value
	unsaved []version[T]  // versions that the materialised copy lacks, in log order
	refs    uint64        // counts proposals
	waiting map[raftstore.Ref]chan error
}

// version is a value with the index of the log entry that brought it.
type version[T any] struct {
	index uint64
	value *T
}

// New returns a value; [Value.Start] gives it its log. publish is called with every new version, in log order, and must not block. fatal
// ends the process; see raftstore.Config.
func New[T any](kind Kind[T], publish func(before, now *T), fatal func(error)) *Value[T] {
	v := &Value[T]{
		kind: kind, publish: publish, fatal: fatal,
		changing: make(chan struct{}, 1), changed: make(chan struct{}), waiting: map[raftstore.Ref]chan error{},
	}
	v.now.Store(new(T))
	return v
}

// Start gives the value its log, once that is open.
func (v *Value[T]) Start(log Log) { v.log.Store(&log) }

// Leads reports whether this node is the leader.
func (v *Value[T]) Leads() bool { return v.leads.Load() }

// Now returns the newest committed value that this node has.
func (v *Value[T]) Now() *T { return v.now.Load() }

// Watch returns the newest committed value, and a channel that is closed when it changes.
func (v *Value[T]) Watch() (now *T, changed <-chan struct{}) {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.now.Load(), v.changed
}

// put replaces the value. index is that of the log entry, or 0 for a value from the materialised copy or a snapshot.
func (v *Value[T]) put(next *T, index uint64) {
	v.mu.Lock()
	before := v.now.Swap(next)
	if index == 0 {
		v.unsaved = nil
	} else {
		v.unsaved = append(v.unsaved, version[T]{index, next})
	}
	close(v.changed)
	v.changed = make(chan struct{})
	v.mu.Unlock()
	v.publish(before, next)
}

// Change commits the value that decide returns: a successor of now, or now itself for no change. decide may be called again. A node
// that does not lead returns raftstore.ErrNotLeader.
func (v *Value[T]) Change(ctx context.Context, decide func(now *T) (*T, error)) error {
	return v.ChangeWithin(ctx, decide, func(propose func() error) error { return propose() })
}

// ChangeWithin is [Value.Change] with within around each proposal, which it may refuse.
func (v *Value[T]) ChangeWithin(ctx context.Context, decide func(now *T) (*T, error), within func(propose func() error) error) error {
	select {
	case v.changing <- struct{}{}:
		defer func() { <-v.changing }()
	case <-ctx.Done():
		return ctx.Err()
	}
	for {
		now := v.now.Load()
		if !v.leads.Load() {
			return raftstore.ErrNotLeader
		}
		next, err := decide(now)
		if err != nil || next == now {
			return err
		}
		if err := v.propose(ctx, next, within); !errors.Is(err, errStale) {
			return err
		}
	}
}

// errStale is the outcome of a proposal that was decided on an older value.
var errStale = errors.New("replicated: the value has changed meanwhile")

// mark is the top byte of the refs of the value's proposals. The groups' refs count up from 1.
func (v *Value[T]) mark() raftstore.Ref { return raftstore.Ref(v.kind.Key[0]) << 56 }

// own reports whether a reference belongs to one of the value's proposals.
func (v *Value[T]) own(ref raftstore.Ref) bool { return ref>>56 == v.mark()>>56 }

func (v *Value[T]) propose(ctx context.Context, next *T, within func(propose func() error) error) error {
	outcome := make(chan error, 1)
	v.mu.Lock()
	v.refs++
	ref := v.mark() | v.refs
	v.waiting[ref] = outcome
	v.mu.Unlock()
	command := v.kind.Append(nil, next)
	if err := within(func() error { return (*v.log.Load()).Propose(ref, command) }); err != nil {
		v.resolve(ref, nil)
		return err
	}
	select {
	case err := <-outcome:
		return err
	case <-ctx.Done():
		v.resolve(ref, nil)
		return fmt.Errorf("it is unknown whether the change was committed: %w", ctx.Err())
	}
}

// resolve hands a proposal's outcome to its proposer.
func (v *Value[T]) resolve(ref raftstore.Ref, err error) {
	v.mu.Lock()
	outcome := v.waiting[ref]
	delete(v.waiting, ref)
	v.mu.Unlock()
	if outcome != nil {
		outcome <- err
	}
}
