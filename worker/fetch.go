package worker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/wire/krframe"
	"github.com/coordinatord/coordinatord/worker/internal/engine"
	"github.com/coordinatord/coordinatord/worker/internal/scheduler"
)

// fetchWait is the fetch.max.wait.ms of the fetchers. A partition that is added or resumed waits for the fetch in flight.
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
		kgo.FetchMaxWait(fetchWait), kgo.FetchMaxBytes(maxBytes), kgo.FetchMaxPartitionBytes(one),
		kgo.Rack(f.rack), kgo.SeedBrokers(f.c.seeds()...), kgo.WithHooks(f.empty),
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

	empty  *emptyBatchTracker
	tailAt time.Time // no probe for empty batches before this time: the last one failed
}

// fetchState is the fetch state of one partition.
type fetchState struct {
	gen         uint64
	waiting     []*kgo.Record // fetched, but not yet accepted by the scheduler
	paused      bool
	held        time.Time // when it began to wait for the catch-up scan
	lastRecords time.Time // when records last arrived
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
	}()
	for ctx.Err() == nil {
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
		if f.syncPartitions(scans) { // Waiting records were accepted, so the scans may have moved.
			continue
		}
		f.passEmpty(ctx, scans)
		f.poll(ctx, slices.ContainsFunc(scans, func(s engine.Scan) bool { return s.Blocked }))
	}
}

// await waits for the signal, or until ctx ends.
func (f *fetcher) await(ctx context.Context) {
	select {
	case <-ctx.Done():
	case <-f.signal:
	}
}

// syncPartitions assigns, seeks and pauses the client's partitions to match the scans, and offers them the waiting records. It reports whether
// any scan accepted records.
func (f *fetcher) syncPartitions(scans []engine.Scan) bool {
	add := map[string]map[int32]kgo.Offset{}
	remove := map[string][]int32{}
	pause, resume := map[string][]int32{}, map[string][]int32{}
	on := make(map[scheduler.Part]bool, len(scans))
	moved := false
	for _, s := range scans {
		on[s.Part] = true
		p := f.at[s.Part]
		if p == nil || p.gen != s.Gen {
			if p != nil {
				remove[s.Part.Topic] = append(remove[s.Part.Topic], s.Part.Partition)
				if p.paused {
					resume[s.Part.Topic] = append(resume[s.Part.Topic], s.Part.Partition)
				}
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
		if waits := len(p.waiting) > 0; waits != p.paused {
			p.paused = waits
			to := resume
			if waits {
				to = pause
			}
			to[s.Part.Topic] = append(to[s.Part.Topic], s.Part.Partition)
		}
	}
	for k, p := range f.at {
		if !on[k] {
			remove[k.Topic] = append(remove[k.Topic], k.Partition)
			if p.paused {
				resume[k.Topic] = append(resume[k.Topic], k.Partition)
			}
			delete(f.at, k)
		}
	}
	if len(remove) > 0 {
		f.cl.RemoveConsumePartitions(remove)
	}
	if len(pause) > 0 {
		f.cl.PauseFetchPartitions(pause)
	}
	if len(resume) > 0 {
		f.cl.ResumeFetchPartitions(resume)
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

// poll waits for records or the signal. It waits only briefly if a scan is blocked, as the blocking slot may be parked by then.
func (f *fetcher) poll(ctx context.Context, blocked bool) {
	wait := time.Second
	if blocked {
		wait = scheduler.BlockTimeout
	}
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
	fetches.EachPartition(func(tp kgo.FetchTopicPartition) {
		k := scheduler.Part{Topic: tp.Topic, Partition: tp.Partition}
		p := f.at[k]
		if p == nil {
			return
		}
		if len(tp.Records) > 0 {
			p.lastRecords = time.Now()
			if len(p.waiting) > 0 {
				p.waiting = append(p.waiting, tp.Records...)
			} else {
				f.offer(k, p, tp.Records)
			}
		}
		if tp.Err != nil {
			f.failed(ctx, k, p, tp.Err)
		}
	})
}

// failed handles a fetch error of one partition.
func (f *fetcher) failed(ctx context.Context, k scheduler.Part, p *fetchState, err error) {
	if loss := (*kgo.ErrDataLoss)(nil); errors.As(err, &loss) {
		f.log.Error("the log was truncated; rewinding to the truncation point", "topic", k.Topic, "partition", k.Partition, "from", loss.ConsumedTo, "to", loss.ResetTo)
		f.e.Truncated(k, keyrange.Position{Offset: loss.ResetTo, LeaderEpoch: loss.ResetToEpoch})
		return
	}
	if !errors.Is(err, kerr.OffsetOutOfRange) {
		f.log.Warn("cannot fetch a partition", "topic", k.Topic, "partition", k.Partition, "error", err)
		return
	}
	start, end, err := f.bounds(ctx, k)
	if err != nil {
		f.log.Warn("cannot list the log start and end offsets", "topic", k.Topic, "partition", k.Partition, "error", err)
	}
	f.e.OutOfRange(k, f.catchUp, p.gen, start, end)
	delete(f.at, k) // The next round assigns it again.
	f.cl.RemoveConsumePartitions(map[string][]int32{k.Topic: {k.Partition}})
}

func (f *fetcher) bounds(ctx context.Context, k scheduler.Part) (start, end int64, err error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer cancel()
	adm := kadm.NewClient(f.cl)
	starts, err := adm.ListStartOffsets(ctx, k.Topic)
	if err != nil {
		return -1, -1, err
	}
	ends, err := adm.ListEndOffsets(ctx, k.Topic)
	if err != nil {
		return -1, -1, err
	}
	a, okA := starts.Lookup(k.Topic, k.Partition)
	b, okB := ends.Lookup(k.Topic, k.Partition)
	if !okA || !okB {
		return -1, -1, fmt.Errorf("partition %d is missing from the ListOffsets response", k.Partition)
	}
	return a.Offset, b.Offset, errors.Join(a.Err, b.Err)
}
