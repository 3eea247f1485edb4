package workertest_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/worker"
	"github.com/coordinatord/coordinatord/worker/workertest"
)

func exactly(h worker.Handler) worker.Config {
	return worker.Config{
		ExactlyOnce: true, Handler: h, Backoff: func(int) time.Duration { return time.Millisecond }, Logger: slog.New(slog.DiscardHandler),
	}
}

func forward(ctx context.Context, r *kgo.Record) error {
	return worker.Produce(ctx, &kgo.Record{Topic: "out", Key: r.Key, Value: r.Value})
}

func values(records []*kgo.Record) []string {
	var out []string
	for _, r := range records {
		out = append(out, string(r.Value))
	}
	return out
}

func TestOnlyTheAttemptThatSucceedsProduces(t *testing.T) {
	k := workertest.New(t, exactly(func(ctx context.Context, _ *kgo.Record) error {
		info, _ := worker.InfoFrom(ctx)
		value := fmt.Append(nil, info.Attempt)
		err := worker.Produce(ctx, &kgo.Record{Topic: "out", Value: value})
		clear(value) // Produce has made a copy.
		switch info.Attempt {
		case 1:
			return errors.New("failed")
		case 2:
			panic("failed")
		case 3:
			worker.Defer(ctx)(errors.New("failed"))
		case 4: // Refusals that the handler ignores.
			_ = worker.Produce(ctx, nil)
		case 5:
			_ = worker.Produce(ctx, &kgo.Record{})
		case 6:
			_ = worker.Produce(ctx, &kgo.Record{Topic: "out", Value: make([]byte, 2<<20)})
		}
		return err
	}))
	k.Send("in", 0, []byte("k"), nil)
	k.Wait(time.Minute)
	require.Equal(t, []string{"7"}, values(k.Produced("out")))
}

func TestADeadLetterReplacesTheOutput(t *testing.T) {
	for topic, want := range map[string][]string{"dead": {"v"}, "": nil} {
		cfg := exactly(func(ctx context.Context, r *kgo.Record) error {
			return worker.Permanent(errors.Join(forward(ctx, r), errors.New("bad")))
		})
		cfg.DeadLetterTopic = topic
		k := workertest.New(t, cfg)
		k.Send("in", 0, []byte("k"), []byte("v"))
		k.Wait(time.Minute)
		require.Empty(t, k.Produced("out"))
		require.Equal(t, want, values(k.Produced("dead")))
	}
}

func TestADeferredAttemptProducesUntilItEnds(t *testing.T) {
	calls := make(chan func(), 1)
	k := workertest.New(t, exactly(func(ctx context.Context, r *kgo.Record) error {
		done := worker.Defer(ctx)
		calls <- func() {
			done(forward(ctx, r))
			require.ErrorContains(t, forward(ctx, r), "after the attempt had ended")
		}
		return nil
	}))
	k.Send("in", 0, []byte("k"), []byte("v"))
	(<-calls)()
	k.Wait(time.Minute)
	require.Equal(t, []string{"v"}, values(k.Produced("out")))
}

func TestProduceNeedsAHandlerAndExactlyOnce(t *testing.T) {
	require.ErrorContains(t, forward(t.Context(), new(kgo.Record)), "context of a handler")
	refused := make(chan error, 1)
	cfg := exactly(func(ctx context.Context, r *kgo.Record) error {
		refused <- forward(ctx, r)
		return nil
	})
	cfg.ExactlyOnce, cfg.Backoff = false, func(int) time.Duration { return time.Hour }
	k := workertest.New(t, cfg)
	k.Send("in", 0, []byte("k"), nil)
	require.ErrorContains(t, <-refused, "needs Config.ExactlyOnce")
	k.Drain(time.Minute)
	require.Zero(t, k.Committed("in", 0))
}

func TestOutputIsLostWithItsRange(t *testing.T) {
	ran := make(chan struct{}, 10)
	k := workertest.New(t, exactly(func(ctx context.Context, r *kgo.Record) error {
		ran <- struct{}{}
		return forward(ctx, r)
	}))
	k.Send("in", 0, []byte("k"), []byte("committed"))
	k.Wait(time.Minute)
	k.Send("in", 0, []byte("k"), []byte("done"))
	k.Send("in", 0, []byte("k"), []byte("begun"))
	for range 3 {
		<-ran
	}
	k.Lose()
	require.Equal(t, []string{"committed"}, values(k.Produced("out")))
	k.Send("in", 1, []byte("k"), []byte("other")) // A new partition brings the lost one back too.
	k.Wait(time.Minute)
	require.ElementsMatch(t, []string{"committed", "done", "begun", "other"}, values(k.Produced("out")))
}

func TestAHungKeyHoldsBackOnlyItsOwnOutput(t *testing.T) {
	goOn := make(chan struct{})
	cfg := exactly(func(ctx context.Context, r *kgo.Record) error {
		err := forward(ctx, r)
		if string(r.Key) == "hung" {
			<-goOn
		}
		return err
	})
	cfg.Concurrency, cfg.MaxRecords = 2, 10
	k := workertest.New(t, cfg)
	k.Send("in", 0, []byte("hung"), []byte("first"))
	k.Send("in", 0, []byte("hung"), []byte("second"))
	for i := range 100 {
		k.Send("in", 0, fmt.Append(nil, i), nil)
	}
	require.Eventually(t, func() bool { return len(k.Produced("out")) == 100 }, time.Minute, time.Millisecond)
	close(goOn)
	k.Wait(time.Minute)
	require.Equal(t, []string{"first", "second"}, values(k.Produced("out"))[100:])
}
