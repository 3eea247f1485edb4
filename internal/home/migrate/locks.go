package migrate

import (
	"fmt"
	"sync"

	"github.com/coordinatord/coordinatord/internal/coordinator"
)

// errOvertaken ends a job whose offsets may be out of date. Its group stays pending.
var errOvertaken = fmt.Errorf("%w: a hand-over or a deletion has changed the group meanwhile", coordinator.ErrNotStored)

// groupLocks keeps the writes of a group in order, between one batch at a time, the urgent jobs, and the looks that follow a deletion. A
// batch takes its locks only after its reads, which are most of its time, and drops the groups that one of the others has had since it
// began. The zero value is ready.
type groupLocks struct {
	mu        sync.Mutex
	held      map[string]chan struct{} // closed at the release
	overtaken map[string]bool          // nil: no batch runs
	ofBatch   []string
}

// lock waits for a group's lock, and reports false if it was abandoned first.
func (l *groupLocks) lock(group string, abandoned <-chan struct{}) bool {
	for {
		l.mu.Lock()
		released := l.take(group)
		l.mu.Unlock()
		if released == nil {
			return true
		}
		select {
		case <-released:
		case <-abandoned:
			return false
		}
	}
}

func (l *groupLocks) unlock(group string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.release(group)
	if l.overtaken != nil {
		l.overtaken[group] = true
	}
}

// beginBatch precedes the batch's read of the daemon's offsets.
func (l *groupLocks) beginBatch() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.overtaken = make(map[string]bool)
}

// lockForBatch reports whether the batch may change a group. It does not wait.
func (l *groupLocks) lockForBatch(group string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.overtaken[group] || l.take(group) != nil {
		return false
	}
	l.ofBatch = append(l.ofBatch, group)
	return true
}

func (l *groupLocks) endBatch() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, group := range l.ofBatch {
		l.release(group)
	}
	l.ofBatch, l.overtaken = nil, nil
}

// take returns nil if it has taken the lock, and else the holder's channel.
func (l *groupLocks) take(group string) <-chan struct{} {
	if released, held := l.held[group]; held {
		return released
	}
	if l.held == nil {
		l.held = make(map[string]chan struct{})
	}
	l.held[group] = make(chan struct{})
	return nil
}

func (l *groupLocks) release(group string) {
	close(l.held[group])
	delete(l.held, group)
}
