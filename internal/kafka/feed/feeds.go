package feed

import (
	"context"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/kafka/split"
	"github.com/coordinatord/coordinatord/internal/kafka/view"
)

// Config configures [Feeds].
type Config struct {
	Source Source
	// CacheBytes bounds the records that are kept. 256 MiB.
	CacheBytes int64
	// ReadBytes is how much one read of a log asks for. The last batch of an answer may be cut off, and is read again: the more, the
	// less is lost. 2 MiB.
	ReadBytes int32
	Log       *zap.Logger
}

// idleAfter is how long a feed that nobody reads is kept.
const idleAfter = time.Minute

// Feeds has the feeds of all views.
type Feeds struct {
	cfg   Config
	room  *room
	clock atomic.Uint64 // counts uses of chunks

	read, served, broken atomic.Uint64 // see Stats

	// splits bounds how many batches are divided at a time, so that what else the daemon does gets its share of the processors.
	splits chan struct{}

	ctx    context.Context
	cancel context.CancelFunc

	mu        sync.Mutex
	feeds     map[key]*Feed
	splitters map[[2]int32][]*split.Splitter // by partitions and factor

	end     sync.Mutex // guards closed; held by nobody who waits for another lock
	closed  bool
	running sync.WaitGroup
}

// New returns feeds that read from a source. They read nothing until somebody takes something.
func New(cfg Config) *Feeds {
	if cfg.CacheBytes == 0 {
		cfg.CacheBytes = 256 << 20
	}
	if cfg.ReadBytes == 0 {
		cfg.ReadBytes = 2 << 20
	}
	f := &Feeds{
		cfg: cfg, room: newRoom(cfg.CacheBytes), splits: make(chan struct{}, runtime.GOMAXPROCS(0)),
		feeds: make(map[key]*Feed), splitters: make(map[[2]int32][]*split.Splitter),
	}
	f.ctx, f.cancel = context.WithCancel(context.Background())
	return f
}

// Of returns the feed of a real partition as a view divides it. Views of one topic with the same factor share it.
func (f *Feeds) Of(v *view.View, partition int32, committed bool) *Feed {
	k := keyOf(v, partition, committed)
	f.mu.Lock()
	defer f.mu.Unlock()
	found := f.feeds[k]
	if found == nil {
		found = newFeed(f, k, v.Topic)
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
}

// Stats returns them.
func (f *Feeds) Stats() Stats {
	return Stats{Read: f.read.Load(), Served: f.served.Load(), Held: f.room.held(), Broken: f.broken.Load()}
}

// Close ends all reads. Feeds answer with an error from then on.
func (f *Feeds) Close() {
	f.end.Lock()
	f.closed = true
	f.end.Unlock()
	f.cancel()
	f.running.Wait()
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, feed := range f.feeds {
		feed.forget()
	}
	f.room.close()
}

// start runs something in the background until Close; false after that.
func (f *Feeds) start(run func(context.Context)) bool {
	f.end.Lock()
	defer f.end.Unlock()
	if !f.closed {
		f.running.Go(func() { run(f.ctx) })
	}
	return !f.closed
}

// tidy lets go of feeds that nobody reads any more, and ends with the last one.
func (f *Feeds) tidy(ctx context.Context) {
	ticker := time.NewTicker(idleAfter / 4)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		f.mu.Lock()
		for k, feed := range f.feeds {
			if feed.idle() {
				feed.forget()
				delete(f.feeds, k)
			}
		}
		last := len(f.feeds) == 0
		f.mu.Unlock()
		if last {
			return
		}
	}
}

func (f *Feed) idle() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return time.Since(f.taken) >= idleAfter
}

func (f *Feed) forget() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.drop(func(*chunk) bool { return true })
}

// evict lets go of the chunk that is needed least; false if there is none.
func (f *Feeds) evict() bool {
	f.mu.Lock()
	feeds := make([]*Feed, 0, len(f.feeds))
	for _, feed := range f.feeds {
		feeds = append(feeds, feed)
	}
	f.mu.Unlock()
	var from *Feed
	var least need
	for _, feed := range feeds {
		if n, ok := feed.least(); ok && (from == nil || n.below(least)) {
			from, least = feed, n
		}
	}
	if from == nil {
		return false
	}
	from.mu.Lock()
	defer from.mu.Unlock()
	from.drop(func(c *chunk) bool { return c.used == least.used })
	return true // also if somebody has read it meanwhile: then there is another one to try
}

// need says how much a chunk is needed.
type need struct {
	ahead bool   // a reader has yet to reach the chunk
	used  uint64 // last
}

// below orders chunks for eviction: chunks that all readers have passed go first. So a lone reader of old records does not evict
// the chunks that others are about to read.
func (n need) below(o need) bool {
	if n.ahead != o.ahead {
		return o.ahead
	}
	return n.used < o.used
}

// least returns how much the chunk is needed that is needed least.
func (f *Feed) least() (least need, ok bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	behind := slices.Min(f.at)
	for _, c := range f.chunks {
		if c.pins > 0 {
			continue // letting go of it would give no room
		}
		n := need{ahead: behind < c.next, used: c.used}
		if !ok || n.below(least) {
			least, ok = n, true
		}
	}
	return least, ok
}

// splitter waits for its turn to divide batches.
func (f *Feeds) splitter(k key) *split.Splitter {
	f.splits <- struct{}{}
	f.mu.Lock()
	defer f.mu.Unlock()
	shape := [2]int32{k.partitions, k.factor}
	if free := f.splitters[shape]; len(free) > 0 {
		f.splitters[shape] = free[:len(free)-1]
		return free[len(free)-1]
	}
	return split.New(k.partitions, k.factor)
}

func (f *Feeds) giveSplitter(k key, s *split.Splitter) {
	s.Begin(nil, nil) // lets go of the records
	f.mu.Lock()
	shape := [2]int32{k.partitions, k.factor}
	f.splitters[shape] = append(f.splitters[shape], s)
	f.mu.Unlock()
	<-f.splits
}

// refused tells of a batch that cannot be divided. It is asked for again and again, so it is told once in a while.
func (f *Feeds) refused(of *Feed, err error) {
	f.broken.Add(1)
	f.cfg.Log.Error("records of a topic cannot be divided among the partitions of its view: consumers of the view stand still here",
		zap.String("topic", of.topic), zap.Int32("partition", of.key.partition), zap.Error(err))
}
