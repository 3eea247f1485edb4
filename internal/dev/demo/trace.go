package demo

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/internal/dev/oracle"
)

// event is a point in the trace. Events of a trace have numbers in the order in which they happened; 0: it has not.
type event struct {
	seq int
	at  time.Duration // since the trace began
}

// record is a record of the topic.
type record struct {
	key string
	at  time.Duration // when it was sent
}

// run is one run of a handler.
type run struct {
	offset     int64
	key        string
	worker     string
	lease      uint64 // 0: a plain consumer's
	begin, end event
	done       bool // the record was processed
}

// mishap is an event that explains why a record is handled twice.
type mishap struct {
	cause  oracle.Cause
	worker string
	reach  time.Duration // records that the worker finished longer before were committed, and are not explained
	event
}

// trace records the events that the handlers observe.
type trace struct {
	mu        sync.Mutex
	startedAt time.Time
	seq       int
	records   []record // by offset
	runs      []run
	mishaps   []mishap
	dead      map[string]bool
	running   map[string]map[int]struct{} // indexes of runs, by worker
	done      []bool                      // by offset
	low       int                         // all records below this offset are processed
	handled   int                         // different records that are processed
	finished  map[string]int              // runs by worker
	changed   chan struct{}               // closed at the next change
}

func newTrace(began time.Time) *trace {
	return &trace{
		startedAt: began, dead: map[string]bool{}, running: map[string]map[int]struct{}{}, finished: map[string]int{},
		changed: make(chan struct{}),
	}
}

// now returns the time that the trace counts in.
func (t *trace) now() time.Duration { return time.Since(t.startedAt) }

// next numbers an event. The lock is held.
func (t *trace) next() event {
	t.seq++
	close(t.changed)
	t.changed = make(chan struct{})
	return event{t.seq, t.now()}
}

// write notes a record that the topic has taken at the offset.
func (t *trace) write(offset int64, key string, at time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.next()
	for int64(len(t.records)) <= offset {
		t.records = append(t.records, record{})
	}
	t.records[offset] = record{key, at}
}

// start notes that a handler begins, and returns the number of the run. ok is false if the worker was killed.
func (t *trace) start(r run) (number int, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.dead[r.worker] {
		return 0, false
	}
	r.begin = t.next()
	r.end = event{}
	r.done = false
	t.runs = append(t.runs, r)
	if t.running[r.worker] == nil {
		t.running[r.worker] = map[int]struct{}{}
	}
	t.running[r.worker][len(t.runs)-1] = struct{}{}
	return len(t.runs) - 1, true
}

// end records that a handler returns, and reports whether that counts: not if the worker was killed meanwhile.
func (t *trace) end(number int, done bool) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := &t.runs[number]
	if r.end.seq > 0 {
		return false
	}
	delete(t.running[r.worker], number)
	r.end, r.done = t.next(), done
	if !done {
		return true
	}
	t.finished[r.worker]++
	for int64(len(t.done)) <= r.offset {
		t.done = append(t.done, false)
	}
	if !t.done[r.offset] {
		t.done[r.offset] = true
		t.handled++
	}
	for t.low < len(t.done) && t.done[t.low] {
		t.low++
	}
	return true
}

// kill ends the worker's running handlers; nothing that it does afterwards counts. Records that it finished more than reach ago were
// committed.
func (t *trace) kill(worker string, reach time.Duration) event {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.dead[worker] = true
	e := t.next()
	for number := range t.running[worker] {
		t.runs[number].end = e
	}
	delete(t.running, worker)
	t.mishaps = append(t.mishaps, mishap{causeKill, worker, reach, e})
	return e
}

// lose records that the worker has lost its ranges without releasing them; reach is as for kill.
func (t *trace) lose(worker string, reach time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.dead[worker] {
		t.mishaps = append(t.mishaps, mishap{causeSession, worker, reach, t.next()})
	}
}

// tally is the totals of a trace at one time.
type tally struct {
	at       time.Duration
	written  int
	handled  int // different records
	finished map[string]int
}

func (t *trace) tally() tally {
	t.mu.Lock()
	defer t.mu.Unlock()
	return tally{at: t.now(), written: len(t.records), handled: t.handled, finished: maps.Clone(t.finished)}
}

// lag is how many records are written and not processed yet.
func (t *trace) lag() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.records) - t.handled
}

// finishedBy returns how many records a consumer has processed.
func (t *trace) finishedBy(name string) int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.finished[name]
}

// processedUpTo reports whether all records of a key ("": of all keys) that were sent up to a time are processed. It is a condition
// for await.
func (t *trace) processedUpTo(until time.Duration, key string) bool {
	for offset := t.low; offset < len(t.records); offset++ {
		r := &t.records[offset]
		if r.at <= until && (key == "" || r.key == key) && (offset >= len(t.done) || !t.done[offset]) {
			return false
		}
	}
	return true
}

// snapshot returns copies for the oracle.
func (t *trace) snapshot() ([]record, []run, []mishap) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return append([]record(nil), t.records...), append([]run(nil), t.runs...), append([]mishap(nil), t.mishaps...)
}

// await returns when the condition holds, which is called with the lock held, or with the error of ctx.
func (t *trace) await(ctx context.Context, condition func() bool) error {
	for {
		t.mu.Lock()
		holds, changed := condition(), t.changed
		t.mu.Unlock()
		if holds {
			return nil
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-changed:
		}
	}
}
