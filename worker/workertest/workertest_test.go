package workertest_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/worker"
	"github.com/coordinatord/coordinatord/worker/workertest"
)

// ledger is an application: it adds up what comes for each account.
type ledger struct {
	mu    sync.Mutex
	seen  map[string][]string
	block map[string]chan struct{}
	stuck chan string // keys whose records have begun and are blocked
}

func newLedger() *ledger {
	return &ledger{seen: map[string][]string{}, block: map[string]chan struct{}{}, stuck: make(chan string, 10)}
}

func (l *ledger) handle(ctx context.Context, r *kgo.Record) error {
	l.mu.Lock()
	gate := l.block[string(r.Key)]
	l.mu.Unlock()
	if gate != nil {
		select {
		case l.stuck <- string(r.Key):
		default:
		}
		select {
		case <-gate:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	switch string(r.Value) {
	case "bad":
		return worker.Permanent(errors.New("it is bad"))
	case "panic":
		if i, _ := worker.InfoFrom(ctx); i.Attempt == 1 {
			panic("once")
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.seen[string(r.Key)] = append(l.seen[string(r.Key)], string(r.Value))
	return nil
}

func (l *ledger) of(key string) []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return append([]string(nil), l.seen[key]...)
}

func TestAnApplicationAgainstTheKit(t *testing.T) {
	l := newLedger()
	k := workertest.New(t, worker.Config{
		Handler: l.handle, Workers: worker.Workers("w", 3), Concurrency: 4, DeadLetterTopic: "dead",
		Backoff: func(int) time.Duration { return time.Millisecond },
	})
	for i := range 1000 {
		k.Send("accounts", 0, fmt.Appendf(nil, "a%d", i%20), fmt.Appendf(nil, "%d", i))
	}
	k.Send("accounts", 0, []byte("a0"), []byte("bad"))
	k.Send("accounts", 0, []byte("a0"), []byte("panic"))
	k.Send("accounts", 0, []byte("a0"), []byte("last"))
	k.Wait(10 * time.Second)
	require.EqualValues(t, 1003, k.Committed("accounts", 0))
	for i := range 20 {
		var want []string
		for j := i; j < 1000; j += 20 {
			want = append(want, fmt.Sprint(j))
		}
		if i == 0 {
			want = append(want, "panic", "last")
		}
		require.Equal(t, want, l.of(fmt.Sprintf("a%d", i)))
	}
	letters := k.DeadLetters()
	require.Len(t, letters, 1)
	require.EqualValues(t, 1000, letters[0].Record.Offset)
	require.EqualError(t, letters[0].Err, "it is bad")
}

func TestAHangingKeyHoldsBackNothingElse(t *testing.T) {
	l := newLedger()
	gate := make(chan struct{})
	l.block["slow"] = gate
	k := workertest.New(t, worker.Config{
		Handler: l.handle, Workers: worker.Workers("w", 1), Concurrency: 2, MaxRecords: 20, MaxRecordsPerKey: 4,
	})
	for i := range 500 {
		key := "slow"
		if i%2 == 1 {
			key = fmt.Sprint("fast", i%10)
		}
		k.Send("t", 0, []byte(key), fmt.Appendf(nil, "%d", i))
	}
	require.Eventually(t, func() bool { return k.CommittedKey("t", 0, []byte("fast1")) == 500 }, 10*time.Second, time.Millisecond)
	require.Empty(t, l.of("slow"))
	require.Zero(t, k.Committed("t", 0))
	close(gate)
	k.Wait(10 * time.Second)
	var want []string
	for i := 0; i < 500; i += 2 {
		want = append(want, fmt.Sprint(i))
	}
	require.Equal(t, want, l.of("slow"))
}

func TestDrainingFinishesAndLosingDoesNot(t *testing.T) {
	l := newLedger()
	gate := make(chan struct{})
	l.block["a"] = gate
	events := make(chan string, 10)
	k := workertest.New(t, worker.Config{
		Handler: l.handle, Workers: worker.Workers("w", 1),
		OnDraining: func(context.Context, []worker.Range) { events <- "draining"; close(gate) },
		OnLost:     func([]worker.Range) { events <- "lost" },
	})
	k.Send("t", 0, []byte("a"), []byte("1"))
	k.Send("t", 0, []byte("b"), []byte("2"))
	require.Equal(t, "a", <-l.stuck)
	k.Drain(10 * time.Second)
	require.Equal(t, []string{"1"}, l.of("a"))
	require.Empty(t, l.of("b"))
	require.EqualValues(t, 1, k.Committed("t", 0))

	l.mu.Lock()
	l.block["b"] = make(chan struct{})
	l.mu.Unlock()
	k.Regain()
	require.Equal(t, "b", <-l.stuck)
	k.Lose()
	l.mu.Lock()
	delete(l.block, "b")
	l.mu.Unlock()
	k.Regain()
	k.Wait(10 * time.Second)
	require.Equal(t, []string{"2"}, l.of("b"))
	require.Equal(t, []string{"draining", "lost"}, []string{<-events, <-events})
	require.Empty(t, events)
}

func TestAsynchronousCompletion(t *testing.T) {
	acks := make(chan func(error), 100)
	k := workertest.New(t, worker.Config{
		Workers: worker.Workers("w", 1), Concurrency: 10, Backoff: func(int) time.Duration { return 0 },
		Handler: func(ctx context.Context, _ *kgo.Record) error {
			acks <- worker.Defer(ctx)
			return nil
		},
	})
	k.Send("t", 0, []byte("a"), nil)
	k.Send("t", 0, []byte("b"), nil)
	k.Send("t", 0, []byte("a"), nil)
	first, second := <-acks, <-acks
	require.Empty(t, acks, "the second record of a key began before the first was done")
	require.Zero(t, k.Committed("t", 0))
	first(errors.New("again"))
	first(nil) // Only the first call counts.
	again := <-acks
	require.Zero(t, k.Committed("t", 0))
	again(nil)
	second(nil)
	(<-acks)(nil)
	k.Wait(10 * time.Second)
}
