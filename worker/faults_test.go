package worker

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

// noGap checks the rule that all tests of order go by: when a record begins, each earlier one of its key has been processed
// at least once. It returns how often a record was handled again.
func (r *runs) noGap(t *testing.T, of map[string][]int64) (again int) {
	t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	done := map[string]map[int64]bool{}
	for _, x := range r.all {
		k := fmt.Sprintf("%s/%d/%s", x.Topic, x.Partition, x.Record.Key)
		if done[k] == nil {
			done[k] = map[int64]bool{}
		}
		if !x.End.IsZero() {
			if x.Err == nil {
				done[k][x.Offset] = true
			}
			continue
		}
		if done[k][x.Offset] {
			again++
		}
		for _, o := range of[k] {
			if o < x.Offset {
				require.True(t, done[k][o], "%s: %d begins although %d is not done", k, x.Offset, o)
			}
		}
	}
	return again
}

// offsets returns which records there are of each key, if the keys were produced one time each, from an offset on.
func offsets(topic string, partition int32, from int64, ks []string) map[string][]int64 {
	out := map[string][]int64{}
	for i, k := range ks {
		k = fmt.Sprintf("%s/%d/%s", topic, partition, k)
		out[k] = append(out[k], from+int64(i))
	}
	return out
}

func TestAKilledProcessIsReplaced(t *testing.T) {
	t.Parallel()
	d := newDev(t, "t:1")
	ks := keys(3000, 60)
	d.produce("t", 0, ks...)
	log := newRuns()
	var handled atomic.Int32
	busy, crashed := make(chan struct{}), make(chan struct{})
	cfg := d.config("g", log, "a1", "a2")
	cfg.SessionTimeout, cfg.Handler = time.Second, func(context.Context, *kgo.Record) error {
		if n := handled.Add(1); n == 100 {
			close(busy)
		} else if n > 100 {
			<-crashed
			return errors.New("the process is dead")
		}
		return nil
	}
	a := start(t, cfg)
	next(t, busy)
	b := start(t, d.config("g", log, "b1", "b2"))
	require.Eventually(t, func() bool { return log.workers()["b1"] > 0 }, time.Minute, 10*time.Millisecond)
	close(a.crash)
	next(t, a.done)
	close(crashed)
	log.await(t, 3000)
	d.committed("g", "t", 0, 3000)
	require.NoError(t, b.stop())
	t.Logf("%d records were handled again", log.noGap(t, offsets("t", 0, 0, ks)))
}

func TestAKeyThatHangsHoldsBackNothingElse(t *testing.T) {
	t.Parallel()
	d := newDev(t, "t:1")
	ks := keys(600, 60)
	log := newRuns()
	gate, hung := make(chan struct{}), make(chan struct{})
	var once sync.Once
	handler := func(_ context.Context, r *kgo.Record) error {
		if string(r.Key) == "hang" {
			once.Do(func() { close(hung) })
			<-gate
		}
		return nil
	}
	config := func(worker string) Config {
		cfg := d.config("g", log, worker)
		cfg.Handler = handler
		return cfg
	}
	a, b := start(t, config("a")), start(t, config("b"))
	require.Eventually(t, func() bool { return len(a.Status().Ranges) == 1 && len(b.Status().Ranges) == 1 }, time.Minute, 10*time.Millisecond)
	d.produce("t", 0, "hang")
	<-hung
	all := append([]string{"hang"}, ks...)
	d.produce("t", 0, ks...)
	log.await(t, 600) // Everything but the hanging key, although its worker does nothing else.
	d.produce("t", 0, "hang", "hang")
	all = append(all, "hang", "hang")
	close(gate)
	log.await(t, 603)
	// Before they stop: one that handles none of the last records may have yet to read them, and then commits less.
	d.committed("g", "t", 0, 603)
	require.NoError(t, a.stop())
	require.NoError(t, b.stop())
	require.Zero(t, log.noGap(t, offsets("t", 0, 0, all)))
	log.orderly(t)
}

func TestAPlainMemberBeside(t *testing.T) {
	d := newDev(t, "t:2")
	log := newRuns()
	a := start(t, d.config("g", log, "a1", "a2"))
	for p := range int32(2) {
		d.produce("t", p, keys(300, 30)...)
	}
	log.await(t, 600)

	var mu sync.Mutex
	seen := map[string]bool{}
	plain, err := kgo.NewClient(kgo.SeedBrokers(d.bootstrap), kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit(),
		kgo.HeartbeatInterval(100*time.Millisecond), kgo.SessionTimeout(10*time.Second))
	require.NoError(t, err)
	defer plain.Close()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	polling := make(chan struct{})
	owned := make(chan struct{}, 1000)
	go func() {
		defer close(polling)
		for ctx.Err() == nil {
			fs := plain.PollFetches(ctx)
			fs.EachRecord(func(r *kgo.Record) {
				mu.Lock()
				seen[fmt.Sprint(r.Partition, "@", r.Offset)] = true
				mu.Unlock()
			})
			if fs.NumRecords() > 0 {
				if err := plain.CommitUncommittedOffsets(ctx); err != nil && ctx.Err() == nil {
					t.Errorf("the plain member's commit: %v", err)
				}
				owned <- struct{}{}
			}
		}
	}()
	// It gets one of the two partitions: then what comes there is its own.
	deadline := time.After(time.Minute)
	from := int64(300)
	for got := false; !got; {
		for p := range int32(2) {
			d.produce("t", p, "x")
		}
		from++
		select {
		case <-owned:
			got = true
		case <-time.After(50 * time.Millisecond):
		case <-deadline:
			require.FailNow(t, "the plain member gets nothing")
		}
	}
	for p := range int32(2) {
		d.produce("t", p, keys(300, 30)...)
	}
	want := int(2 * (from + 300))
	total := func() int {
		mu.Lock()
		defer mu.Unlock()
		log.mu.Lock()
		defer log.mu.Unlock()
		return log.done() + len(seen)
	}
	require.Eventually(t, func() bool { return total() >= want }, time.Minute, 20*time.Millisecond)
	require.Equal(t, want, total(), "nothing is repeated when a partition changes hands")
	mu.Lock()
	require.GreaterOrEqual(t, len(seen), 300)
	mu.Unlock()

	// It leaves, and the range member has both again.
	cancel()
	<-polling
	plain.LeaveGroup()
	for p := range int32(2) {
		d.produce("t", p, keys(100, 30)...)
	}
	require.Eventually(t, func() bool { return total() >= want+200 }, time.Minute, 20*time.Millisecond)
	require.NoError(t, a.stop())
	for p := range int32(2) {
		d.committed("g", "t", p, from+400)
	}
	log.once(t)
}

