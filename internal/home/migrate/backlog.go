package migrate

import (
	"cmp"
	"slices"
	"sync"
	"time"
)

// backlog is the mirror's queue: the groups that it has yet to write, or to compare with Kafka's. A group stays in it until an attempt
// that began after its last change has succeeded. The zero value is ready, and it is safe for concurrent use.
type backlog struct {
	mu      sync.Mutex
	entries map[string]*entry
}

type entry struct {
	queued  time.Time // orders the queue; a failure renews it
	running bool      // it has changed and is in use, so it goes before the others
	denied  bool      // Kafka has denied the last attempt
	// lacking is the time of the oldest commit that Kafka may lack, or of the first failure. Zero: the group is only to be compared.
	lacking time.Time
	// later is like lacking, for the changes since the last attempt began.
	later time.Time
}

func (b *backlog) entryOf(group string, now time.Time) *entry {
	if e := b.entries[group]; e != nil {
		return e
	}
	if b.entries == nil {
		b.entries = make(map[string]*entry)
	}
	b.entries[group] = &entry{queued: now}
	return b.entries[group]
}

// changed queues a group that has changed at a time. One whose last attempt failed keeps its place behind the running ones.
func (b *backlog) changed(group string, at time.Time, running bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	e := b.entryOf(group, at)
	if e.lacking.IsZero() {
		e.lacking, e.running = at, running
	}
	e.later = cmp.Or(e.later, at)
}

// compare queues groups that have not changed.
func (b *backlog) compare(now time.Time, groups ...string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, group := range groups {
		b.entryOf(group, now)
	}
}

// inOrder returns the running groups and the others, each with the longest wait first. It omits the denied groups that retry rejects.
func (b *backlog) inOrder(retry func(group string) bool) (running, others []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for group, e := range b.entries {
		switch {
		case e.denied && !retry(group):
		case e.running:
			running = append(running, group)
		default:
			others = append(others, group)
		}
	}
	byWait := func(x, y string) int {
		return cmp.Or(b.entries[x].queued.Compare(b.entries[y].queued), cmp.Compare(x, y))
	}
	slices.SortFunc(running, byWait)
	slices.SortFunc(others, byWait)
	return running, others
}

// begin precedes an attempt's read of the daemon's offsets, which so includes all changes that have been queued.
func (b *backlog) begin(groups []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, group := range groups {
		if e := b.entries[group]; e != nil {
			e.later = time.Time{}
		}
	}
}

// succeeded removes a group, unless it has changed during the attempt.
func (b *backlog) succeeded(group string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if e := b.entries[group]; e != nil && !e.later.IsZero() {
		*e = entry{queued: e.later, running: true, lacking: e.later}
	} else {
		delete(b.entries, group)
	}
}

// failed sends a group to the end of the queue, so that a broker that does not respond holds up few batches. It returns for how long
// the group has not been mirrored.
func (b *backlog) failed(group string, now time.Time, denied bool) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	e := b.entryOf(group, now)
	*e = entry{queued: now, denied: denied, lacking: cmp.Or(e.lacking, now)}
	return now.Sub(e.lacking)
}

func (b *backlog) drop(group string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.entries, group)
}

// retryDenied gives the denied groups another attempt.
func (b *backlog) retryDenied() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, e := range b.entries {
		e.denied = false
	}
}

func (b *backlog) clear() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.entries = nil
}

// behind returns the number of groups of which Kafka may lack a commit, and the age of the oldest such commit.
func (b *backlog) behind(now time.Time) (groups int, delay time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, e := range b.entries {
		if !e.lacking.IsZero() {
			groups++
			delay = max(delay, now.Sub(e.lacking))
		}
	}
	return groups, delay
}
