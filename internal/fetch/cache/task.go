package cache

import (
	"cmp"
	"context"
	"time"

	"github.com/coordinatord/coordinatord/internal/await"
)

// failedFor is how long all fetches that need a failed request get its error, before it is sent again.
const failedFor = 250 * time.Millisecond

// task is one request in the background, or its failure. The lock of its logCache guards it.
type task struct {
	sent    time.Time
	waiters map[chan<- struct{}]struct{}
	code    int16
	failed  time.Time // zero: in flight
	// leaderless says that a request for bounds is being repeated until the partition has a leader.
	leaderless bool
	// repeatAfter replaces failedFor. The task's own goroutine sets it, before it fails.
	repeatAfter time.Duration
	refused     string // why its first batch cannot be divided; set like repeatAfter
}

// start runs a new task in the background. After Close the task has failed at once.
func (l *logCache) start(t *task, now time.Time, run func(context.Context)) {
	t.sent = now
	if !l.cache.start(run) {
		t.fail(codeUnknown)
	}
}

// holds reports whether a task, which may be nil, is in flight or has just failed.
func (t *task) holds(now time.Time) bool {
	return t != nil && (t.failed.IsZero() || now.Sub(t.failed) < cmp.Or(t.repeatAfter, failedFor))
}

// await has a channel with a capacity of one signalled at the end of the task, or returns the task's error.
func (t *task) await(signal chan<- struct{}) (code int16) {
	if t.code == 0 {
		if t.waiters == nil {
			t.waiters = make(map[chan<- struct{}]struct{})
		}
		t.waiters[signal] = struct{}{}
	}
	return t.code
}

func (t *task) fail(code int16) { t.code, t.failed = code, time.Now() }

// wake signals the waiters of a task, which may be nil.
func (t *task) wake() {
	if t == nil {
		return
	}
	for signal := range t.waiters {
		await.Signal(signal)
	}
	t.waiters = nil
}
