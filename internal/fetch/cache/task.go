package cache

import (
	"cmp"
	"context"
	"time"

	"github.com/coordinatord/coordinatord/keyrange"
)

// failedFor is how long all fetches that need a failed request get its error, before it is sent again.
const failedFor = 250 * time.Millisecond

// task is one request in the background, or its failure. The lock of its logCache guards it.
type task struct {
	sent    time.Time
	waiters map[chan<- struct{}]struct{}
	code    int16
	failed  time.Time // zero: in flight
	// repeatAfter replaces failedFor. The task's own goroutine sets it, before it fails.
	repeatAfter time.Duration

	// Of a read:
	awaited bool               // by a fetch below the end of the log
	next    int64              // the offset behind its response, while that is being divided; 0: not known
	high    int64              // the high watermark that was known when it began
	wanted  map[int32]bool     // the buckets for which it was begun or joined, but for those of idle
	idle    map[*Part]idlePart // parts at the end of the log; the key is only compared
}

// idlePart is a part that waits for a record at the end of a log.
type idlePart struct {
	fetch  *Fetch
	bucket int32
	ranges []keyrange.Range
}

// start runs a task in the background. After Close the task has failed at once.
func (l *logCache) start(now time.Time, run func(context.Context, *task)) *task {
	t := &task{sent: now}
	if !l.cache.start(func(ctx context.Context) { run(ctx, t) }) {
		t.fail(codeUnknown)
	}
	return t
}

// holds reports whether a task, which may be nil, is in flight or has just failed.
func (t *task) holds(now time.Time) bool {
	return t != nil && (t.failed.IsZero() || now.Sub(t.failed) < cmp.Or(t.repeatAfter, failedFor))
}

func (t *task) want(bucket int32) {
	if t.wanted == nil {
		t.wanted = make(map[int32]bool)
	}
	t.wanted[bucket] = true
}

// wants reports whether a fetch or a search may be waiting for the records of a bucket.
func (t *task) wants(bucket int32) bool {
	for _, w := range t.idle {
		if w.bucket == bucket {
			return true
		}
	}
	return t.wanted[bucket]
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

// awaitRecords is await for a part that need not be woken by the records of others.
func (t *task) awaitRecords(p *Part, w idlePart) (code int16) {
	if t.code == 0 {
		if t.idle == nil {
			t.idle = make(map[*Part]idlePart)
		}
		t.idle[p] = w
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
		notify(signal)
	}
	for _, w := range t.idle {
		notify(w.fetch.signal)
	}
	t.waiters, t.idle = nil, nil
}

func notify(signal chan<- struct{}) {
	select {
	case signal <- struct{}{}:
	default: // it is signalled already
	}
}
