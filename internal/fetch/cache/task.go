package cache

import (
	"context"
	"time"
)

// failedFor is how long an error is told to all who need the same before the leader is asked again.
const failedFor = 250 * time.Millisecond

// task is one request to Kafka in the background, or its failure. The feed's lock guards it.
type task struct {
	sent    time.Time
	waiters map[chan<- struct{}]struct{}
	code    int16
	failed  time.Time // zero: under way
}

// start runs a task in the background. After Close the task has failed at once.
func (f *Feed) start(now time.Time, run func(context.Context, *task)) *task {
	t := &task{sent: now}
	if !f.of.start(func(ctx context.Context) { run(ctx, t) }) {
		t.fail(codeUnknown)
	}
	return t
}

// holds tells whether a task, which may be nil, is under way or has just failed.
func (t *task) holds(now time.Time) bool {
	return t != nil && (t.failed.IsZero() || now.Sub(t.failed) < failedFor)
}

// await has news told of the end of the task, or returns its error. news must have room for one; nil: nobody waits.
func (t *task) await(news chan<- struct{}) (code int16) {
	if t.code == 0 && news != nil {
		if t.waiters == nil {
			t.waiters = make(map[chan<- struct{}]struct{})
		}
		t.waiters[news] = struct{}{}
	}
	return t.code
}

func (t *task) fail(code int16) { t.code, t.failed = code, time.Now() }

// wake tells the waiters of a task, which may be nil.
func (t *task) wake() {
	if t == nil {
		return
	}
	for news := range t.waiters {
		select {
		case news <- struct{}{}:
		default: // it was told already
		}
	}
	t.waiters = nil
}
