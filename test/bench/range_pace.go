package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
)

// tally notes who handled which record of a backlog, and when.
type tally struct {
	want int

	mu   sync.Mutex
	all  []handling
	seen map[int64]bool // offsets that were handled
	done chan struct{}  // closed when all were
}

func newTally(want int) *tally {
	return &tally{want: want, seen: make(map[int64]bool, want), done: make(chan struct{})}
}

func (t *tally) add(h handling) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.all = append(t.all, h)
	if t.seen[h.offset] {
		return
	}
	t.seen[h.offset] = true
	if len(t.seen) == t.want {
		close(t.done)
	}
}

// await waits until the backlog is handled; who ends before has failed.
func (t *tally) await(ctx context.Context, ended <-chan struct{}) error {
	const limit = 5 * time.Minute
	timer := time.NewTimer(limit)
	defer timer.Stop()
	select {
	case <-t.done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-ended:
		return errors.New("a consumer has ended before its time")
	case <-timer.C:
		t.mu.Lock()
		defer t.mu.Unlock()
		return fmt.Errorf("%d of %d records were handled within %v", len(t.seen), t.want, limit)
	}
}

// pace is how fast a backlog was handled.
type pace struct {
	overall    float64 // records a second, from when the first began until the last had ended
	together   float64 // and while all workers had something to do
	heaviest   float64 // the part that the busiest worker had
	read       float64 // bytes that were fetched for each record
	outOfOrder int     // records that began before an earlier one of their key had ended, or after a later one had begun
	again      int     // records that were handled before

	membersCPU, daemonCPU time.Duration // processor time for each record; 0: not measured
}

// pace sums up what so many workers did, who have fetched so many bytes.
func (t *tally) pace(workers int, bytes int64) pace {
	t.mu.Lock()
	defer t.mu.Unlock()
	const never = time.Duration(1<<63 - 1)
	type span struct {
		first, last time.Duration
		n           int
	}
	of := map[string]*span{}
	for i := range t.all {
		h := &t.all[i]
		w := of[h.worker]
		if w == nil {
			w = &span{first: never}
			of[h.worker] = w
		}
		w.first, w.last = min(w.first, h.begin), max(w.last, h.end)
		w.n++
	}
	total := len(t.all)
	p := pace{outOfOrder: outOfOrder(t.all), again: total - len(t.seen), read: float64(bytes) / float64(total)}
	var last, from time.Duration
	first, to := never, never
	for _, w := range of {
		first, last = min(first, w.first), max(last, w.last)
		from, to = max(from, w.first), min(to, w.last)
		p.heaviest = max(p.heaviest, float64(w.n)/float64(total))
	}
	p.overall = float64(total) / (last - first).Seconds()
	if len(of) < workers || to <= from {
		return p // they never all had something at once
	}
	counted := 0
	for i := range t.all {
		if at := t.all[i].end; from < at && at <= to {
			counted++
		}
	}
	p.together = float64(counted) / (to - from).Seconds()
	return p
}

// outOfOrder counts the records that began before an earlier one of their key had ended, or after a later one had begun.
func outOfOrder(all []handling) (n int) {
	type last struct {
		offset int64
		end    time.Duration // the latest end among the runs that have begun
	}
	keys := map[string]*last{}
	for _, h := range slices.SortedFunc(slices.Values(all), func(a, b handling) int { return cmp.Compare(a.begin, b.begin) }) {
		k := keys[h.key]
		if k == nil {
			keys[h.key] = &last{h.offset, h.end}
			continue
		}
		if h.begin < k.end || h.offset < k.offset {
			n++
		}
		k.offset, k.end = max(k.offset, h.offset), max(k.end, h.end)
	}
	return n
}
