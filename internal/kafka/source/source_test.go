package source

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/coordinatord/coordinatord/internal/fetch/watch"
	"github.com/coordinatord/coordinatord/test/bubble"
)

func TestConnectionsDoNotGrowWithPartitions(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const partitions = 1000
		r := newRig(t, 1, partitions, Config{})
		var listOffsets atomic.Int32
		r.kafka.ControlKey(kmsg.ListOffsets.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
			listOffsets.Add(1)
			return nil, nil, false
		})
		r.produce(100, upTo(partitions)...)
		logs := r.newWatch()
		var readers sync.WaitGroup
		for p := range int32(partitions) {
			for reader := range 4 { // two factors at both isolation levels
				readers.Go(func() {
					q := r.request(p, 0, 0)
					q.Committed, q.MaxBytes = reader%2 == 1, 16<<10
					bounds := logs.Bounds(t.Context(), q.Log, watch.Need{Stable: q.Committed, Start: true})
					assert.EqualValues(t, 1, bounds.High)
					r.follow(q, 2)
				})
			}
		}
		bubble.Advance(2 * time.Second)
		require.Less(t, int(listOffsets.Load()), 20, "for 4,000 calls")
		require.Less(t, len(r.takeFetches()), 100)

		bubble.Advance(2 * time.Second)
		idle := r.takeFetches()
		require.LessOrEqual(t, len(idle), 2*int(2*time.Second/longWait), "one long poll for each isolation level")
		for _, f := range idle {
			require.Zero(t, f.partitions, "the session has them")
		}

		r.produce(100, upTo(partitions)...)
		readers.Wait()
		_, peak, dials := r.connections()
		require.LessOrEqual(t, peak, 9)
		require.LessOrEqual(t, dials, 9)

		bubble.Advance(linger + longWait + time.Millisecond)
		r.takeFetches()
		bubble.Advance(idleTimeout + 2*linger)
		require.Empty(t, r.takeFetches(), "nothing is read without a caller")
		open, _, _ := r.connections()
		require.LessOrEqual(t, open, 2, "the directory's")
	})
}

func TestReadersSurviveFaults(t *testing.T) {
	const partitions = 20
	failOnce := func(code *kerr.Error) func(*rig) {
		return func(r *rig) {
			r.intercept(func(_ int32, req *kmsg.FetchRequest) kmsg.Response {
				if req.SessionEpoch <= 0 {
					return nil
				}
				r.intercept(nil)
				return &kmsg.FetchResponse{Version: req.Version, ErrorCode: code.Code}
			})
			bubble.Advance(2 * longWait)
		}
	}
	for name, fault := range map[string]func(*rig){
		"leaders move":        func(r *rig) { r.kafka.ShufflePartitionLeaders() },
		"session evicted":     failOnce(kerr.FetchSessionIDNotFound),
		"wrong session epoch": failOnce(kerr.InvalidFetchSessionEpoch),
		"topic id error":      failOnce(kerr.FetchSessionTopicIDError),
		"sessions refused": func(r *rig) {
			r.intercept(func(_ int32, req *kmsg.FetchRequest) kmsg.Response {
				if req.SessionEpoch > 0 {
					return &kmsg.FetchResponse{Version: req.Version, ErrorCode: kerr.FetchSessionIDNotFound.Code}
				}
				req.SessionEpoch = -1
				return nil
			})
		},
		"broker restarts": func(r *rig) {
			start := r.stopBroker(r.kafka.LeaderFor(topic, 0))
			bubble.Advance(2 * time.Second)
			start()
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				const rounds = 4
				r := newRig(t, 2, partitions, Config{})
				var readers sync.WaitGroup
				for p := range int32(partitions) {
					for reader := range 4 {
						q := r.request(p, 0, time.Second)
						q.Committed = reader%2 == 1
						readers.Go(func() { r.follow(q, rounds) })
					}
				}
				for range rounds {
					bubble.Advance(700 * time.Millisecond)
					fault(r)
					r.produce(100, upTo(partitions)...)
				}
				readers.Wait()
				_, peak, _ := r.connections()
				require.LessOrEqual(t, peak, 8)
			})
		})
	}
}

