package cache

import (
	"context"
	"maps"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
	"golang.org/x/sync/semaphore"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/split"
	"github.com/coordinatord/coordinatord/internal/fetch/summary"
	"github.com/coordinatord/coordinatord/internal/fetch/watch"
)

// Config configures a [Cache].
type Config struct {
	Source Source
	// Watch has the bounds of the logs. The caller closes it after the cache.
	Watch *watch.Watch
	// Replicated returns the newest replicated summaries without blocking; see [Cache.Publish]. nil: there are none.
	Replicated func() *summary.Image
	// Known returns what the leader's searches and the other daemons know of a search's one cursor. It may block. nil: nothing.
	Known func(ctx context.Context, s fetch.Search) []fetch.NextRecord
	// GroupInLog reports whether the reader's group has another lane or virtual partition of the same partition inside the log. It may
	// block. After an error the client has to fetch again. nil: there are no groups.
	GroupInLog func(ctx context.Context, d *Deletion) (bool, error)
	// CacheBytes bounds the memory of the cached records. 256 MiB.
	CacheBytes int64
	// ReadBytes is the most that one read of a log requests. 2 MiB.
	ReadBytes int32
	// Spill may be nil. The caller closes it after the cache.
	Spill *Spill
	// SaveCPU sends records uncompressed, and LZ4 in place of zstd and gzip; see [split.Encoding].
	SaveCPU, LZ4 bool
	Log          *zap.Logger
}

// Cache caches the logs that are read by bucket or by key range. It is safe for concurrent use.
type Cache struct {
	cfg       Config
	arena     *arena
	summaries summaries
	refusals  refusals
	encoders  sync.Pool
	maxBatch  int // see split.Input; tests lower it

	clock           atomic.Uint64 // counts uses of segments
	lagging         atomic.Int64  // logs with a reader behind the end
	evictedAt       atomic.Int64  // how soon the most urgent segment that the last eviction dropped was due
	spilledOverhead atomic.Int64  // bytes of memory that spilled segments take

	read, served, broken, passedLosses, passedDoubts, laneLosses, spillWritten, spillErrors atomic.Uint64 // see Stats

	inFlight  *semaphore.Weighted  // bytes of reads below the end of a log
	splitters chan *split.Splitter // the idle ones; their number leaves processors and memory for the rest of the daemon
	large     chan struct{}        // full while a largeBuffer has memory

	ctx    context.Context
	cancel context.CancelFunc

	evicting sync.Mutex // taken before mu
	mu       sync.Mutex // taken before a logCache's
	logs     map[key]*logCache
	variants []split.Codecs // all values that key.uncompressed has had

	leaf    sync.Mutex // guards closed and warned; its holder takes no other lock
	closed  bool
	warned  map[string]time.Time // by subject
	running sync.WaitGroup
}

// New returns a cache that reads from a source. It reads nothing before the first fetch.
func New(cfg Config) *Cache {
	if cfg.CacheBytes == 0 {
		cfg.CacheBytes = 256 << 20
	}
	if cfg.ReadBytes == 0 {
		cfg.ReadBytes = 2 << 20
	}
	if cfg.Replicated == nil {
		none := new(summary.Image)
		cfg.Replicated = func() *summary.Image { return none }
	}
	if cfg.Known == nil {
		cfg.Known = func(context.Context, fetch.Search) []fetch.NextRecord { return nil }
	}
	if cfg.GroupInLog == nil {
		cfg.GroupInLog = func(context.Context, *Deletion) (bool, error) { return false, nil }
	}
	c := &Cache{
		cfg: cfg, arena: newArena(cfg.CacheBytes), logs: make(map[key]*logCache), warned: make(map[string]time.Time),
		summaries: summaries{
			source: cfg.Source, watch: cfg.Watch, replicated: cfg.Replicated,
			logs: make(map[summary.Key]*local), held: make(map[summary.Key]time.Time),
		},
		refusals:  refusals{all: make(map[refusalKey]refusal)},
		encoders:  sync.Pool{New: func() any { return new(split.Encoder) }},
		splitters: make(chan *split.Splitter, min(runtime.GOMAXPROCS(0), max(2, int(cfg.CacheBytes/(4*split.ScratchBytes))))),
		large:     make(chan struct{}, 1),
	}
	for range cap(c.splitters) {
		c.splitters <- new(split.Splitter)
	}
	c.inFlight = semaphore.NewWeighted(c.inFlightBytes())
	c.evictedAt.Store(int64(never))
	c.ctx, c.cancel = context.WithCancel(context.Background())
	return c
}

