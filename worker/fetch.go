package worker

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/wire/krframe"
	"github.com/coordinatord/coordinatord/worker/internal/engine"
	"github.com/coordinatord/coordinatord/worker/internal/scheduler"
)

// fetchWait is the default fetch.max.wait.ms. A partition that is added or resumed waits for the fetch in flight.
const fetchWait = 250 * time.Millisecond

// options are those of a client that reads partitions from given offsets.
func (f *fetcher) options() []kgo.Opt {
	level := kgo.ReadUncommitted()
	if f.committed {
		level = kgo.ReadCommitted()
	}
	maxBytes := int32(min(max(f.c.cfg.MaxBytes/4, 1<<20), 50<<20))
	one := int32(1 << 20)
	if f.catchUp {
		one >>= 2 // The catch-up client seeks more often.
	}
	return []kgo.Opt{
		kgo.FetchIsolationLevel(level), kgo.KeepControlRecords(), kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.FetchMaxBytes(maxBytes), kgo.FetchMaxPartitionBytes(one),
		kgo.Rack(f.rack), kgo.SeedBrokers(f.c.seeds()...), kgo.WithHooks(f.empty), kgo.KeepRetryableFetchErrors(),
	}
}

// fetchMode has the settings that are fixed for the life of a consuming client.
type fetchMode struct {
	committed bool            // read_committed
	rack      string          // the application's rack, or the text form of filter
	filter    *krframe.Filter // nil: none
}

// fetcher is one consuming client and its goroutine.
type fetcher struct {
	fetchMode
	c       *Client
	e       *engine.Engine
	log     *slog.Logger
	catchUp bool
	serves  func(scheduler.Part) bool
	cl      *kgo.Client // nil until there is something to read
	signal  chan struct{}
	at      map[scheduler.Part]*fetchState
	pauses  pauses

	empty   *emptyBatchTracker
	tailAt  time.Time // no probe for empty batches before this time: the last one failed
	probing bool      // a probe is in flight

	lookups sync.WaitGroup
	mu      sync.Mutex
	results []func() // of finished lookups; guarded by mu
}

// fetchState is the fetch state of one partition.
type fetchState struct {
	gen         uint64        // of the scan; 0: the client must seek again
	waiting     []*kgo.Record // fetched, but not yet accepted by the scheduler
	held        time.Time     // when it began to wait for the catch-up scan
	lastRecords time.Time     // when records last arrived

	refused  error            // why the position is not in the log; if set, no further record is taken under this gen
	loss     *kgo.ErrDataLoss // refused, if it is of that type
	locating bool             // the lookup that follows a refusal has begun
}

func (f *fetcher) connect() error {
	f.empty = new(emptyBatchTracker)
	cl, err := f.c.newClient(f.options()...)
	if err == nil {
		f.cl = cl
	}
	return err
}

func (f *fetcher) run(ctx context.Context) {
	var stop func()
	f.signal, stop = f.e.Watch(f.catchUp)
	defer stop()
	defer func() {
		if f.cl != nil {
			f.cl.Close()
		}
		f.lookups.Wait()
	}()
	for ctx.Err() == nil {
		f.takeResults()
		scans := slices.DeleteFunc(f.e.Scans(f.catchUp, f.filter), func(s engine.Scan) bool { return !f.serves(s.Part) })
		if f.cl == nil {
			if len(scans) == 0 {
				f.await(ctx)
				continue
			}
			if err := f.connect(); err != nil {
				f.log.Error("cannot create the catch-up consumer", "error", err)
				return
			}
		}
		moved := f.syncPartitions(scans)
		wait := f.pauses.apply(f.cl, f.stopped())
		if moved { // Waiting records were accepted, so the scans are out of date.
			continue
		}
		if slices.ContainsFunc(scans, func(s engine.Scan) bool { return s.Blocked }) {
			wait = min(wait, scheduler.BlockTimeout) // The blocking slot may be shelved by then.
		}
		f.relocate(ctx, scans)
		f.passEmpty(ctx, scans)
		f.poll(ctx, wait)
	}
}

// background runs a lookup beside the fetcher, so that a slow broker delays no other partition and needs no timeout beyond the client's.
// The function that it returns runs on the fetcher's goroutine.
func (f *fetcher) background(lookUp func() func()) {
	f.lookups.Go(func() {
		result := lookUp()
		f.mu.Lock()
		f.results = append(f.results, result)
		f.mu.Unlock()
		f.e.WakeFetchers()
	})
}

func (f *fetcher) takeResults() {
	f.mu.Lock()
	results := f.results
	f.results = nil
	f.mu.Unlock()
	for _, result := range results {
		result()
	}
}

// stopped returns the partitions that cannot take further records.
func (f *fetcher) stopped() map[scheduler.Part]bool {
	out := map[scheduler.Part]bool{}
	for k, p := range f.at {
		if len(p.waiting) > 0 || p.refused != nil {
			out[k] = true
		}
	}
	return out
}

// await waits for the signal, or until ctx ends.
func (f *fetcher) await(ctx context.Context) {
	select {
	case <-ctx.Done():
	case <-f.signal:
	}
}

