package worker

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/worker/internal/engine"
)

func TestTheNewestOfTwoWithOneWorkerIDHasIt(t *testing.T) {
	d := newDev(t, "t:1")
	log := newRuns()
	a := start(t, d.config("g", log, "same"))
	require.Eventually(t, func() bool { return len(a.Status().Ranges) == 1 }, time.Minute, 10*time.Millisecond)
	b := start(t, d.config("g", log, "same"))
	select {
	case <-a.done:
	case <-time.After(time.Minute):
		require.FailNow(t, "the older of two with one worker-id goes on")
	}
	require.ErrorIs(t, a.stop(), ErrFenced)
	d.produce("t", 0, keys(100, 10)...)
	log.await(t, 100)
	require.NoError(t, b.Healthy())
	log.once(t)
}

// TestAFenceIsFinal: it counts from when the last heartbeat that was answered was sent, and an answer that comes after it brings
// nothing back.
func TestAFenceIsFinal(t *testing.T) {
	c, err := New(Config{
		Brokers: []string{"127.0.0.1:1"}, Group: "g", Topics: []string{"t"}, Workers: []Worker{{ID: "a"}}, SessionTimeout: time.Minute,
		Handler: func(context.Context, *kgo.Record) error { return nil },
	})
	require.NoError(t, err)
	e := engine.New(engine.Config{Workers: []engine.WorkerConfig{{ID: "a", Concurrency: 1}}, Log: slog.Default()})
	defer e.Close(t.Context())
	h := newHeartbeater(c, nil, e, slog.Default())
	defer h.stop()
	h.synced(time.Now().Add(-53 * time.Second)) // answered now, sent when nearly all of the session was left
	require.True(t, h.joined())
	h.ack(time.Now().Add(-55 * time.Second))
	require.WithinDuration(t, time.Now().Add(-53*time.Second), h.lastAck, 5*time.Second, "an older one takes nothing back")
	require.Eventually(t, func() bool { return !h.joined() }, time.Minute, time.Millisecond)
	h.ack(time.Now())
	require.False(t, h.joined())
	require.ErrorIs(t, <-h.events, errRejoin)
}
