package worker

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

var (
	firstQuarter = keyrange.Range{Hi: 1<<30 - 1}
	lastQuarter  = keyrange.Range{Lo: 3 << 30, Hi: 1<<32 - 1}
)

func TestOnlySharedPartitionsAreFiltered(t *testing.T) {
	t.Parallel()
	s := newFilteringScript(t, 2)
	s.append(0, 0, slices.Concat(keysIn(lower, 10), keysIn(upper, 90))...)
	s.append(1, 0, keys(20, 20)...)
	a := part("t", 0, 10, []string{"a"}, assigned(lower, 0, 10, 0))
	a.Topics[0].Partitions = append(a.Topics[0].Partitions, krframe.AssignedPartition{
		Partition: 1, Ranges: []krframe.AssignedRange{assigned(lower, 0, 9, 0), assigned(upper, 0, 10, 0)},
	})
	s.give(a)
	log := newRuns()
	cfg := s.config(log, "a")
	cfg.Options = []kgo.Opt{kgo.Rack("eu-1")}
	c := start(t, cfg)
	log.await(t, 30)
	s.low(100) // by the marker
	var filtered []bool
	for _, r := range c.Status().Ranges {
		filtered = append(filtered, r.Filtered)
	}
	require.Equal(t, []bool{true, false, false}, filtered)
	require.NoError(t, c.stop())
	s.change(func() {
		require.Equal(t, map[int32]string{0: rackFor("eu-1", lower), 1: "eu-1"}, s.racks)
		require.Equal(t, 30, s.served)
	})
}

// grantDuringFetch stops a fetcher between its poll and its offer while a range is granted. The next client is held up until the old one
// has closed, so that the stale response is the first to reach the engine.
type grantDuringFetch struct {
	grant        func()
	once         sync.Once
	granting     atomic.Bool
	closed       chan struct{}
	reportClosed func()
}

func (g *grantDuringFetch) OnFetchRecordUnbuffered(_ *kgo.Record, polled bool) {
	if polled {
		g.once.Do(func() {
			g.granting.Store(true)
			g.grant()
		})
	}
}

func (g *grantDuringFetch) OnNewClient(*kgo.Client) {
	if g.granting.Load() {
		<-g.closed
	}
}

func (g *grantDuringFetch) OnClientClosed(*kgo.Client) { g.reportClosed() }

// make selftest KIND=worker plants the fault stale_filter, which this test must find.
func TestARangeGrantedDuringAFetchLosesNothing(t *testing.T) {
	t.Parallel()
	s := newFilteringScript(t, 1)
	s.append(0, 0, slices.Concat(keysIn(lower, 10), keysIn(lastQuarter, 10), keysIn(lower, 10))...)
	s.give(part("t", 0, 10, []string{"a"}, assigned(lower, 0, 10, 0)))
	applied := make(chan struct{})
	hooks := &grantDuringFetch{closed: make(chan struct{}), grant: func() {
		s.give(part("t", 0, 11, []string{"a"}, assigned(lower, 0, 10, 0), assigned(lastQuarter, 0, 11, 0)))
		<-applied
	}}
	hooks.reportClosed = sync.OnceFunc(func() { close(hooks.closed) })
	log := newRuns()
	cfg := s.config(log, "a")
	cfg.Options = []kgo.Opt{kgo.WithHooks(hooks)}
	cfg.OnAssigned = func(ranges []Range) {
		if ranges[0].Lease == 11 {
			close(applied)
		}
	}
	c := start(t, cfg)
	s.await("both ranges are committed to the end", func() bool {
		f, _ := s.frontier("t", 0)
		return f.At(lower.Lo).Offset == 30 && f.At(lastQuarter.Lo).Offset == 30
	})
	require.NoError(t, c.stop())
	require.Equal(t, 30, log.done(), "records were committed that no handler has seen")
	log.once(t)
	log.orderly(t)
}

