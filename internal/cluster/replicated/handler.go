package replicated

import (
	"bytes"
	"fmt"

	"github.com/coordinatord/coordinatord/raftstore"
)

// Handler wraps another handler and takes the value's records out of the log.
func (v *Value[T]) Handler(inner raftstore.Handler) raftstore.Handler { return handler[T]{inner, v} }

type handler[T any] struct {
	inner raftstore.Handler
	v     *Value[T]
}

// Apply implements raftstore.Handler.
func (h handler[T]) Apply(b raftstore.Batch) {
	for i, cmd := range b.Commands {
		if h.v.kind.Is(cmd) {
			b = h.v.extract(b, i)
			break
		}
	}
	h.inner.Apply(b) // even without commands, since the groups' handler tracks the index
}

// extract applies the value's commands and returns the others; the first is at index i.
func (v *Value[T]) extract(b raftstore.Batch, i int) raftstore.Batch {
	inner := b
	inner.Commands = append([][]byte(nil), b.Commands[:i]...)
	if b.Refs != nil {
		inner.Refs = append(make([]raftstore.Ref, 0, len(b.Refs)), b.Refs[:i]...)
	}
	for ; i < len(b.Commands); i++ {
		var ref raftstore.Ref
		if b.Refs != nil {
			ref = b.Refs[i]
		}
		if cmd := b.Commands[i]; !v.kind.Is(cmd) {
			inner.Commands = append(inner.Commands, cmd)
			if b.Refs != nil {
				inner.Refs = append(inner.Refs, ref)
			}
			continue
		}
		next, err := v.kind.Decode(b.Commands[i])
		if err != nil {
			err = fmt.Errorf("entry %d, command %d: %w", b.Index, i, err)
			v.fatal(err)
			panic(err)
		}
		if v.apply(b.Index, next, ref) && v.kind.PassOn != nil && v.kind.PassOn(b.Commands[i]) {
			inner.Commands = append(inner.Commands, b.Commands[i])
			if b.Refs != nil {
				inner.Refs = append(inner.Refs, 0) // the wrapped handler did not propose it
			}
		}
	}
	return inner
}

// apply installs a committed value if it follows the current one, and reports whether it did.
func (v *Value[T]) apply(index uint64, next *T, ref raftstore.Ref) bool {
	if !v.kind.Follows(next, v.now.Load()) {
		v.resolve(ref, errStale)
		return false
	}
	v.put(next, index)
	v.resolve(ref, nil)
	return true
}

// Failed implements raftstore.Handler.
func (h handler[T]) Failed(refs []raftstore.Ref, err error, unknown bool) {
	inner := refs[:0:0]
	for _, ref := range refs {
		if h.v.own(ref) {
			h.v.resolve(ref, err)
		} else {
			inner = append(inner, ref)
		}
	}
	if len(inner) > 0 {
		h.inner.Failed(inner, err, unknown)
	}
}

// Collect implements raftstore.Handler. It saves the value as of the groups' index, not the newest value, so that a replay of later
// entries has the same outcome.
func (h handler[T]) Collect() (uint64, []raftstore.Change) {
	index, changes := h.inner.Collect()
	if value := h.v.unsavedAt(index); value != nil {
		changes = append(changes, raftstore.Change{Key: bytes.Clone(h.v.kind.Key), Value: h.v.kind.Append(nil, value)})
	}
	return index, changes
}

// unsavedAt returns the value as of a log entry; nil when the materialised copy has it.
func (v *Value[T]) unsavedAt(index uint64) (value *T) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for len(v.unsaved) > 0 && v.unsaved[0].index <= index {
		value = v.unsaved[0].value
		v.unsaved = v.unsaved[1:]
	}
	return value
}

// Load implements raftstore.Handler.
func (h handler[T]) Load(index uint64, next func() (key, value []byte, ok bool, err error)) error {
	loaded := new(T)
	err := h.inner.Load(index, func() (key, value []byte, ok bool, err error) {
		key, value, ok, err = next()
		if err != nil || !ok || !bytes.Equal(key, h.v.kind.Key) {
			return key, value, ok, err
		}
		if loaded, err = h.v.kind.Decode(value); err != nil {
			return nil, nil, false, fmt.Errorf("the value of %s: %w", h.v.kind.Name, err)
		}
		return next()
	})
	if err == nil {
		h.v.put(loaded, 0)
	}
	return err
}

// Lead implements raftstore.Handler.
func (h handler[T]) Lead(term uint64) {
	h.v.leads.Store(true)
	h.inner.Lead(term)
}

// Resign implements raftstore.Handler.
func (h handler[T]) Resign(leader uint64) {
	h.v.leads.Store(false)
	h.inner.Resign(leader)
}
