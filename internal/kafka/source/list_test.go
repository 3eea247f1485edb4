package source

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/watch"
	"github.com/coordinatord/coordinatord/test/bubble"
)

func (r *rig) newWatch() *watch.Watch {
	w := watch.New(r.source)
	r.t.Cleanup(w.Close)
	return w
}

func TestManyPartitionsShareARequestForEachBound(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const brokers, partitions = 2, 300
		r := newRig(t, brokers, partitions, Config{})
		r.produce(10, 7)
		var requests atomic.Int32
		r.kafka.ControlKey(kmsg.ListOffsets.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
			requests.Add(1)
			return nil, nil, false
		})
		logs := make([]fetch.Log, partitions)
		for i := range logs {
			logs[i] = r.log(int32(i))
		}
		r.newWatch().BoundsOf(t.Context(), logs, watch.Need{Start: true, Stable: true}, func(i int, b watch.Bounds) {
			end := map[int]int64{7: 1}[i]
			require.Equal(t, []int64{0, 0, end, end}, []int64{int64(b.Code), b.Start, b.Stable, b.High})
		})
		require.EqualValues(t, 3*brokers, requests.Load())
	})
}

// The cached metadata is from before a restore of Kafka.
func TestALowerLeaderEpochIsAcceptedOnceTheLeaderInsists(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		r := newRig(t, 1, 1, Config{})
		resp, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), r.producer)
		require.NoError(t, err)
		resp.Topics[0].Partitions[0].LeaderEpoch = 7
		r.kafka.ControlKey(kmsg.Metadata.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) { return resp, nil, true })
		r.source.Refresh(t.Context(), []string{topic})

		w, began := r.newWatch(), time.Now()
		for w.Bounds(t.Context(), r.log(0), watch.Need{}).Code != 0 {
			require.Less(t, time.Since(began), time.Minute)
			time.Sleep(time.Second)
		}
		require.Greater(t, time.Since(began), 2*time.Second, "a new leader may learn its epoch late")
	})
}

func TestTheEndsOfEpochsShareRequests(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const partitions = 100
		r := newRig(t, 1, partitions, Config{})
		r.produce(10, 7)
		var requests atomic.Int32
		r.kafka.ControlKey(kmsg.OffsetForLeaderEpoch.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
			requests.Add(1)
			return nil, nil, false
		})
		ends := make([]watch.EpochEnd, 2*partitions)
		var callers sync.WaitGroup
		for i := range ends {
			callers.Go(func() { ends[i] = r.source.EpochEnd(t.Context(), r.log(int32(i/2)), 0) })
		}
		callers.Wait()
		for i, end := range ends {
			require.Equal(t, watch.EpochEnd{End: map[int]int64{7: 1}[i/2]}, end)
		}
		require.LessOrEqual(t, requests.Load(), int32(3), "the first caller's, and one for each query of a partition")
	})
}
