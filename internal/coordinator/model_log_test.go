package coordinator

import (
	"sync"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

// modelLog is a log in memory. Commands are committed at once, or when the test says so.
type modelLog struct {
	loop *Loop

	mu       sync.Mutex
	manual   bool // commit and confirm only when told
	refuse   error
	index    uint64
	queue    []command
	history  [][]byte
	confirms []func(error)
	proofs   int
}

type command struct {
	ref uint64
	cmd []byte
}

func (l *modelLog) Propose(ref uint64, cmd []byte) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.refuse != nil {
		return l.refuse
	}
	l.queue = append(l.queue, command{ref, append([]byte(nil), cmd...)})
	if !l.manual {
		l.commit(1)
	}
	return nil
}

// commit delivers the first n commands as one batch; the lock is held.
func (l *modelLog) commit(n int) {
	l.index++
	b := Batch{Index: l.index}
	for _, c := range l.queue[:n] {
		b.Commands = append(b.Commands, c.cmd)
		b.Refs = append(b.Refs, c.ref)
		l.history = append(l.history, c.cmd)
	}
	l.queue = l.queue[n:]
	l.loop.Apply(b)
}

func (l *modelLog) deliver(n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.commit(n)
}

// fail tells that the first n commands were not committed; with keep they may still be delivered later.
func (l *modelLog) fail(n int, err error, keep bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var refs []uint64
	for _, c := range l.queue[:n] {
		refs = append(refs, c.ref)
	}
	if !keep {
		l.queue = l.queue[n:]
	}
	l.loop.Failed(refs, err, keep)
}

func (l *modelLog) Confirm(done func(error)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.proofs++
	if l.manual {
		l.confirms = append(l.confirms, done)
		return
	}
	done(nil)
}

func (l *modelLog) confirm(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, done := range l.confirms {
		done(err)
	}
	l.confirms = nil
}

// requireState checks the log once all goroutines are idle.
func (l *modelLog) requireState(t *testing.T, want string, ok func() bool) {
	t.Helper()
	synctest.Wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	require.True(t, ok(), "the log does not have %s", want)
}

func (l *modelLog) set(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f()
}
