package worker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/keyrange"
)

func (s *script) config(log *runs, workers ...string) Config {
	cfg := Config{
		Brokers: s.cluster.ListenAddrs(), Group: "g", Topics: []string{"t"}, Trace: log.trace,
		Handler: func(context.Context, *kgo.Record) error { return nil },
		Backoff: func(int) time.Duration { return time.Millisecond },
	}
	for _, w := range workers {
		cfg.Workers = append(cfg.Workers, Worker{ID: w})
	}
	return cfg
}

// low waits until the low watermark of what the script took is at the offset.
func (s *script) low(offset int64) {
	s.t.Helper()
	s.await(fmt.Sprint("the low watermark is at ", offset), func() bool {
		f, _ := s.frontier("t", 0)
		return f.LowWatermark().Offset == offset
	})
}

// next returns what comes next from the channel.
func next[T any](t *testing.T, c <-chan T) T {
	t.Helper()
	select {
	case v := <-c:
		return v
	case <-time.After(time.Minute):
		require.FailNow(t, "nothing comes")
		panic("not reached")
	}
}

// has waits until the process holds as many ranges.
func (c *started) has(t *testing.T, ranges int) {
	t.Helper()
	require.Eventually(t, func() bool { return len(c.Status().Ranges) == ranges }, time.Minute, time.Millisecond, "ranges")
}

func TestANewLeaseOfWhatIsHeldInterruptsNothing(t *testing.T) {
	s := newScript(t, 1, "t")
	slow, fast := in(upper, 0), in(upper, 1)
	g := newGates(slow)
	s.give(part("t", 0, 10, []string{"a"}, assigned(keyrange.Whole(), 0, 10, 0)))
	log := newRuns()
	cfg := s.config(log, "a")
	cfg.Handler, cfg.Concurrency = g.handle, 4
	lost := make(chan []Range, 10)
	cfg.OnLost = func(r []Range) { lost <- r }
	c := start(t, cfg)
	s.produce("t", 0, slow, fast, slow, fast)
	require.Equal(t, slow, next(t, g.begun))
	log.await(t, 2)
	// The upper half is cut off and gets a lease of its own, at what is committed: nothing.
	s.give(part("t", 0, 20, []string{"a"}, assigned(lower, 0, 10, 0), assigned(upper, 0, 20, 0)))
	c.has(t, 2)
	g.open(slow)
	log.await(t, 4)
	s.low(4)
	require.Empty(t, lost)
	require.Empty(t, g.ended)
	log.once(t)
	log.orderly(t)
	s.mu.Lock()
	defer s.mu.Unlock()
	last := s.commits[len(s.commits)-1].frame.Ranges
	require.Equal(t, keyrange.Lease(20), last[len(last)-1].Lease)
}

func TestANewLeaseBeyondWhatWasCommittedBeginsAnew(t *testing.T) {
	s := newScript(t, 1, "t")
	key := in(upper, 0)
	g := newGates(key)
	s.give(part("t", 0, 10, []string{"a"}, assigned(keyrange.Whole(), 0, 10, 0)))
	log := newRuns()
	cfg := s.config(log, "a")
	cfg.Handler = g.handle
	lost := make(chan []Range, 10)
	cfg.OnLost = func(r []Range) { lost <- r }
	start(t, cfg)
	s.produce("t", 0, key, key, key)
	next(t, g.begun)
	// Somebody else had it meanwhile, and got to offset 2.
	s.give(part("t", 0, 20, []string{"a"}, assigned(keyrange.Whole(), 0, 20, 2)))
	require.ErrorIs(t, next(t, g.ended), context.Canceled)
	require.NotEmpty(t, next(t, lost))
	require.Equal(t, key, next(t, g.begun))
	g.open(key)
	s.low(3)
	log.mu.Lock()
	defer log.mu.Unlock()
	var began []int64
	for _, x := range log.all {
		if x.End.IsZero() {
			began = append(began, x.Offset)
		}
	}
	require.Equal(t, []int64{0, 2}, began)
}

func TestARefusedRangeWaitsForTheNextAssignment(t *testing.T) {
	s := newScript(t, 1, "t")
	s.refuse = func(r keyrange.CommitRange) int16 {
		if r.Lease == 11 {
			return kerr.RebalanceInProgress.Code
		}
		return 0
	}
	s.give(part("t", 0, 11, []string{"a", "b"}, assigned(lower, 0, 10, 0), assigned(upper, 1, 11, 0)))
	log := newRuns()
	c := start(t, s.config(log, "a", "b"))
	c.has(t, 2)
	s.mu.Lock()
	s.assign.Topics[0].Partitions[0].Ranges[1].Lease, s.assign.Epoch = 12, 12
	s.mu.Unlock()
	s.produce("t", 0, keys(100, 20)...)
	log.await(t, 100)
	s.low(100)
	s.mu.Lock()
	defer s.mu.Unlock()
	require.Len(t, s.joins, 2)
	log.once(t)
}

