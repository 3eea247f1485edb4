package feed

import (
	"context"
	"errors"
	"math"
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/internal/kafka/split"
	"github.com/coordinatord/coordinatord/internal/kafka/view"
)

// Kafka's error codes.
const (
	codeUnknown           = int16(-1)
	codeCorruptMessage    = int16(2)
	codeUnsupportedFormat = int16(43)
)

const (
	// tailWait is how long a broker is asked to wait at the end of a log. It answers as soon as there is a record.
	tailWait = 5 * time.Second
	// failedFor is how long an error is told to all who ask for the same offset before the leader is asked again.
	failedFor = 250 * time.Millisecond
)

// key names a feed. Committed reads are kept apart, since aborted records are missing from them.
type key struct {
	topicID            [16]byte
	partition          int32
	partitions, factor int32
	committed          bool
}

func keyOf(v *view.View, partition int32, committed bool) key {
	rule := v.RuleOf(partition)
	return key{topicID: v.TopicID, partition: partition, partitions: rule.Partitions, factor: rule.Factor, committed: committed}
}

// Feed is one real partition as views of a factor divide it. All methods are safe for concurrent use.
type Feed struct {
	of    *Feeds
	key   key
	topic string

	mu     sync.Mutex
	chunks []*chunk // by first; they may overlap
	known  []stretches
	at     []int64         // what was last asked for, by sub-index
	loads  map[int64]*load // by offset
	end    Answer          // the last one, without its records
	seen   bool            // there was one
	taken  time.Time       // when somebody last took something
}

func newFeed(of *Feeds, k key, topic string) *Feed {
	f := &Feed{
		of: of, key: k, topic: topic, known: make([]stretches, k.factor), at: make([]int64, k.factor),
		loads: make(map[int64]*load), taken: time.Now(),
	}
	for i := range f.at {
		f.at[i] = math.MaxInt64 // nobody waits for anything yet
	}
	return f
}

// load is one read of the log, or what came of it.
type load struct {
	waiters []chan<- struct{}
	code    int16     // the error of a failed read
	failed  time.Time // zero: under way
}

// Taken is what a feed has for a virtual partition.
type Taken struct {
	Records [][]byte // whole batches, in pieces; valid until Release
	Size    int      // of the records, in bytes
	Code    int16    // Kafka's; 0: none
	// After is the offset behind the last record in Records, Reached the one up to which none is left out: between the two the
	// log has none of the virtual partition.
	After, Reached int64
	Epoch          int32 // of the leader; -1 until it has answered once
	// Pending says that the log is being read; the channel that was handed in is told when that has ended.
	Pending bool
	// High, LastStable and LogStart are -1 until the leader has answered once.
	High, LastStable, LogStart int64

	of     *Feed
	pinned []*chunk // that the records lie in
}

// Take returns the record batches of a sub-index that have a record at or after offset, up to limit bytes in all, but the first
// one in any case; a limit of 0 asks for none. It does not wait: what has to be read first is read in the background, and news,
// which must have room for one, is told.
func (f *Feed) Take(sub int32, offset int64, limit int, news chan<- struct{}) (out Taken) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.taken, f.at[sub] = time.Now(), offset
	out = Taken{of: f, After: offset, Reached: offset, Epoch: -1, High: -1, LastStable: -1, LogStart: -1}
	defer f.fill(&out)
	defer f.readAhead(offset)
	if limit <= 0 {
		return out
	}
	for {
		offset = f.known[sub].skip(offset)
		c := f.find(offset)
		if c == nil {
			break
		}
		c.used = f.of.clock.Add(1)
		batches, after, whole := from(&c.shares[sub], offset, limit-out.Size, out.Size == 0)
		if len(batches) > 0 {
			c.pins++
			out.pinned = append(out.pinned, c)
			out.Records, out.Size = append(out.Records, batches), out.Size+len(batches)
			out.After, out.Reached = after, after
		}
		if !whole {
			return out
		}
		offset = c.next
	}
	out.Reached = offset
	if out.Size == 0 {
		out.Code, out.Pending = f.want(offset, news)
	}
	return out
}

// Release says that nobody reads the records any more.
func (t *Taken) Release() {
	if t.pinned == nil {
		return
	}
	t.of.of.served.Add(uint64(t.Size))
	t.of.mu.Lock()
	defer t.of.mu.Unlock()
	for _, c := range t.pinned {
		if c.pins--; c.pins == 0 && c.gone {
			t.of.of.room.give(c.region)
		}
	}
	t.pinned, t.Records = nil, nil
}

func (f *Feed) fill(out *Taken) {
	if f.seen {
		out.Epoch, out.High, out.LastStable, out.LogStart = f.end.Epoch, f.end.High, f.end.LastStable, f.end.LogStart
	}
}

// find returns a chunk that covers an offset, nil if there is none.
func (f *Feed) find(offset int64) *chunk {
	i := sort.Search(len(f.chunks), func(i int) bool { return f.chunks[i].first > offset })
	for i--; i >= 0; i-- {
		if f.chunks[i].next > offset {
			return f.chunks[i]
		}
	}
	return nil
}