func TestAStaticMemberRestartsInPlace(t *testing.T) {
	// On a busy machine a record may take so long that its slot is given a range of its own.
	d := newDev(t, "t:1", "--group.keyrange.hot.slot.permille", "0")
	log := newRuns()
	config := func(instance, worker string) Config {
		cfg := d.config("g", log, worker)
		cfg.InstanceID, cfg.SessionTimeout = instance, 10*time.Second
		return cfg
	}
	a, b := start(t, config("i1", "a")), start(t, config("i2", "b"))
	require.Eventually(t, func() bool { return len(a.Status().Ranges) == 1 && len(b.Status().Ranges) == 1 }, time.Minute, 10*time.Millisecond)
	before, others := a.Status().Ranges[0], b.Status().Ranges[0]
	d.produce("t", 0, keys(200, 40)...)
	log.await(t, 200)
	require.NoError(t, a.stop())
	d.produce("t", 0, keys(200, 40)...)
	a = start(t, config("i1", "a"))
	log.await(t, 400)
	after := a.Status().Ranges[0]
	require.Equal(t, [2]uint32{before.Lo, before.Hi}, [2]uint32{after.Lo, after.Hi})
	require.Greater(t, after.Lease, before.Lease)
	require.Equal(t, others.Lease, b.Status().Ranges[0].Lease, "the other member's range has moved")
	log.once(t)
	log.orderly(t)

	// Somebody else with the same instance id: the older one ends.
	ended := make(chan error, 1)
	go func() { ended <- a.stop() }()
	require.NoError(t, <-ended)
	c, err := New(config("i2", "c"))
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	go func() { ended <- c.Run(ctx) }()
	select {
	case <-b.done:
	case <-time.After(time.Minute):
		require.FailNow(t, "the older member of two with one instance id goes on")
	}
	require.ErrorIs(t, b.stop(), ErrFenced)
	cancel()
	require.NoError(t, <-ended)
}

// cable is a network that can be cut.
type cable struct {
	mu      sync.Mutex
	cut     bool
	severed bool // cut for good
	conns   []net.Conn
}

func (c *cable) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.cut || c.severed {
		return nil, errors.New("the cable is cut")
	}
	conn, err := new(net.Dialer).DialContext(ctx, network, addr)
	if err == nil {
		c.conns = append(c.conns, conn)
	}
	return conn, err
}

func (c *cable) set(cut bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cut = cut
	if cut {
		for _, conn := range c.conns {
			_ = conn.Close()
		}
		c.conns = nil
	}
}

func (c *cable) sever() {
	c.mu.Lock()
	c.severed = true
	c.mu.Unlock()
	c.set(true)
}

func TestAProcessThatIsCutOffFencesItself(t *testing.T) {
	t.Parallel()
	d := newDev(t, "t:1")
	log := newRuns()
	var net cable
	var begun atomic.Bool
	ended := make(chan error, 1)
	var lost sync.Map
	cfg := d.config("g", log, "a")
	cfg.SessionTimeout, cfg.Options = time.Second, []kgo.Opt{kgo.Dialer(net.dial)}
	cfg.OnLost = func(ranges []Range) { lost.Store("ranges", len(ranges)) }
	cfg.Handler = func(ctx context.Context, r *kgo.Record) error {
		if string(r.Key) != "long" || begun.Swap(true) {
			return nil
		}
		net.set(true)
		<-ctx.Done()
		ended <- ctx.Err()
		return ctx.Err()
	}
	a := start(t, cfg)
	d.produce("t", 0, "x", "long")
	select {
	case err := <-ended:
		require.ErrorIs(t, err, context.Canceled)
	case <-time.After(time.Minute):
		require.FailNow(t, "a handler goes on although the process was cut off for longer than its session")
	}
	require.ErrorIs(t, a.Healthy(), ErrNotJoined)
	require.Empty(t, a.Status().Ranges)
	require.Eventually(t, func() bool { _, ok := lost.Load("ranges"); return ok }, time.Minute, time.Millisecond)

	b := start(t, d.config("g", log, "b"))
	log.await(t, 2)
	require.Equal(t, "b", log.all[len(log.all)-1].Worker)
	net.set(false)
	require.Eventually(t, func() bool { return a.Healthy() == nil && len(a.Status().Ranges) == 1 }, time.Minute, 10*time.Millisecond)
	d.committed("g", "t", 0, 2)
	require.NoError(t, a.stop())
	require.NoError(t, b.stop())
}
