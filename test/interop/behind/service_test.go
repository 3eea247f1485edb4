package behind

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

const (
	keys = 300
	// slowHandler keeps the backlog until the test has seen all consumers at work.
	slowHandler = 100 * time.Millisecond
	pollTime    = time.Second
)

// A service is the group billing. Each record's value is its number, and the keys take turns, so a key's next record has a number that
// is higher by keys.
type service struct {
	*testbed.Bed
	background *testbed.Background
	consumers  []*consumer // oldest first
	written    int

	slow, mended atomic.Bool
	crashes      atomic.Int64

	mu      sync.Mutex
	bad     int   // the number of the record that crashes a consumer
	handled []int // in the order of the handler's calls
}

type consumer struct {
	stop   func()
	worked atomic.Bool
}

// write produces so many rounds of all keys, with timestamps of an age.
func (s *service) write(rounds int, age time.Duration) []*kgo.Record {
	records := make([]*kgo.Record, rounds*keys)
	for i := range records {
		records[i] = kgo.KeyStringRecord(fmt.Sprint("customer-", s.written%keys), strconv.Itoa(s.written))
		records[i].Timestamp = time.Now().Add(-age)
		s.written++
	}
	require.NoError(s.T, s.Direct.ProduceSync(s.T.Context(), records...).FirstErr())
	return records
}

func numberOf(r *kgo.Record) int {
	n, _ := strconv.Atoi(string(r.Value)) // write has made it
	return n
}

// start adds a consumer, which restarts after a crash.
func (s *service) start(bootstrap string) {
	c := new(consumer)
	c.stop = s.background.Go(func(ctx context.Context) {
		for ctx.Err() == nil {
			s.consume(ctx, c, bootstrap)
			lab.Pause(ctx, time.Second)
		}
	})
	s.consumers = append(s.consumers, c)
}

// consume commits after each poll, and at a revocation. At the bad record it returns without a commit.
func (s *service) consume(ctx context.Context, c *consumer, bootstrap string) {
	var crashed atomic.Bool
	commit := func(_ context.Context, client *kgo.Client, _ map[string][]int32) {
		if !crashed.Load() {
			_ = client.CommitUncommittedOffsets(context.WithoutCancel(ctx)) // a failure shows as repeats
		}
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(bootstrap), kgo.ConsumerGroup("billing"), kgo.ConsumeTopics(s.Topic), kgo.OnPartitionsRevoked(commit),
		kgo.OnPartitionsLost(func(context.Context, *kgo.Client, map[string][]int32) {}),
		kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(), kgo.HeartbeatInterval(time.Second), kgo.FetchMaxWait(500*time.Millisecond))
	if err != nil {
		s.T.Error(err)
		return
	}
	defer client.CloseAllowingRebalance()
	for ctx.Err() == nil {
		most, pause := 200, time.Duration(0)
		if s.slow.Load() {
			most, pause = 5, slowHandler
		}
		poll, cancel := context.WithTimeout(ctx, pollTime)
		records := client.PollRecords(poll, most).Records()
		cancel()
		for _, r := range records {
			time.Sleep(pause)
			if !s.handle(numberOf(r)) {
				crashed.Store(true)
				s.crashes.Add(1)
				return
			}
			c.worked.Store(true)
		}
		if len(records) > 0 {
			commit(ctx, client, nil)
		}
		client.AllowRebalance()
	}
}

func (s *service) handle(number int) (ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if number == s.bad && !s.mended.Load() {
		return false
	}
	s.handled = append(s.handled, number)
	return true
}

// scale starts or stops consumers. It stops the oldest.
func (s *service) scale(n int, bootstrap string) {
	for len(s.consumers) < n {
		s.start(bootstrap)
	}
	for ; len(s.consumers) > n; s.consumers = s.consumers[1:] {
		s.consumers[0].stop()
	}
}

// deploy replaces the consumers one by one.
func (s *service) deploy(bootstrap string) {
	n := len(s.consumers)
	for range n {
		s.scale(n+1, bootstrap)
		lab.Pause(s.T.Context(), 2*time.Second)
		s.scale(n, bootstrap)
	}
}

// awaitWork waits until each consumer has handled a further record.
func (s *service) awaitWork() {
	s.T.Helper()
	for _, c := range s.consumers {
		c.worked.Store(false)
	}
	s.Await("each consumer works", func(a *assert.CollectT) {
		require.False(a, slices.ContainsFunc(s.consumers, func(c *consumer) bool { return !c.worked.Load() }))
	})
}

func (s *service) awaitCrashes(n int64) {
	s.T.Helper()
	n += s.crashes.Load()
	s.Await("the bad record crashes its consumer", func(a *assert.CollectT) { require.GreaterOrEqual(a, s.crashes.Load(), n) })
}

// evidence returns the numbers that have been handled since the last forget.
func (s *service) evidence() []int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.handled)
}

func (s *service) forget() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.handled = nil
}

// awaitHandled waits until the records from a number on are handled, but for the absent ones. It requires that no other was, and that
// each key's records were first handled in order. It returns the number of repeats.
func (s *service) awaitHandled(from int, absent func(number int) bool) (repeats int) {
	s.T.Helper()
	var want []int
	for n := from; n < s.written; n++ {
		if !absent(n) {
			want = append(want, n)
		}
	}
	s.Await("the records are handled", func(a *assert.CollectT) {
		require.GreaterOrEqual(a, len(slices.Compact(slices.Sorted(slices.Values(s.evidence())))), len(want))
	})
	handled := s.evidence()
	seen, latest := make(map[int]bool), make(map[int]int)
	for _, n := range handled {
		if !seen[n] {
			require.GreaterOrEqual(s.T, n, latest[n%keys], "the order of a key")
			seen[n], latest[n%keys] = true, n
		}
	}
	require.Equal(s.T, want, slices.Compact(slices.Sorted(slices.Values(handled))))
	return len(handled) - len(want)
}