// syncPartitions assigns and seeks the client's partitions to match the scans, and offers them the waiting records. It reports whether
// any scan accepted records.
func (f *fetcher) syncPartitions(scans []engine.Scan) bool {
	add := map[string]map[int32]kgo.Offset{}
	remove := map[string][]int32{}
	on := make(map[scheduler.Part]bool, len(scans))
	moved := false
	for _, s := range scans {
		on[s.Part] = true
		p := f.at[s.Part]
		if p == nil || p.gen != s.Gen {
			if p != nil {
				remove[s.Part.Topic] = append(remove[s.Part.Topic], s.Part.Partition)
			}
			if add[s.Part.Topic] == nil {
				add[s.Part.Topic] = map[int32]kgo.Offset{}
			}
			// With the epoch, a client that takes over a scan detects a truncation that its predecessor has not seen.
			add[s.Part.Topic][s.Part.Partition] = kgo.NewOffset().At(s.Pos).WithEpoch(s.Epoch)
			f.at[s.Part] = &fetchState{gen: s.Gen, lastRecords: time.Now()}
			continue
		}
		if len(p.waiting) > 0 && !f.awaitsCatchUp(s, p) {
			moved = f.offer(s.Part, p, p.waiting) || moved
		}
	}
	for k := range f.at {
		if !on[k] {
			remove[k.Topic] = append(remove[k.Topic], k.Partition)
			delete(f.at, k)
		}
	}
	if len(remove) > 0 {
		f.cl.RemoveConsumePartitions(remove)
	}
	if len(add) > 0 {
		f.cl.AddConsumePartitions(add)
	}
	return moved
}

// maxMergeLag is the largest lag of the catch-up scan, in offsets, at which the main scan waits for it so that the two merge.
const maxMergeLag = 2000

// awaitsCatchUp reports whether the main scan should wait because the catch-up scan is close behind. The wait is short, as the records in
// between may be gone from the log.
func (f *fetcher) awaitsCatchUp(s engine.Scan, p *fetchState) bool {
	if f.catchUp || s.Lag == 0 || s.Lag > maxMergeLag {
		p.held = time.Time{}
		return false
	}
	if p.held.IsZero() {
		p.held = time.Now()
	}
	return time.Since(p.held) < time.Second
}

// offer passes records to the partition's scan, and reports whether it accepted any.
func (f *fetcher) offer(k scheduler.Part, p *fetchState, recs []*kgo.Record) bool {
	n, ok := f.e.Offer(k, f.catchUp, p.gen, f.filter, recs)
	if !ok {
		p.waiting = nil
		return false
	}
	p.waiting = recs[n:]
	if n == len(recs) {
		p.waiting = nil
	}
	return n > 0
}

// poll waits for records or the signal, for at most wait.
func (f *fetcher) poll(ctx context.Context, wait time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, wait)
	watched := make(chan struct{})
	go func() {
		defer close(watched)
		f.await(ctx)
		cancel()
	}()
	fetches := f.cl.PollRecords(ctx, 0)
	cancel()
	<-watched
	var unknown []string
	for _, fetch := range fetches {
		for _, t := range fetch.Topics {
			for i := range t.Partitions {
				part := &t.Partitions[i]
				f.take(scheduler.Part{Topic: t.Topic, Partition: part.Partition}, t.TopicID, part)
				if isStaleTopicID(part.Err) && !slices.Contains(unknown, t.Topic) {
					unknown = append(unknown, t.Topic)
				}
			}
		}
	}
	f.purge(unknown)
}

// isStaleTopicID reports whether an error may mean that the topic was recreated. A client never adopts the new id by itself.
func isStaleTopicID(err error) bool {
	return errors.Is(err, kerr.UnknownTopicID) || errors.Is(err, kerr.InconsistentTopicID)
}

// purge makes the client look the topics up again.
func (f *fetcher) purge(topics []string) {
	if len(topics) == 0 {
		return
	}
	f.cl.PurgeTopicsFromClient(topics...)
	for k, p := range f.at {
		if slices.Contains(topics, k.Topic) {
			p.gen = 0
		}
	}
}

// take handles the records and the error of one partition of a fetch.
func (f *fetcher) take(k scheduler.Part, topicID [16]byte, part *kgo.FetchPartition) {
	p := f.at[k]
	if p == nil || p.refused != nil {
		return
	}
	outOfRange := errors.Is(part.Err, kerr.OffsetOutOfRange)
	if exists := len(part.Records) > 0 || outOfRange; exists || part.Err != nil {
		f.e.Identify(k, f.catchUp, p.gen, topicID, exists)
	}
	if len(part.Records) > 0 {
		f.pauses.succeed(k)
		p.lastRecords = time.Now()
		if len(p.waiting) > 0 {
			p.waiting = append(p.waiting, part.Records...)
		} else {
			f.offer(k, p, part.Records)
		}
	}
	loss, lost := errors.AsType[*kgo.ErrDataLoss](part.Err)
	switch {
	case lost:
		p.refused, p.loss = loss, loss
		p.waiting = nil
	case outOfRange:
		p.refused = part.Err
	case part.Err != nil:
		f.pauses.fail(f.log, k, part.Err)
	}
}
