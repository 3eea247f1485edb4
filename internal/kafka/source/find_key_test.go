package source

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/fetch/watch"
	"github.com/coordinatord/coordinatord/internal/lane/order"
	"github.com/coordinatord/coordinatord/internal/view"
	"github.com/coordinatord/coordinatord/test/bubble"
)

func TestKeySearchSparesKafka(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		ctx := t.Context()
		rig := newRig(t, 1, 2, Config{})
		c, d := rig.kafka, rig.dir
		producer := rig.newProducer(kgo.ProducerBatchMaxBytes(16 << 10))
		records := make([]*kgo.Record, 4000)
		for i := range records {
			records[i] = &kgo.Record{Topic: topic, Partition: 1, Value: make([]byte, 500)}
		}
		records[5].Key = []byte("stuck")
		require.NoError(t, producer.ProduceSync(ctx, records...).FirstErr())
		var fetches atomic.Int32
		var denied atomic.Bool
		c.ControlKey(kmsg.Fetch.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
			c.KeepControl()
			fetches.Add(1)
			resp := req.ResponseKind().(*kmsg.FetchResponse)
			resp.ErrorCode = kerr.TopicAuthorizationFailed.Code
			return resp, nil, denied.Load()
		})

		logs := watch.New(rig.source)
		defer logs.Close()
		var f KeyFinder
		var now time.Time
		places, err := f.Find(ctx, now, rig.source, logs, topic, order.Default, []byte("stuck"), map[int32]int64{1: 5})
		require.NoError(t, err)
		require.EqualValues(t, 5, places[0].Offset)
		require.EqualValues(t, 2, fetches.Swap(0), "at the log end and at the committed offset")

		for _, reads := range []bool{true, false, true} {
			now = now.Add(searchKept * 2 / 3)
			_, err = f.Find(ctx, now, rig.source, logs, topic, order.Default, []byte{}, nil)
			require.Error(t, err, "a null key is not the empty key")
			require.Equal(t, reads, fetches.Swap(0) > 0, "a long search is repeated only after searchKept")
		}

		id, _, _ := d.LookupName(topic)
		spent := keySearch{view: &view.View{Topic: topic, TopicID: id, Partitions: 2, Factor: 1}, key: []byte("stuck"), read: searchBytes}
		spent.run(ctx, logs, nil)
		require.ErrorIs(t, spent.err, errSearchLimit)

		denied.Store(true)
		_, err = f.Find(ctx, now, rig.source, logs, topic, order.Default, []byte("other"), nil)
		require.ErrorIs(t, err, kerr.TopicAuthorizationFailed)
	})
}
