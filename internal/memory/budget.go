// Package memory bounds the bytes that the daemon buffers for all of its clients together.
//
// A response takes a [Lease] on the [Budget] once its size is known, so a fetch that waits for records holds nothing. Leases are granted in
// the order of their first request, urgent ones first. One that waits for a slow peer while others wait for it
// moves its bytes to a file.
package memory

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
)

const (
	// Small is the size in bytes up to which a message needs no lease, and so never waits. It counts as a cost of its connection.
	Small = 64 << 10
	// patience is how long a lease may keep others waiting.
	patience = 200 * time.Millisecond
	// spillFactor is the multiple of the budget that the files may take together.
	spillFactor = 32
)

// Config configures a [Budget].
type Config struct {
	// Bytes is the limit. 64 MiB.
	Bytes int64
	// SpillDir takes the unlinked files for slow peers. Empty: the system's temporary directory.
	SpillDir string
	// DiskReserve is the bytes that the files leave free on their disk.
	DiskReserve int64
	// MaxFiles bounds the number of these files; 0: no bound.
	MaxFiles int32
	// Log may be nil.
	Log *zap.Logger
}

// Budget is the memory that all connections share. It is safe for concurrent use.
type Budget struct {
	cfg Config

	spilled             atomic.Int64 // bytes in files
	files               atomic.Int32
	spills, spillErrors atomic.Uint64

	mu        sync.Mutex // also guards the leases
	leased    int64
	active    int64 // the part of leased that will return soon: its holders neither wait nor are stalled
	unspilled int64 // the part of leased that no file could take
	charged   int64
	queue     []*Lease // by ticket
	tickets   uint64
	waited    time.Duration
	warnedAt  time.Time
}

// NewBudget returns a budget of which nothing is taken.
func NewBudget(cfg Config) *Budget {
	cfg.Bytes = cmp.Or(cfg.Bytes, 64<<20)
	cfg.Log = cmp.Or(cfg.Log, zap.NewNop())
	return &Budget{cfg: cfg}
}

// Share returns the bytes to which a response should keep if it has the choice: from a quarter of an unused budget down to 1/32. While
// failed spills take half of the budget, two shares are [Small]: larger responses for slow peers would pass only one at a time.
func (b *Budget) Share() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.unspilled > b.cfg.Bytes/2 {
		return Small * 3 / 8
	}
	free := b.room() - b.spilled.Load()
	if len(b.queue) > 0 {
		free = 0
	}
	return int(max(free/4, b.cfg.Bytes/32))
}

// Charge counts n more bytes of requests, or fewer if n is negative. The caller bounds them. They never wait behind responses, since a
// commit may be among them.
func (b *Budget) Charge(n int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.charged += n
	b.admit()
}

// room returns the bytes that can be leased. Requests displace half at most, or the producers of a stalled broker would stop all consumers.
func (b *Budget) room() int64 { return b.cfg.Bytes - b.leased - min(b.charged, b.cfg.Bytes/2) }

// fits reports whether a lease may grow to a size. If no other will return anything, it may exceed the limit: so a batch that is larger than
// the budget passes, and leases that all want more do not wait for each other.
func (b *Budget) fits(l *Lease, size int64) bool {
	return size-l.size <= b.room() || b.active == l.activeBytes()
}

// admit grants the waiting leases that fit, in turn.
func (b *Budget) admit() {
	for len(b.queue) > 0 && b.fits(b.queue[0], b.queue[0].wanted) {
		l := b.queue[0]
		b.queue = slices.Delete(b.queue, 0, 1)
		l.grant(l.wanted)
		close(l.granted)
	}
}

// Stats describes a budget. Counters are totals since the start.
type Stats struct {
	Limit, Held int64 // bytes of memory
	Waiting     int   // leases
	Waited      time.Duration
	Spilled     int64  // bytes in files now
	Spills      uint64 // messages that were moved to a file
	SpillErrors uint64 // messages that could not be
}

// Stats returns the present values.
func (b *Budget) Stats() Stats {
	b.mu.Lock()
	defer b.mu.Unlock()
	return Stats{
		Limit: b.cfg.Bytes, Held: b.leased + b.charged, Waiting: len(b.queue), Waited: b.waited,
		Spilled: b.spilled.Load(), Spills: b.spills.Load(), SpillErrors: b.spillErrors.Load(),
	}
}
