package main

import (
	"io"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// logQueueBytes bounds the buffered lines: some thousands of them.
	logQueueBytes = 1 << 20
	// logFlushTimeout bounds how long the daemon's exit waits for a stalled reader.
	logFlushTimeout = time.Second
)

// logQueue buffers the log on its way to standard error, so that a stalled reader cannot block the coordinator's goroutine. Lines that
// do not fit are dropped and counted, and a later line reports their number. It implements zapcore.WriteSyncer.
type logQueue struct {
	w        io.Writer
	dropLine func(dropped uint64) []byte // formats the line that reports dropped lines

	dropped atomic.Uint64 // since the start; changed under mu

	mu       sync.Mutex
	changed  sync.Cond       // waiting, dropped or closed
	waiting  []byte          // whole lines
	reported uint64          // the value of dropped that was last reported
	flushed  []chan struct{} // closed once the waiting lines are written
	closed   bool
}

// newLogQueue starts the goroutine that writes to w; close ends it.
func newLogQueue(w io.Writer, dropLine func(dropped uint64) []byte) *logQueue {
	q := &logQueue{w: w, dropLine: dropLine}
	q.changed.L = &q.mu
	go q.run()
	return q
}

// Write queues a copy of one line. It never blocks or fails.
func (q *logQueue) Write(line []byte) (int, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.waiting)+len(line) > logQueueBytes {
		q.dropped.Add(1)
	} else {
		q.waiting = append(q.waiting, line...)
	}
	q.changed.Signal()
	return len(line), nil
}

// Sync waits until the queued lines are written, for at most logFlushTimeout.
func (q *logQueue) Sync() error {
	done := make(chan struct{})
	q.mu.Lock()
	q.flushed = append(q.flushed, done)
	q.changed.Signal()
	q.mu.Unlock()
	// Counted in ticks: a deadline would pass while the process is paused, and the last lines before the exit would be lost.
	const ticks = 10
	ticker := time.NewTicker(logFlushTimeout / ticks)
	defer ticker.Stop()
	for range ticks {
		select {
		case <-done:
			return nil
		case <-ticker.C:
		}
	}
	return nil
}

// close flushes like Sync, and ends the goroutine.
func (q *logQueue) close() {
	q.mu.Lock()
	q.closed = true
	q.mu.Unlock()
	_ = q.Sync()
}

func (q *logQueue) run() {
	var spare []byte
	for {
		batch, flushed, closed := q.take(spare)
		if len(batch) > 0 {
			_, _ = q.w.Write(batch) // there is nowhere to report the error
		}
		for _, done := range flushed {
			close(done)
		}
		if closed {
			return
		}
		spare = batch[:0]
	}
}

// take waits for lines, drops or a flush, and returns them. spare becomes the buffer for the next lines.
func (q *logQueue) take(spare []byte) (batch []byte, flushed []chan struct{}, closed bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.waiting) == 0 && len(q.flushed) == 0 && q.reported == q.dropped.Load() {
		q.changed.Wait()
	}
	batch, q.waiting = q.waiting, spare
	if n := q.dropped.Load(); n > q.reported {
		batch = append(batch, q.dropLine(n-q.reported)...)
		q.reported = n
	}
	flushed, q.flushed = q.flushed, nil
	return batch, flushed, q.closed && len(flushed) > 0
}