// Watch returns [Config.Watch].
func (c *Cache) Watch() *watch.Watch { return c.cfg.Watch }

func (c *Cache) inFlightBytes() int64 { return c.cfg.CacheBytes / 8 }

func (c *Cache) encoding(uncompressed split.Codecs) split.Encoding {
	return split.Encoding{Uncompressed: uncompressed, SaveCPU: c.cfg.SaveCPU, LZ4: c.cfg.LZ4}
}

// log returns the logCache of a key, and creates it if need be.
func (c *Cache) log(k key) *logCache {
	c.mu.Lock()
	defer c.mu.Unlock()
	l := c.logs[k]
	if l == nil {
		l = newLogCache(c, k, time.Now())
		c.logs[k] = l
		if len(c.logs) == 1 {
			c.start(c.tidy)
		}
		if !slices.Contains(c.variants, k.uncompressed) {
			c.variants = append(c.variants, k.uncompressed)
		}
	}
	return l
}

// Stats has the counters of a cache, and its present size.
type Stats struct {
	Read   uint64 // bytes of records that came from Kafka, as compressed as they were
	Served uint64 // bytes of records in responses
	Held   int64  // bytes of memory that the cache takes now
	Broken uint64 // reads that met a batch that cannot be divided
	// PassedLosses and PassedDoubts count the positions from which readers went on at the log start, although the deleted offsets had
	// records for them, or may have had.
	PassedLosses, PassedDoubts uint64
	LaneLosses                 uint64 // positions at which the reader of a lane got OFFSET_OUT_OF_RANGE

	SpillHeld    int64  // bytes of the spill file that are in use now
	SpillWritten uint64 // bytes
	SpillErrors  uint64 // failed reads and writes
}

// Stats returns the present values.
func (c *Cache) Stats() Stats {
	return Stats{
		Read: c.read.Load(), Served: c.served.Load(), Held: c.arena.held(), Broken: c.broken.Load(),
		PassedLosses: c.passedLosses.Load(), PassedDoubts: c.passedDoubts.Load(), LaneLosses: c.laneLosses.Load(),
		SpillHeld: c.cfg.Spill.held(), SpillWritten: c.spillWritten.Load(), SpillErrors: c.spillErrors.Load(),
	}
}

// Close ends all reads. Fetches get an error from then on.
func (c *Cache) Close() {
	c.leaf.Lock()
	c.closed = true
	c.leaf.Unlock()
	c.cancel()
	c.running.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, l := range c.logs {
		l.mu.Lock()
		l.reset()
		l.mu.Unlock()
	}
	c.arena.release()
}

// start runs a function in the background until Close; false after that.
func (c *Cache) start(run func(context.Context)) bool {
	c.leaf.Lock()
	defer c.leaf.Unlock()
	if !c.closed {
		c.running.Go(func() { run(c.ctx) })
	}
	return !c.closed
}

// warnPause is the least time between two warnings on one subject. Retention, for one, passes all partitions of a view at once.
const warnPause = 5 * time.Minute

func (c *Cache) warningDue(subject string) bool {
	c.leaf.Lock()
	defer c.leaf.Unlock()
	maps.DeleteFunc(c.warned, func(_ string, at time.Time) bool { return time.Since(at) >= warnPause })
	_, warned := c.warned[subject]
	if !warned {
		c.warned[subject] = time.Now()
	}
	return !warned
}
