package source

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/fetch/scan"
	"github.com/coordinatord/coordinatord/internal/fetch/watch"
	"github.com/coordinatord/coordinatord/internal/lane/order"
	"github.com/coordinatord/coordinatord/test/bubble"
)

// delayFetches makes broker 0 take so long for each Fetch. It answers all other requests at once.
func (r *rig) delayFetches(d time.Duration) {
	r.intercept(func(broker int32, _ *kmsg.FetchRequest) kmsg.Response {
		if broker == 0 {
			r.kafka.SleepControl(func() { await.Sleep(r.t.Context(), d) })
		}
		return nil
	})
}

func atBrokerZero(r *rig) { require.NoError(r.t, r.kafka.MoveTopicPartition(topic, 0, 0)) }

func TestASlowFetchIsAwaitedAsByAConsumer(t *testing.T) {
	for _, delay := range []time.Duration{15 * time.Second, 59 * time.Second} {
		for _, wait := range []time.Duration{0, time.Second} {
			bubble.Run(t, func(t *testing.T) {
				core, logs := observer.New(zap.WarnLevel)
				r := newRig(t, 1, 1, Config{Log: zap.New(core)})
				r.produce(1, 0)
				r.delayFetches(delay)
				requireRecords(t, r.fetch(0, 0, wait), 0, 1)
				require.ErrorContains(t, r.source.Trouble(r.log(0)), "broker 0 takes")
				require.Equal(t, 1, logs.FilterMessageSnippet("is late").FilterField(zap.Int32("broker", 0)).Len())
				r.intercept(nil)
				bubble.Advance(3 * time.Minute)
				require.NoError(t, r.source.Trouble(r.log(0)))
			})
		}
	}
}

// A consumer's 1 MiB takes 21 s on this link.
func TestALargeResponseCrossesASlowLink(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		r := newRig(t, 1, 1, Config{})
		for range 16 {
			r.produce(500_000, 0)
		}
		r.mu.Lock()
		r.perByte = 20 * time.Microsecond
		r.mu.Unlock()
		q := r.request(0, 0, 0)
		q.MaxBytes = maxResponseBytes
		requireRecords(t, r.source.Fetch(t.Context(), q), 0, 16)
		require.Len(t, r.takeFetches(), 1)
	})
}

func TestAFetchIsGivenUp(t *testing.T) {
	mute := func(r *rig) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.muted = r.dir.Table().Broker(0).Addr
	}
	hang := func(r *rig) { r.delayFetches(time.Hour) }
	for name, tc := range map[string]struct {
		connected bool
		fault     func(*rig)
		within    time.Duration
	}{
		"at a dead broker":               {true, mute, 8 * time.Second},
		"in the handshake with one":      {false, mute, 8 * time.Second},
		"when no consumer would wait on": {true, hang, 66 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				core, logs := observer.New(zap.WarnLevel)
				r := newRig(t, 1, 1, Config{Log: zap.New(core)})
				r.produce(1, 0)
				for i := 0; tc.connected && i < 2*backlogConnections; i++ {
					requireRecords(t, r.fetch(0, 0, 0), 0, 1)
				}
				tc.fault(r)
				began := time.Now()
				at := read{Log: r.log(0), epoch: -1, maxBytes: 1}
				require.Equal(t, codeNotLeader, r.source.broker(0).read(t.Context(), at).Code)
				require.Less(t, time.Since(began), tc.within+100*time.Millisecond)
				require.ErrorContains(t, r.source.Trouble(r.log(0)), "broker 0")
				require.Equal(t, 1, logs.FilterMessageSnippet("timed out").FilterField(zap.Int32("broker", 0)).Len())
			})
		})
	}
}

func TestAReadLeavesAHungBrokerForTheNextLeader(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		r := newRig(t, 2, 1, Config{}, atBrokerZero)
		r.produce(1, 0)
		r.delayFetches(time.Hour)
		time.AfterFunc(time.Second, func() { _ = r.kafka.MoveTopicPartition(topic, 0, 1) })
		began := time.Now()
		requireRecords(t, r.fetch(0, 0, 0), 0, 1)
		require.Less(t, time.Since(began), lateAfter+3*lateCheck)
	})
}

func TestKeySearchAwaitsASlowFetch(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		r := newRig(t, 1, 1, Config{})
		require.NoError(t, r.producer.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Key: []byte("k")}).FirstErr())
		r.delayFetches(15 * time.Second)
		logs := watch.New(r.source)
		defer logs.Close()
		var f KeyFinder
		places, err := f.Find(t.Context(), time.Now(), r.source, logs, topic, order.Default, []byte("k"), nil)
		require.NoError(t, err)
		require.Len(t, places, 1)

		hurried, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		_, err = f.Find(hurried, time.Now(), r.source, logs, topic, order.Default, []byte("k"), nil)
		require.ErrorContains(t, err, "broker 0 takes")
		require.NoError(t, hurried.Err(), "the caller has time to respond")
	})
}

func TestAScanOfACommandAwaitsASlowFetch(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		r := newRig(t, 1, 1, Config{})
		r.produce(1, 0)
		r.delayFetches(45 * time.Second)
		read := (&scan.Topic{Client: r.producer, Name: topic}).Fetch(func() int32 { return 1 })
		pages := 0
		for _, err := range read.Scan(t.Context(), r.log(0), 0, 1, scan.ReadUncommitted) {
			require.NoError(t, err)
			pages++
		}
		require.Equal(t, 1, pages)
	})
}