func TestALostRangeEndsItsHandlersAndNoOthers(t *testing.T) {
	s := newScript(t, 1, "t")
	low, high := in(lower, 0), in(upper, 0)
	g := newGates(low, high)
	lostKey := in(upper, 1)
	s.refuse = func(r keyrange.CommitRange) int16 {
		if r.Lease == 11 {
			return kerr.IllegalGeneration.Code
		}
		return 0
	}
	s.give(part("t", 0, 11, []string{"a", "b"}, assigned(lower, 0, 10, 0), assigned(upper, 1, 11, 0)))
	log := newRuns()
	cfg := s.config(log, "a", "b")
	cfg.Handler, cfg.Concurrency = g.handle, 2
	lost := make(chan []Range, 10)
	cfg.OnLost = func(r []Range) { lost <- r }
	c := start(t, cfg)
	c.has(t, 2)
	s.mu.Lock()
	s.assign.Topics[0].Partitions[0].Ranges = s.assign.Topics[0].Partitions[0].Ranges[:1]
	s.mu.Unlock()
	s.produce("t", 0, low, high, lostKey)
	<-g.begun
	next(t, g.begun)
	require.ErrorIs(t, next(t, g.ended), context.Canceled)
	var size uint64
	for _, r := range next(t, lost) { // one, or the slot of its handler and what is beside it
		require.Equal(t, "b", r.Worker)
		require.EqualValues(t, 11, r.Lease)
		size += uint64(r.Hi) - uint64(r.Lo) + 1
	}
	require.Equal(t, upper.Size(), size)
	require.Empty(t, g.ended)
	g.open(low)
	s.await("the lower half goes on", func() bool {
		f, _ := s.frontier("t", 0)
		return f.At(0).Offset == 3
	})
}

func TestAMemberThatIsNotKnownBeginsAnew(t *testing.T) {
	s := newScript(t, 1, "t")
	key := in(upper, 0)
	g := newGates(key)
	s.give(part("t", 0, 10, []string{"a"}, assigned(keyrange.Whole(), 0, 10, 0)))
	log := newRuns()
	cfg := s.config(log, "a")
	cfg.Handler = g.handle
	start(t, cfg)
	s.produce("t", 0, key)
	next(t, g.begun)
	s.mu.Lock()
	s.unknown = true
	s.assign.Epoch, s.assign.Topics[0].Partitions[0].Ranges[0].Lease = 30, 30
	s.mu.Unlock()
	require.ErrorIs(t, next(t, g.ended), context.Canceled)
	s.mu.Lock()
	s.unknown = false
	s.mu.Unlock()
	require.Equal(t, key, next(t, g.begun))
	g.open(key)
	s.low(1)
	s.mu.Lock()
	defer s.mu.Unlock()
	last := s.joins[len(s.joins)-1]
	require.Zero(t, last.Applied)
	require.Empty(t, last.Held)
}

func TestUntilIsReachedBeforeARangeGoes(t *testing.T) {
	s := newScript(t, 1, "t")
	s.produce("t", 0, keys(1000, 50)...)
	r := assigned(keyrange.Whole(), 0, 10, 0)
	r.Draining, r.Until = true, 600
	s.give(part("t", 0, 10, []string{"a"}, r))
	log := newRuns()
	start(t, s.config(log, "a"))
	for _, r := range s.gaveBack("t", 0, keyrange.Whole()) {
		require.EqualValues(t, 600, r.Position.Offset)
	}
	log.mu.Lock()
	defer log.mu.Unlock()
	require.Equal(t, 600, log.done())
}

func TestTheApplicationHoldsBackADrain(t *testing.T) {
	s := newScript(t, 1, "t")
	s.produce("t", 0, keys(10, 5)...)
	s.give(part("t", 0, 10, []string{"a"}, assigned(keyrange.Whole(), 0, 10, 0)))
	log := newRuns()
	cfg := s.config(log, "a")
	asked, done := make(chan []Range), make(chan struct{})
	cfg.OnDraining = func(_ context.Context, r []Range) { asked <- r; <-done }
	c := start(t, cfg)
	s.low(10)
	drain := assigned(keyrange.Whole(), 0, 10, 0)
	drain.Draining = true
	s.give(part("t", 0, 11, []string{"a"}, drain))
	require.Len(t, next(t, asked), 1)
	require.NoError(t, c.Flush(t.Context())) // releases every range that may be released
	s.mu.Lock()
	_, early := s.frontier("t", 0)
	s.mu.Unlock()
	require.Empty(t, early, "released before OnDraining has returned")
	close(done)
	s.await("the range is given back", func() bool {
		_, released := s.frontier("t", 0)
		return len(released) > 0
	})
}