func TestTheFilterFollowsTheRanges(t *testing.T) {
	t.Parallel()
	s := newFilteringScript(t, 1)
	log := newRuns()
	start(t, s.config(log, "a"))
	end, handled := int64(0), 0
	for i, held := range [][]keyrange.Range{{keyrange.Whole()}, {lower}, {firstQuarter}, {firstQuarter, lastQuarter}, {keyrange.Whole()}} {
		epoch := uint64(10 + i)
		var ranges []krframe.AssignedRange
		for _, r := range held {
			ranges = append(ranges, assigned(r, 0, keyrange.Lease(epoch), end))
		}
		s.give(part("t", 0, epoch, []string{"a"}, ranges...))
		s.awaitRack(0, rackFor("", held...))
		batch := keys(100, 100)
		s.append(0, 0, batch...)
		end += 100
		for _, k := range batch {
			if slices.ContainsFunc(held, func(r keyrange.Range) bool { return r.Has(keyrange.Slot([]byte(k), 0)) }) {
				handled++
			}
		}
		log.await(t, handled)
		s.await("the ranges are committed", func() bool {
			f, _ := s.frontier("t", 0)
			return !slices.ContainsFunc(held, func(r keyrange.Range) bool { low, _ := f.Low(r); return low.Offset != end })
		})
	}
	log.once(t)
	log.orderly(t)
}

type clientCounter struct{ atomic.Int32 }

func (c *clientCounter) OnNewClient(*kgo.Client) { c.Add(1) }

func TestARebalanceWithinTheFilterOpensNoClient(t *testing.T) {
	t.Parallel()
	s := newFilteringScript(t, 1)
	s.give(part("t", 0, 10, []string{"a", "b"}, assigned(lower, 0, 10, 0)))
	log := newRuns()
	cfg := s.config(log, "a", "b")
	var clients clientCounter
	cfg.Options = []kgo.Opt{kgo.WithHooks(&clients)}
	c := start(t, cfg)
	s.awaitRack(0, rackFor("", lower))
	s.give(part("t", 0, 11, []string{"a", "b"}, assigned(firstQuarter, 1, 11, 0), assigned(keyrange.Range{Lo: 1 << 30, Hi: lower.Hi}, 0, 10, 0)))
	s.await("the assignment is applied", func() bool { return c.Status().Epoch == 11 })
	s.append(0, 0, keysIn(lower, 20)...)
	log.await(t, 20)
	require.EqualValues(t, 2, clients.Load(), "one for the group, one for fetches")
}

func TestAReopenedClientAvoidsADeadBootstrapServer(t *testing.T) {
	t.Parallel()
	const dead = "127.0.0.1:1" // never dialled
	s := newFilteringScript(t, 1)
	s.give(part("t", 0, 10, []string{"a"}, assigned(firstQuarter, 0, 10, 0)))
	first := &firstDials{}
	cfg := s.config(newRuns(), "a")
	cfg.Brokers = append([]string{dead}, cfg.Brokers...)
	cfg.Options = []kgo.Opt{kgo.WithHooks(first), kgo.Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		if addr == dead {
			return nil, errors.New("the host is down")
		}
		return new(net.Dialer).DialContext(ctx, network, addr)
	})}
	start(t, cfg)
	s.awaitRack(0, rackFor("", firstQuarter))
	require.Equal(t, s.cluster.ListenAddrs()[0], (*first.seeds.Load())[0])
}

// firstDials has the bootstrap servers of the newest client, in the order in which it dials them.
type firstDials struct{ seeds atomic.Pointer[[]string] }

func (d *firstDials) OnNewClient(cl *kgo.Client) {
	d.seeds.Store(new(cl.OptValue(kgo.SeedBrokers).([]string)))
}

func TestTheFeatureAppearsAndVanishes(t *testing.T) {
	t.Parallel()
	s := newFilteringScript(t, 1)
	s.change(func() { s.canFilter = false })
	s.give(part("t", 0, 10, []string{"a"}, assigned(lower, 0, 10, 0)))
	log := newRuns()
	cfg := s.config(log, "a")
	cfg.Options = []kgo.Opt{kgo.Rack("eu-1")}
	start(t, cfg, func(c *Client) { c.featureInterval = 0 })
	for i, rack := range []string{"eu-1", rackFor("eu-1", lower), "eu-1"} {
		s.change(func() { s.canFilter = rack != "eu-1" })
		s.append(0, 0, slices.Concat(keysIn(lower, 5), keysIn(upper, 5))...) // under the previous rack
		s.awaitRack(0, rack)
		s.append(0, 0, slices.Concat(keysIn(lower, 5), keysIn(upper, 5))...)
		log.await(t, 10*(i+1))
		s.low(20 * int64(i+1))
	}
	log.once(t)
	log.orderly(t)
}

func TestFilteredFetchCanBeDisabled(t *testing.T) {
	t.Parallel()
	s := newFilteringScript(t, 1)
	s.append(0, 0, slices.Concat(keysIn(lower, 5), keysIn(upper, 5))...)
	s.give(part("t", 0, 10, []string{"a"}, assigned(lower, 0, 10, 0)))
	cfg := s.config(newRuns(), "a")
	cfg.Options, cfg.DisableFilteredFetch = []kgo.Opt{kgo.Rack("eu-1")}, true
	start(t, cfg)
	s.low(10)
	s.change(func() { require.Equal(t, []string{"eu-1"}, s.rackLog) })
}

