package cache

import (
	"context"
	"maps"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/split"
	"github.com/coordinatord/coordinatord/internal/fetch/summary"
)

// Config configures [Cache].
type Config struct {
	Source Source
	// Replicated returns the newest replicated summaries without blocking; see [Cache.Publish]. nil: there are none.
	Replicated func() *summary.Image
	// CacheBytes bounds the records that are kept. 256 MiB.
	CacheBytes int64
	// ReadBytes is the most that one read of a log asks for. 2 MiB.
	ReadBytes int32
	Log       *zap.Logger
}

// Cache has the feeds of all views.
type Cache struct {
	cfg       Config
	room      *room
	summaries summaries
	clock     atomic.Uint64 // counts uses of chunks
	lagging   atomic.Int64  // feeds with a reader behind the end

	read, served, broken, unverified atomic.Uint64 // see Stats

	// splits bounds how many batches are divided at a time, so that what else the daemon does gets its share of the processors.
	splits chan struct{}

	ctx    context.Context
	cancel context.CancelFunc

	mu        sync.Mutex // taken before a feed's
	feeds     map[summary.Key]*Feed
	splitters map[fetch.Rule][]*split.Splitter

	leaf    sync.Mutex // guards closed and warned; its holder takes no other lock
	closed  bool
	warned  map[string]time.Time // by topic
	running sync.WaitGroup
}

// New returns feeds that read from a source. They read nothing before the first fetch.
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
	f := &Cache{
		cfg: cfg, room: newRoom(cfg.CacheBytes), splits: make(chan struct{}, runtime.GOMAXPROCS(0)),
		summaries: summaries{source: cfg.Source, replicated: cfg.Replicated, logs: make(map[summary.Key]*local)},
		feeds:     make(map[summary.Key]*Feed), splitters: make(map[fetch.Rule][]*split.Splitter), warned: make(map[string]time.Time),
	}
	f.ctx, f.cancel = context.WithCancel(context.Background())
	return f
}

// feed returns the feed of a key. Views of one topic with the same rule share it.
func (f *Cache) feed(k summary.Key) *Feed {
	f.mu.Lock()
	defer f.mu.Unlock()
	found := f.feeds[k]
	if found == nil {
		found = newFeed(f, k, time.Now())
		f.feeds[k] = found
		if len(f.feeds) == 1 {
			f.start(f.tidy)
		}
	}
	return found
}

// Stats is what feeds have done since they were made.
type Stats struct {
	Read   uint64 // bytes of records that came from Kafka, as compressed as they were
	Served uint64 // bytes of records that were taken
	Held   int64  // bytes of memory that the kept records take now
	Broken uint64 // reads that met a batch that cannot be divided
	// Unverified counts the positions below the log start from which readers went on although the deleted offsets may have had records
	// for them.
	Unverified uint64
}

// Stats returns them.
func (f *Cache) Stats() Stats {
	return Stats{Read: f.read.Load(), Served: f.served.Load(), Held: f.room.held(), Broken: f.broken.Load(), Unverified: f.unverified.Load()}
}

// Close ends all reads. Fetches get an error from then on.
func (f *Cache) Close() {
	f.leaf.Lock()
	f.closed = true
	f.leaf.Unlock()
	f.cancel()
	f.running.Wait()
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, feed := range f.feeds {
		feed.mu.Lock()
		feed.reset()
		feed.mu.Unlock()
	}
	f.room.release()
}

// start runs a function in the background until Close; false after that.
func (f *Cache) start(run func(context.Context)) bool {
	f.leaf.Lock()
	defer f.leaf.Unlock()
	if !f.closed {
		f.running.Go(func() { run(f.ctx) })
	}
	return !f.closed
}

// splitter waits for its turn to divide batches.
func (f *Cache) splitter(rule fetch.Rule) *split.Splitter {
	f.splits <- struct{}{}
	f.mu.Lock()
	defer f.mu.Unlock()
	if free := f.splitters[rule]; len(free) > 0 {
		f.splitters[rule] = free[:len(free)-1]
		return free[len(free)-1]
	}
	return split.New(rule.Partitions, rule.Factor)
}

func (f *Cache) giveSplitter(rule fetch.Rule, s *split.Splitter) {
	s.Begin(nil, nil, 0) // lets go of the records
	f.mu.Lock()
	f.splitters[rule] = append(f.splitters[rule], s)
	f.mu.Unlock()
	<-f.splits
}

// refused tells of a batch that cannot be divided.
func (f *Cache) refused(of *Feed, err error) {
	f.broken.Add(1)
	f.cfg.Log.Error("records of a topic cannot be divided among the partitions of its view: consumers of the view stand still here",
		zap.String("topic", of.key.Topic), zap.Int32("partition", of.key.Partition), zap.Error(err))
}

// warnPause is the least time between two warnings about one view: retention passes all its partitions at once.
const warnPause = 5 * time.Minute

// passedUnverified tells of a reader that goes on at the log start and may have lost records.
func (f *Cache) passedUnverified(p *Part, deleted summary.Span) {
	f.unverified.Add(1)
	f.leaf.Lock()
	maps.DeleteFunc(f.warned, func(_ string, at time.Time) bool { return time.Since(at) >= warnPause })
	_, warned := f.warned[p.Topic]
	if !warned {
		f.warned[p.Topic] = time.Now()
	}
	f.leaf.Unlock()
	if !warned {
		f.cfg.Log.Warn("a consumer of a view goes on at the log start; it is not known whether the deleted offsets had records for it",
			zap.String("view", p.Topic), zap.Int32("partition", p.Partition), zap.Int64("offset", deleted.From), zap.Int64("log_start", deleted.To))
	}
}

func keyOf(b fetch.Bucket, committed bool) summary.Key {
	return summary.Key{Log: b.Log, Rule: b.Rule, Committed: committed}
}