func TestAHangingSlotStaysAndItsNeighboursGo(t *testing.T) {
	s := newScript(t, 1, "t")
	hang := in(keyrange.Whole(), 0)
	g := newGates(hang)
	s.give(part("t", 0, 10, []string{"a"}, assigned(keyrange.Whole(), 0, 10, 0)))
	log := newRuns()
	cfg := s.config(log, "a")
	cfg.Handler, cfg.Concurrency = g.handle, 2
	start(t, cfg)
	s.produce("t", 0, append([]string{hang}, keys(100, 20)...)...)
	next(t, g.begun)
	log.await(t, 100)
	drain := assigned(keyrange.Whole(), 0, 10, 0)
	drain.Draining = true
	s.give(part("t", 0, 11, []string{"a"}, drain))
	s.await("the neighbours are given back", func() bool {
		_, released := s.frontier("t", 0)
		return len(released) >= 2
	})
	slot := keyrange.Slot([]byte(hang), 0)
	s.mu.Lock()
	_, released := s.frontier("t", 0)
	s.mu.Unlock()
	require.Len(t, released, 2)
	require.Equal(t, keyrange.Range{Hi: slot - 1}, released[0].Range)
	require.Equal(t, keyrange.Range{Lo: slot + 1, Hi: 1<<32 - 1}, released[1].Range)
	for _, r := range released {
		require.EqualValues(t, 101, r.Position.Offset)
	}
	g.open(hang)
	s.await("the slot is given back", func() bool {
		_, released := s.frontier("t", 0)
		return len(released) == 3
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	_, released = s.frontier("t", 0)
	require.Equal(t, keyrange.Range{Lo: slot, Hi: slot}, released[2].Range)
}

func TestAHotSlotIsReported(t *testing.T) {
	s := newScript(t, 1, "t")
	hang := in(keyrange.Whole(), 0)
	g := newGates(hang)
	s.give(part("t", 0, 10, []string{"a"}, assigned(keyrange.Whole(), 0, 10, 0)))
	cfg := s.config(newRuns(), "a")
	cfg.Handler = g.handle
	start(t, cfg)
	s.produce("t", 0, hang)
	slot := keyrange.Slot([]byte(hang), 0)
	s.await("the hanging slot is reported", func() bool {
		return slices.ContainsFunc(s.commits, func(c seenCommit) bool {
			return slices.ContainsFunc(c.frame.Loads, func(l keyrange.SlotLoad) bool { return l.Slot == slot && l.PerMille > 900 })
		})
	})
	g.open(hang)
	s.low(1)
}

func TestAStuckRecordHasAStepOfItsOwn(t *testing.T) {
	s := newScript(t, 1, "t")
	hang := in(keyrange.Whole(), 0)
	g := newGates(hang)
	s.give(part("t", 0, 10, []string{"a"}, assigned(keyrange.Whole(), 0, 10, 0)))
	log := newRuns()
	cfg := s.config(log, "a")
	cfg.Handler, cfg.Concurrency = g.handle, 2
	start(t, cfg)
	s.produce("t", 0, append([]string{hang}, keys(100, 20)...)...)
	s.await("all but the slot is committed", func() bool {
		f, _ := s.frontier("t", 0)
		slot := keyrange.Slot([]byte(hang), 0)
		return f.At(slot-1).Offset == 101 && f.At(slot).Offset == 0 && f.At(slot+1).Offset == 101
	})
	g.open(hang)
	s.low(101)
}

func TestAGroupThatRefuses(t *testing.T) {
	s := newScript(t, 1, "t")
	s.refuseJoin = kerr.InconsistentGroupProtocol
	c, err := New(s.config(newRuns(), "a"))
	require.NoError(t, err)
	err = c.Run(t.Context())
	var refused *RefusedError
	require.ErrorAs(t, err, &refused)
	require.ErrorIs(t, err, kerr.InconsistentGroupProtocol)
}

func TestARecordThatKeepsFailingHoldsNoRangeBack(t *testing.T) {
	s := newScript(t, 1, "t")
	bad := in(keyrange.Whole(), 0)
	s.give(part("t", 0, 10, []string{"a"}, assigned(keyrange.Whole(), 0, 10, 0)))
	log := newRuns()
	cfg := s.config(log, "a")
	failed := make(chan struct{}, 1000)
	cfg.Handler = func(_ context.Context, r *kgo.Record) error {
		if string(r.Key) != bad {
			return nil
		}
		select {
		case failed <- struct{}{}:
		default:
		}
		return errors.New("not today")
	}
	start(t, cfg)
	s.produce("t", 0, append(keys(50, 20), bad, bad)...)
	log.await(t, 50)
	next(t, failed)
	drain := assigned(keyrange.Whole(), 0, 10, 0)
	drain.Draining = true
	s.give(part("t", 0, 11, []string{"a"}, drain))
	s.await("everything is given back", func() bool {
		_, released := s.frontier("t", 0)
		slots := uint64(0)
		for _, r := range released {
			slots += r.Range.Size()
		}
		return slots == keyrange.Whole().Size()
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	f, _ := s.frontier("t", 0)
	require.EqualValues(t, 50, f.At(keyrange.Slot([]byte(bad), 0)).Offset)
}
