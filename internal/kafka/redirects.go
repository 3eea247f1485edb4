package kafka

import (
	"maps"
	"sync"
	"time"
)

const (
	// redirectTime outlasts a client's backoff between NOT_COORDINATOR and its next lookup.
	redirectTime = time.Minute
	maxRedirects = 1 << 16
	// unsentRedirects bounds the queue for the other daemons. A lost redirect costs its client one more retry.
	unsentRedirects = 4096
)

// Redirects is the set of groups for which FindCoordinator names Kafka's own coordinator (ADR 25). Entries are hints, kept as hashes
// of names: a missing entry costs a retry, and a wrong one a request to Kafka. It is safe for concurrent use.
type Redirects struct {
	added chan uint64

	mu      sync.Mutex
	until   map[uint64]time.Time
	sweptAt time.Time
}

func newRedirects() *Redirects {
	return &Redirects{added: make(chan uint64, unsentRedirects), until: map[uint64]time.Time{}}
}

// Redirects returns the directory's redirects.
func (d *Directory) Redirects() *Redirects { return d.redirects }

// Add redirects a group for a minute, and queues its hash in [Redirects.Added]. It never blocks.
func (r *Redirects) Add(group string, now time.Time) {
	hash := fnv64a(group)
	r.Learn(hash, now)
	select {
	case r.added <- hash:
	default:
	}
}

// Added yields the hashes that the other daemons have to [Redirects.Learn].
func (r *Redirects) Added() <-chan uint64 { return r.added }

// Learn redirects the group with a hash for a minute.
func (r *Redirects) Learn(hash uint64, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if now.Sub(r.sweptAt) > redirectTime {
		r.sweptAt = now
		maps.DeleteFunc(r.until, func(_ uint64, until time.Time) bool { return !now.Before(until) })
	}
	if len(r.until) >= maxRedirects {
		clear(r.until)
	}
	r.until[hash] = now.Add(redirectTime)
}

// Has reports whether a group is redirected.
func (r *Redirects) Has(group string, now time.Time) bool {
	hash := fnv64a(group)
	r.mu.Lock()
	defer r.mu.Unlock()
	return now.Before(r.until[hash])
}