func TestTheApplicationCannotSetAFilter(t *testing.T) {
	t.Parallel()
	s := newScript(t, 1, "t")
	cfg := s.config(newRuns(), "a")
	cfg.Options = []kgo.Opt{kgo.Rack(rackFor("", lower))}
	c, err := New(cfg)
	require.NoError(t, err)
	require.ErrorContains(t, c.Run(t.Context()), "reserved for filters")
}

func TestAShelvedKeyIsRefetchedWithTheFilter(t *testing.T) {
	t.Parallel()
	s := newFilteringScript(t, 1)
	slow, fast, foreign := in(lower, 0), in(lower, 1), in(upper, 0)
	s.append(0, 0, slices.Repeat([]string{slow, fast, foreign}, 20)...)
	s.give(part("t", 0, 10, []string{"a"}, assigned(lower, 0, 10, 0)))
	log, g := newRuns(), newGates(slow)
	cfg := s.config(log, "a")
	cfg.Handler, cfg.Concurrency, cfg.MaxRecordsPerKey = g.handle, 2, 4
	start(t, cfg)
	log.await(t, 20)
	g.open(slow)
	log.await(t, 40)
	s.low(60)
	log.once(t)
	log.orderly(t)
	s.change(func() { require.Equal(t, []string{rackFor("", lower)}, s.rackLog) })
}

func TestAFilteredLogThatEndsInEmptyBatches(t *testing.T) {
	t.Parallel()
	s := newFilteringScript(t, 1)
	s.append(0, 0, in(lower, 0), in(upper, 0), "", "")
	s.give(part("t", 0, 10, []string{"a"}, assigned(lower, 0, 10, 0)))
	start(t, s.config(newRuns(), "a"))
	s.low(4)
	s.change(func() { require.Equal(t, []string{rackFor("", lower)}, s.rackLog) })
}

// A consumer that starts at a committed offset takes it for truncated if the committed leader epoch ends below it.
func TestAnEpochThatEndsAmongOmittedRecordsIsNotCommitted(t *testing.T) {
	t.Parallel()
	s := newFilteringScript(t, 1)
	slow := in(firstQuarter, 1)
	s.append(0, 1, in(firstQuarter, 0), in(upper, 0))
	s.append(0, 2, in(upper, 0), slow)
	s.append(0, 3, in(upper, 0))
	s.give(part("t", 0, 10, []string{"a"}, assigned(lower, 0, 10, 0)))
	g := newGates(slow)
	cfg := s.config(newRuns(), "a")
	cfg.Handler = g.handle
	start(t, cfg)
	committed := func(want keyrange.Position) {
		t.Helper()
		s.low(want.Offset)
		s.change(func() {
			f, _ := s.frontier("t", 0)
			got, _ := f.Low(lower)
			require.Equal(t, want, got)
		})
	}
	committed(keyrange.Position{Offset: 3, LeaderEpoch: 2})
	g.open(slow)
	committed(keyrange.Position{Offset: 5, LeaderEpoch: 3}) // the marker's
}

func TestAReopenedClientDetectsATruncation(t *testing.T) {
	t.Parallel()
	s := newFilteringScript(t, 1)
	old, replacing := keysIn(firstQuarter, 20)[:10], keysIn(firstQuarter, 20)[10:]
	s.append(0, 1, old...)
	s.give(part("t", 0, 10, []string{"a"}, assigned(firstQuarter, 0, 10, 0)))
	log := newRuns()
	c := start(t, s.config(log, "a"))
	s.low(10)

	s.change(func() { s.stalled, s.logs[0] = true, s.logs[0][:4] })
	s.append(0, 2, replacing...)
	s.give(part("t", 0, 11, []string{"a"}, assigned(firstQuarter, 0, 10, 10), assigned(lastQuarter, 0, 11, 10)))
	s.awaitRack(0, rackFor("", firstQuarter, lastQuarter))
	s.change(func() { s.stalled = false })
	s.await("the new records are committed", func() bool {
		f, _ := s.frontier("t", 0)
		return f.At(0).Offset == 14
	})
	require.NoError(t, c.stop())
	for _, k := range replacing {
		require.Contains(t, log.ends, "t/0/"+k)
	}
}