// want sees to it that the log is read from an offset on, and that news is told of the end of that.
func (f *Feed) want(offset int64, news chan<- struct{}) (code int16, pending bool) {
	l := f.load(offset)
	switch {
	case l == nil:
		return codeUnknown, false
	case !l.failed.IsZero():
		return l.code, false
	}
	l.waiters = append(l.waiters, news)
	return 0, true
}

// load returns the read from an offset on that is under way or has just failed, or begins one; nil after Close.
func (f *Feed) load(offset int64) *load {
	if l := f.loads[offset]; l != nil && (l.failed.IsZero() || time.Since(l.failed) < failedFor) {
		return l
	}
	l := &load{}
	if !f.of.start(func(ctx context.Context) { f.read(ctx, offset, l) }) {
		return nil
	}
	f.loads[offset] = l
	return l
}

// readsAhead is how many reads of the log are kept ready ahead of a consumer, so that a sequential consumer does not wait.
const readsAhead = 3

// readAhead begins the next read where somebody who is at an offset will soon need it.
func (f *Feed) readAhead(offset int64) {
	if !f.seen || offset >= f.end.High {
		return
	}
	for reads := 0; reads < readsAhead; {
		c := f.find(offset)
		if c == nil {
			break
		}
		if offset = c.next; c.last {
			reads++
		}
	}
	if f.find(offset) == nil && offset < f.end.High {
		f.load(offset)
	}
}

// read asks the leader and keeps the answer.
func (f *Feed) read(ctx context.Context, offset int64, l *load) {
	a := f.of.cfg.Source.Fetch(ctx, Question{
		Topic: f.topic, TopicID: f.key.topicID, Partition: f.key.partition, Offset: offset, Committed: f.key.committed,
		MaxBytes: f.of.cfg.ReadBytes, Wait: tailWait,
	})
	f.of.read.Add(uint64(len(a.Records)))
	var chunks []*chunk
	if a.Code == 0 && len(a.Records) > 0 {
		chunks, a.Code = f.divide(&a, offset)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if a.Code == 0 {
		f.noteEnd(a)
		delete(f.loads, offset)
	} else {
		l.code, l.failed = a.Code, time.Now()
	}
	for _, c := range chunks {
		c.used = f.of.clock.Add(1)
		i := sort.Search(len(f.chunks), func(i int) bool { return f.chunks[i].first > c.first })
		f.chunks = slices.Insert(f.chunks, i, c)
		c.rests(f.known)
	}
	if len(chunks) > 0 {
		for _, at := range f.at {
			if at <= chunks[0].first {
				f.readAhead(at)
				break
			}
		}
	}
	for _, news := range l.waiters {
		select {
		case news <- struct{}{}:
		default: // it was told already
		}
	}
	l.waiters = nil
}

// noteEnd notes what the leader says of the log. Under another leader the log may have been cut and written anew.
func (f *Feed) noteEnd(a Answer) {
	if f.seen && a.Epoch != f.end.Epoch {
		f.drop(func(*chunk) bool { return true })
		clear(f.known)
	}
	a.Records, a.Aborted = nil, nil
	f.end, f.seen = a, true
}

// maxDivided is how many bytes of records are made of one read: what a few compressed megabytes hold has no other bound. It is above
// what a Fetch answer of 50 MB, Kafka's own bound, usually makes. The rest is read again.
const maxDivided = 256 << 20

// divide splits what was read into the chunks that are kept.
func (f *Feed) divide(a *Answer, offset int64) (made []*chunk, code int16) {
	s := f.of.splitter(f.key)
	defer f.of.giveSplitter(f.key, s)
	s.Begin(a.Records, a.Aborted)
	next := offset
	for size := 0; size < maxDivided; {
		c := &chunk{}
		parts, err := s.Next(func(n int) []byte {
			size += n
			c.region = f.of.room.take(n, f.of.evict)
			return c.region
		})
		if parts.Next > next {
			// Compaction may have left nothing between two batches.
			c.first, c.next, c.aborted, c.shares = min(parts.First, next), parts.Next, parts.Aborted, parts.Shares
			made, next = append(made, c), c.next
		} else {
			f.of.room.give(c.region)
		}
		if err != nil && len(made) == 0 {
			f.of.refused(f, err)
			return nil, codeOf(err)
		}
		if err != nil || parts.Next == parts.First {
			break // a batch that cannot be split is met again, first of all, by the next read
		}
	}
	if len(made) == 0 {
		return nil, codeCorruptMessage // whole batches, and none that reaches the offset
	}
	made[len(made)-1].last = true
	return made, 0
}

// drop lets chunks go; the caller holds mu.
func (f *Feed) drop(which func(*chunk) bool) {
	f.chunks = slices.DeleteFunc(f.chunks, func(c *chunk) bool {
		if !which(c) {
			return false
		}
		if c.gone = true; c.pins == 0 {
			f.of.room.give(c.region)
		}
		return true
	})
}

func codeOf(err error) int16 {
	if errors.Is(err, split.ErrOldFormat) {
		return codeUnsupportedFormat
	}
	return codeCorruptMessage
}
