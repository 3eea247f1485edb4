package worker

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/wire/krframe"
	"github.com/coordinatord/coordinatord/worker/internal/engine"
	"github.com/coordinatord/coordinatord/worker/internal/scheduler"
)

const (
	// narrowInterval is how often the filter is fitted to ranges that have shrunk. A filter that is too wide costs only traffic, and a
	// rebalance releases ranges in several steps, each of which would reopen the clients.
	narrowInterval = time.Second
	featureTimeout = 5 * time.Second
)

// heldSlots are the slots that the process holds of each partition.
type heldSlots = map[scheduler.Part][]keyrange.Range

// fetchers fetch for all workers of the process. Partitions that the filter names are read by one pair of clients, which is reopened when
// the filter changes. The others are read by a pair without a filter, and so keep fetch sessions and follower reads. In each pair the main
// client reads ahead, and the catch-up client, created on first use, refetches for ranges that the main one has passed.
type fetchers struct {
	c    *Client
	e    *engine.Engine
	log  *slog.Logger
	rack string // the application's

	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup // all fetchers, including replaced ones that are still closing
	watched chan struct{}  // closed when maintain has returned

	unfilteredParts atomic.Pointer[heldSlots]

	mu         sync.Mutex
	committed  bool
	canFilter  bool
	planned    heldSlots // as of the last plan; nil: the clients must be planned again
	filter     *krframe.Filter
	filtered   fetcherPair
	unfiltered fetcherPair
}

// fetcherPair is a main fetcher and a catch-up fetcher.
type fetcherPair struct {
	rack   string
	cancel context.CancelFunc // nil: they do not run
}

// stop does not wait for the clients to close, which may take seconds. The engine checks any records that they still offer.
func (p *fetcherPair) stop() {
	if p.cancel != nil {
		p.cancel()
	}
	*p = fetcherPair{}
}

// startFetchers returns fetchers that read nothing yet. canFilter says whether the daemon offers filtered fetch.
func startFetchers(c *Client, base *kgo.Client, e *engine.Engine, log *slog.Logger, canFilter bool) *fetchers {
	fs := &fetchers{
		c: c, e: e, log: log, rack: rackOf(base), watched: make(chan struct{}), canFilter: canFilter && !c.cfg.DisableFilteredFetch,
	}
	fs.ctx, fs.cancel = context.WithCancel(context.Background())
	go fs.maintain(base)
	return fs
}

func (fs *fetchers) close() {
	fs.cancel()
	<-fs.watched
	fs.running.Wait()
}

// setIsolation sets the isolation level. If it changes, no record of the old level is offered after the call.
func (fs *fetchers) setIsolation(readCommitted bool) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if fs.committed == readCommitted {
		return
	}
	fs.committed, fs.planned = readCommitted, nil
	fs.filtered.stop()
	fs.unfiltered.stop()
	fs.running.Wait()
}

// widen ensures that all held slots are fetched. It must be called after each assignment.
func (fs *fetchers) widen() error {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	held := fs.e.HeldSlots()
	for k, ranges := range held {
		if fs.planned[k] == nil || slices.ContainsFunc(ranges, func(r keyrange.Range) bool { return !fs.filter.Covers(k.Topic, k.Partition, r) }) {
			return fs.plan(held)
		}
	}
	return nil
}

// maintain narrows the filter, and follows the daemons' support of filtered fetch through upgrades and downgrades.
func (fs *fetchers) maintain(base *kgo.Client) {
	defer close(fs.watched)
	tick := time.NewTicker(narrowInterval)
	defer tick.Stop()
	checked := time.Now()
	for {
		select {
		case <-fs.ctx.Done():
			return
		case <-tick.C:
		}
		if err := fs.narrow(); err != nil {
			fs.log.Error("cannot create a consumer", "error", err)
		}
		if !fs.c.cfg.DisableFilteredFetch && time.Since(checked) >= fs.c.featureInterval {
			fs.checkFeature(base)
			checked = time.Now()
		}
	}
}

// narrow fits the clients to the held slots.
func (fs *fetchers) narrow() error {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if held := fs.e.HeldSlots(); fs.planned == nil || !maps.EqualFunc(held, fs.planned, slices.Equal) {
		return fs.plan(held)
	}
	return nil
}

// checkFeature updates canFilter. A stale value is harmless: a daemon without the feature ignores the filter.
func (fs *fetchers) checkFeature(base *kgo.Client) {
	ctx, cancel := context.WithTimeout(fs.ctx, featureTimeout)
	defer cancel()
	resp, err := requestAPIVersions(ctx, base)
	if err != nil || resp.ErrorCode != 0 {
		return // Heartbeats report an unreachable daemon.
	}
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if offered := supports(resp, krframe.FeatureFilter); offered != fs.canFilter {
		fs.log.Info("the daemon's support of filtered fetch has changed", "offered", offered)
		fs.canFilter, fs.planned = offered, nil
	}
}

// plan divides the held partitions between the two pairs, and opens, reopens or closes those. The caller holds fs.mu.
func (fs *fetchers) plan(held heldSlots) error {
	fs.planned, fs.filter = nil, nil
	var rack string
	if fs.canFilter {
		rack, fs.filter = krframe.FitRack(filterOf(held, fs.rack))
	}
	filter := fs.filter
	named := func(k scheduler.Part) bool { return filter.Ranges(k.Topic, k.Partition) != nil }
	rest := maps.Clone(held)
	maps.DeleteFunc(rest, func(k scheduler.Part, _ []keyrange.Range) bool { return named(k) })
	fs.unfilteredParts.Store(&rest)

	if filter == nil || fs.filtered.rack != rack {
		fs.filtered.stop()
	}
	if len(rest) == 0 {
		fs.unfiltered.stop()
	}
	fs.c.mu.Lock()
	fs.c.member.filter = filter
	fs.c.mu.Unlock()
	if filter != nil {
		if err := fs.start(&fs.filtered, fetchMode{fs.committed, rack, filter}, named); err != nil {
			return err
		}
	}
	if len(rest) > 0 {
		serves := func(k scheduler.Part) bool { return (*fs.unfilteredParts.Load())[k] != nil }
		if err := fs.start(&fs.unfiltered, fetchMode{fs.committed, fs.rack, nil}, serves); err != nil {
			return err
		}
	}
	fs.planned = held
	fs.e.WakeFetchers()
	return nil
}

func filterOf(held heldSlots, rack string) *krframe.Filter {
	f := &krframe.Filter{Rack: rack}
	for k, ranges := range held {
		f.Topics = append(f.Topics, krframe.FilterTopic{Topic: k.Topic, Partitions: []krframe.FilterPartition{{Partition: k.Partition, Ranges: ranges}}})
	}
	return f
}

// start starts a pair unless it runs. The caller holds fs.mu.
func (fs *fetchers) start(pair *fetcherPair, mode fetchMode, serves func(scheduler.Part) bool) error {
	if pair.cancel != nil {
		return nil
	}
	newFetcher := func(catchUp bool) *fetcher {
		return &fetcher{fetchMode: mode, c: fs.c, e: fs.e, log: fs.log, catchUp: catchUp, serves: serves, at: map[scheduler.Part]*fetchState{}}
	}
	main, catchUp := newFetcher(false), newFetcher(true)
	if err := main.connect(); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(fs.ctx)
	*pair = fetcherPair{mode.rack, cancel}
	fs.running.Go(func() { main.run(ctx) })
	fs.running.Go(func() { catchUp.run(ctx) })
	return nil
}
