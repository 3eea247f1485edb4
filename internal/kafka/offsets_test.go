package kafka

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/bubble"
)

// write puts n records into a partition, one a second from the given time on.
func write(t *testing.T, c cluster, topic string, partition int32, n int, from time.Time) {
	t.Helper()
	cl := c.client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	for i := range n {
		at := from.Add(time.Duration(i) * time.Second)
		r := &kgo.Record{Topic: topic, Partition: partition, Value: []byte("v"), Timestamp: at}
		require.NoError(t, cl.ProduceSync(testContext(t), r).FirstErr())
	}
}

func TestListOffsets(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c := newCluster(t, kfake.NumBrokers(3), kfake.SeedTopics(6, "a"), kfake.SeedTopics(1, "b"))
		d := newDirectory(t, c, nil)
		from := time.Now().Add(-time.Hour).Truncate(time.Millisecond)
		for p := range int32(6) {
			write(t, c, "a", p, int(p), from)
		}
		ctx := testContext(t)
		_, err := kadm.NewClient(c.client(t)).DeleteRecords(ctx, kadm.Offsets{"a": {5: {Topic: "a", Partition: 5, At: 2}}})
		require.NoError(t, err)

		var requests []OffsetRequest
		for p := range int32(6) {
			requests = append(requests, OffsetRequest{Topic: "a", Partition: p, At: AtLatest}, OffsetRequest{Topic: "a", Partition: p, At: AtEarliest})
		}
		requests = append(requests,
			OffsetRequest{Topic: "a", Partition: 4, At: from.Add(1500 * time.Millisecond).UnixMilli()},
			OffsetRequest{Topic: "a", Partition: 4, At: from.Add(time.Minute).UnixMilli()}, // younger than everything: the end
			OffsetRequest{Topic: "a", Partition: 0, At: from.UnixMilli()},                  // there is no record at all
		)
		got := d.ListOffsets(ctx, requests)
		for i, want := range []int64{0, 0, 1, 0, 2, 0, 3, 0, 4, 0, 5, 2, 2, 4, 0} {
			require.NoError(t, got[i].Err)
			require.Equal(t, want, got[i].Offset, "%+v", requests[i])
		}
		require.GreaterOrEqual(t, got[10].LeaderEpoch, int32(0))

		// One question tells each what is wrong with it.
		id, _, ok := d.LookupName("a")
		require.True(t, ok)
		bad := d.ListOffsets(ctx, []OffsetRequest{
			{Topic: "a", Partition: 6, At: AtLatest},
			{Topic: "a", Partition: -1, At: AtLatest},
			{Topic: "nothing", At: AtLatest},
			{Topic: "a", ID: [16]byte{1}, At: AtLatest},
			{Topic: "a", ID: id, Partition: 3, At: AtLatest},
			{Topic: "b", At: AtLatest},
			{At: AtLatest},
		})
		for i, want := range []error{kerr.UnknownTopicOrPartition, kerr.UnknownTopicOrPartition, kerr.UnknownTopicOrPartition, kerr.UnknownTopicID, nil, nil, kerr.UnknownTopicOrPartition} {
			if want == nil {
				require.NoError(t, bad[i].Err)
				continue
			}
			require.ErrorIs(t, bad[i].Err, want, i)
			require.EqualValues(t, -1, bad[i].Offset)
		}
		require.EqualValues(t, 3, bad[4].Offset)
		require.Empty(t, d.ListOffsets(ctx, nil))
	})
}

// TestListOffsetsFollowsTheLeader: what is known of the leader may be old.
func TestListOffsetsFollowsTheLeader(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c := newCluster(t, kfake.NumBrokers(3), kfake.SeedTopics(1, "a"))
		d := newDirectory(t, c, nil)
		write(t, c, "a", 0, 3, time.Now())
		ctx := testContext(t)
		ask := []OffsetRequest{{Topic: "a", At: AtLatest}}
		require.EqualValues(t, 3, d.ListOffsets(ctx, ask)[0].Offset)
		for node := range int32(3) {
			require.NoError(t, c.MoveTopicPartition("a", 0, node))
			got := d.ListOffsets(ctx, ask)[0]
			require.NoError(t, got.Err)
			require.EqualValues(t, 3, got.Offset)
		}
	})
}

// TestListOffsetsOfASilentBroker: those who ask another broker are answered at once, those who ask this one when their
// patience ends, and all of those share a question.
func TestListOffsetsOfASilentBroker(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const callers = 20
		c := newCluster(t, kfake.NumBrokers(2), kfake.SeedTopics(callers+2, "a"))
		for p := range int32(callers + 2) {
			require.NoError(t, c.MoveTopicPartition("a", p, min(p, 1)))
		}
		d := newDirectory(t, c, nil)
		ctx := testContext(t)
		require.NoError(t, d.RefreshTopics(ctx, []string{"a"}, nil))
		release, held := make(chan struct{}), make(chan struct{})
		var requested atomic.Int32
		var once sync.Once
		c.ControlKey(int16(kmsg.ListOffsets), func(req kmsg.Request) (kmsg.Response, error, bool) {
			c.KeepControl()
			if req.(*kmsg.ListOffsetsRequest).Topics[0].Partitions[0].Partition != 0 {
				requested.Add(1)
				c.SleepControl(func() {
					once.Do(func() { close(held) })
					<-release
				})
			}
			return nil, nil, false
		})
		var running sync.WaitGroup
		call := func(partition int32) {
			running.Go(func() {
				if got := d.ListOffsets(ctx, []OffsetRequest{{Topic: "a", Partition: partition, At: AtLatest}})[0]; got.Err != nil {
					t.Error(got.Err)
				}
			})
		}
		call(1)
		<-held
		for p := range int32(callers) {
			call(2 + p)
		}
		synctest.Wait() // all callers have joined the next batch
		short, cancel := context.WithTimeout(ctx, 10*time.Millisecond)
		defer cancel()
		mixed := d.ListOffsets(short, []OffsetRequest{{Topic: "a", Partition: 1, At: AtLatest}, {Topic: "a", Partition: 0, At: AtLatest}})
		require.ErrorIs(t, mixed[0].Err, context.DeadlineExceeded)
		require.NoError(t, d.ListOffsets(ctx, []OffsetRequest{{Topic: "a", Partition: 0, At: AtLatest}})[0].Err)
		for range 20 { // the brokers are awaited in any order
			short, cancel := context.WithTimeout(ctx, 10*time.Millisecond)
			mixed = d.ListOffsets(short, []OffsetRequest{{Topic: "a", Partition: 1, At: AtLatest}, {Topic: "a", Partition: 0, At: AtLatest}})
			cancel()
			require.NoError(t, mixed[1].Err, "the response of the other broker is lost")
		}
		require.EqualValues(t, 1, requested.Load())
		close(release)
		running.Wait()
		require.EqualValues(t, 2, requested.Load(), "the callers who came meanwhile share a question")
	})
}

func TestListOffsetsWhenKafkaIsAway(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c := newCluster(t, kfake.NumBrokers(1), kfake.SeedTopics(1, "a"))
		d := newDirectory(t, c, nil)
		ask := []OffsetRequest{{Topic: "a", At: AtLatest}}
		require.NoError(t, d.ListOffsets(testContext(t), ask)[0].Err)
		c.Close()
		ctx, cancel := context.WithTimeout(testContext(t), time.Second)
		defer cancel()
		require.Error(t, d.ListOffsets(ctx, ask)[0].Err)
		d.Close()
		require.ErrorIs(t, d.ListOffsets(testContext(t), ask)[0].Err, errClosed)
	})
}
