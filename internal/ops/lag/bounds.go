package lag

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/watch"
)

// How long a measurement waits for a broker, in addition to a few of its recent response times.
const (
	roundTimeout   = 10 * time.Second // covers a broker that has only just become slow
	requestTimeout = 3 * time.Second
	silentTimeout  = time.Second // for one that has failed before, and must not hold up the other logs each time
)

var errNoLeader = errors.New("it has no leader that responds")

// findBounds takes the ends of logs from the watch, and if all is set their other bounds too.
func (s *measurement) findBounds(ctx context.Context, logs []*logWork, all bool) {
	if len(logs) == 0 {
		return
	}
	names, timeouts := make([]fetch.Log, len(logs)), make([]time.Duration, len(logs))
	waiting := make(map[time.Duration]int) // logs by their timeouts, of which each broker has about one
	for i, w := range logs {
		names[i], timeouts[i] = w.Log, s.Watch.Patience(w.Log, s.timeoutOf(w))
		waiting[timeouts[i]]++
	}
	longest := func() (d time.Duration) {
		for timeout := range waiting {
			d = max(d, timeout)
		}
		return d
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	began, timer := time.Now(), time.AfterFunc(longest(), cancel)
	defer timer.Stop()
	s.Watch.BoundsOf(ctx, names, watch.Need{Since: s.began, Start: all, Stable: all}, func(i int, b watch.Bounds) {
		s.setBounds(logs[i], &b)
		waiting[timeouts[i]]--
		if waiting[timeouts[i]] == 0 {
			delete(waiting, timeouts[i])
			timer.Reset(longest() - time.Since(began))
		}
	})
}

func (s *measurement) timeoutOf(w *logWork) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch l := s.logs[w.Log]; {
	case l != nil && l.silent:
		return silentTimeout
	case s.isRound():
		return roundTimeout
	}
	return requestTimeout
}

func (s *measurement) setBounds(w *logWork, b *watch.Bounds) {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := s.logs[w.Log]
	if l == nil {
		l = new(logState)
		s.logs[w.Log] = l
	}
	l.used, l.silent = time.Now(), b.Code != 0
	if b.Generation > l.generation { // the log may have been rewritten
		l.generation = b.Generation
		l.samples, l.searches = nil, nil
	}
	for _, parts := range w.groups {
		for _, p := range parts {
			l.sampleBy(p.Order)
		}
	}
	w.headerRules = l.headerRules
	end := b.High
	if w.generation == b.Generation { // records that came after the first response are no backlog
		end = min(end, w.end)
	}
	w.state, w.bounds = l, bounds{b.Start, min(b.Stable, end), end}
	w.epoch, w.generation = b.Epoch, b.Generation
	err := kerr.ErrorForCode(b.Code)
	if errors.Is(err, kerr.NotLeaderForPartition) {
		err = errNoLeader
	}
	if err != nil {
		w.err = fmt.Errorf("cannot list the offsets of partition %d of %s: %w", w.Partition, w.Topic, err)
	}
}

// done reports whether there is nothing to count in a log: its bounds are unknown, or all groups are at its end.
func (w *logWork) done() bool {
	for _, parts := range w.groups {
		for _, p := range parts {
			if p.from < w.end {
				return w.err != nil
			}
		}
	}
	return true
}

// logClock dates the offsets of a log whose records are not read.
type logClock struct {
	watch *watch.Watch
	log   fetch.Log
	began time.Time // of the measurement
}

// appendTime estimates when an offset was written. For one that was there when the watch first saw the log it returns that time, or
// the zero time if that was in this measurement.
func (c logClock) appendTime(offset int64) time.Time {
	if at, known := c.watch.AppendTime(c.log, offset); known {
		return at
	}
	if at, known := c.watch.Arrival(c.log, offset); known && at.UnixMilli() < c.began.UnixMilli() {
		return at
	}
	return time.Time{}
}