func TestAFailureHoldsUpNoOtherPartition(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		r := newRig(t, 2, 3, Config{}, func(r *rig) {
			for p, broker := range []int32{0, 0, 1} {
				require.NoError(t, r.kafka.MoveTopicPartition(topic, int32(p), broker))
			}
		})
		r.produce(1, 0, 1, 2)
		r.intercept(func(broker int32, _ *kmsg.FetchRequest) kmsg.Response {
			if broker == 1 {
				r.kafka.SleepControl(func() { <-t.Context().Done() })
			}
			return nil
		})
		silent, healthy := r.await(2, 1), r.await(0, 1)
		bubble.Advance(time.Second)
		require.Equal(t, kerr.OffsetOutOfRange.Code, r.fetch(1, 7, forever).Code)
		require.Equal(t, kerr.OffsetOutOfRange.Code, r.fetch(1, 7, 0).Code)
		r.produce(1, 0)
		bubble.Advance(2 * latency)
		require.Len(t, healthy, 1)
		require.Empty(t, silent)
		requireRecords(t, <-healthy, 1, 2)
	})
}

func TestCallsEndWithTheirContextAndWithTheSource(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		r := newRig(t, 1, 2, Config{})
		other := r.await(1, 0)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		require.Equal(t, codeNotLeader, r.source.Fetch(ctx, r.request(0, 0, forever)).Code)
		_, _, before := r.connections()
		bubble.Advance(time.Second)
		_, _, after := r.connections()
		require.Equal(t, before, after, "a cancelled call costs no connection")
		require.Empty(t, other)
		r.source.Close()
		require.Equal(t, codeNotLeader, (<-other).Code)
		require.Equal(t, codeNotLeader, r.fetch(0, 0, 0).Code)
	})
}

func TestThrottlingIsCountedAndLoggedOnce(t *testing.T) {
	for _, wait := range []time.Duration{0, forever} {
		bubble.Run(t, func(t *testing.T) {
			core, logs := observer.New(zap.WarnLevel)
			r := newRig(t, 1, 1, Config{Log: zap.New(core)})
			r.produce(1, 0)
			throttled := 0
			r.intercept(func(_ int32, req *kmsg.FetchRequest) kmsg.Response {
				if throttled++; throttled > 3 {
					return nil
				}
				return &kmsg.FetchResponse{Version: req.Version, ThrottleMillis: 2000}
			})
			requireRecords(t, r.fetch(0, 0, wait), 0, 1)
			require.Equal(t, 6*time.Second, r.source.Stats().Throttled)
			require.Equal(t, 1, logs.Len())
			require.Contains(t, logs.All()[0].Message, "consumer_byte_rate")
			require.Subset(t, logs.All()[0].ContextMap(), map[string]any{"user": "ANONYMOUS", "client_id": "coordinatord"})
		})
	}
}

func TestMayCompact(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		r := newRig(t, 1, 1, Config{})
		var requests atomic.Int32
		r.kafka.ControlKey(kmsg.DescribeConfigs.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
			requests.Add(1)
			return nil, nil, false
		})
		setPolicy := func(policy string) {
			req := kmsg.NewPtrIncrementalAlterConfigsRequest()
			req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic,
				Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: cleanupPolicy, Value: &policy}},
			}}
			_, err := req.RequestWith(t.Context(), r.producer)
			require.NoError(t, err)
		}
		after := func(d time.Duration) (may bool) {
			for end := time.Now().Add(d); time.Now().Before(end); bubble.Advance(time.Second) {
				may = r.source.MayCompact(r.log(0))
			}
			return may
		}
		require.True(t, r.source.MayCompact(r.log(0)), "not known yet")
		for range 50 {
			bubble.Advance(time.Second)
			require.False(t, r.source.MayCompact(r.log(0)))
		}
		require.EqualValues(t, 3, requests.Load())
		setPolicy("compact,delete")
		require.True(t, after(policyRefresh+2*time.Second))
		setPolicy("delete")
		require.False(t, after(policyRefresh+2*time.Second))

		start := r.stopBroker(0)
		require.True(t, after(policyMaxAge+2*time.Second), "too old")
		start()
		require.False(t, after(policyRefresh+2*time.Second))

		r.kafka.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.DescribeConfigs}, Err: kerr.TopicAuthorizationFailed, Count: -1})
		require.True(t, after(policyRefresh+2*time.Second))
		requests.Store(0)
		require.True(t, after(time.Minute))
		require.Zero(t, requests.Load(), "brokers log every denial")
	})
}
