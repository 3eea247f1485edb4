package estimate

import (
	"fmt"
	"net"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/lane/order"
	"github.com/coordinatord/coordinatord/test/bubble"
)

var unlimited = Limits{Records: 1 << 30, Bytes: 1 << 30}

// rig is a fake Kafka with the topic t.
type rig struct {
	*kfake.Cluster
	t       *testing.T
	network bubble.Network
}

func withTopic(t *testing.T, partitions int32, test func(t *testing.T, r *rig)) {
	bubble.Run(t, func(t *testing.T) {
		r := &rig{t: t}
		listen := func(network, addr string) (net.Listener, error) { return r.network.Listen(t.Context(), network, addr) }
		var err error
		r.Cluster, err = kfake.NewCluster(kfake.NumBrokers(2), kfake.SeedTopics(partitions, "t"), kfake.AllowAutoTopicCreation(), kfake.ListenFn(listen))
		require.NoError(t, err)
		t.Cleanup(r.Close)
		test(t, r)
	})
}

func (r *rig) client(opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(r.ListenAddrs()...), kgo.Dialer(r.network.DialContext),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()),
	}, opts...)...)
	require.NoError(r.t, err)
	r.t.Cleanup(client.Close)
	return client
}

// produce writes n records of one key, in batches of ten.
func (r *rig) produce(client *kgo.Client, partition int32, key string, n, valueBytes int) {
	for range n / 10 {
		var batch []*kgo.Record
		for range 10 {
			batch = append(batch, &kgo.Record{Topic: "t", Partition: partition, Key: []byte(key), Value: make([]byte, valueBytes)})
		}
		require.NoError(r.t, client.ProduceSync(r.t.Context(), batch...).FirstErr())
	}
}

func (r *rig) read(topic string, limits Limits) (*Sample, error) {
	return Read(r.t.Context(), r.client(), topic, order.Rule{}, limits, func(Progress) {})
}

func (r *rig) report(limits Limits) *Report {
	s, err := r.read("t", limits)
	require.NoError(r.t, err)
	return s.Report([]int{1})
}

func recordsByKey(r *Report) map[string]int64 {
	records := map[string]int64{}
	for _, k := range r.HeaviestKeys {
		records[k.Text] = k.Records
	}
	return records
}

func TestTheSampleHasTheNewestRecordsOfEachPartition(t *testing.T) {
	withTopic(t, 3, func(t *testing.T, r *rig) {
		producer := r.client()
		r.produce(producer, 0, "old", 200, 0)
		r.produce(producer, 0, "a", 100, 0)
		r.produce(producer, 2, "b", 100, 0)

		var last Progress
		s, err := Read(t.Context(), r.client(), "t", order.Rule{}, Limits{Records: 100, Bytes: 1 << 20}, func(p Progress) {
			require.GreaterOrEqual(t, p.Done, last.Done)
			last = p
		})
		require.NoError(t, err)
		report := s.Report(nil)
		require.Equal(t, map[string]int64{"a": 75, "b": 25}, recordsByKey(report))
		require.Equal(t, []int64{400, 100}, []int64{report.RetainedOffsets, report.SampledOffsets})
		require.Equal(t, Progress{1, 100, report.SampledBytes}, last)
	})
}

func TestTheLimitOfBytesDoesNotDistortShares(t *testing.T) {
	withTopic(t, 2, func(t *testing.T, r *rig) {
		producer := r.client()
		r.produce(producer, 0, "large", 200, 1000)
		r.produce(producer, 1, "small", 200, 0)
		report := r.report(Limits{Records: 1000, Bytes: 50_000})
		require.Less(t, report.SampledBytes, int64(50_000))
		require.Less(t, recordsByKey(report)["large"], int64(50))
		require.Equal(t, []float64{0.5, 0.5}, []float64{report.HeaviestKeys[0].Share, report.HeaviestKeys[1].Share})
	})
}

func TestTheLimitOfBytesKeepsTheNewestRecords(t *testing.T) {
	withTopic(t, 1, func(t *testing.T, r *rig) {
		producer := r.client()
		r.produce(producer, 0, "old", 1500, 1000)
		r.produce(producer, 0, "new", 500, 1000)
		for _, offsets := range []int64{2000, 1991} { // the second begins at the last record of a batch
			report := r.report(Limits{Records: offsets, Bytes: 400_000})
			require.InDelta(t, 400_000, report.SampledBytes, 20_000)
			require.Equal(t, "new", report.HeaviestKeys[0].Text)
			require.Greater(t, report.HeaviestKeys[0].Share, 0.9)
		}
	})
}

// A megabyte of such batches would take a gigabyte of memory.
func TestFetchesOfWellCompressedRecordsAreSmall(t *testing.T) {
	withTopic(t, 1, func(t *testing.T, r *rig) {
		const valueBytes = 90_000
		r.produce(r.client(kgo.ProducerBatchCompression(kgo.GzipCompression())), 0, "k", 500, valueBytes)
		var before int64
		_, err := Read(t.Context(), r.client(), "t", order.Rule{}, unlimited, func(p Progress) {
			assert.LessOrEqual(t, (p.Records-before)*valueBytes, int64(2*plainFetchBytes))
			before = p.Records
		})
		require.NoError(t, err)
		require.EqualValues(t, 500, before)
	})
}

func TestOnlyCommittedRecordsCount(t *testing.T) {
	withTopic(t, 1, func(t *testing.T, r *rig) {
		begin := func(key string) *kgo.Client {
			client := r.client(kgo.TransactionalID(key))
			require.NoError(t, client.BeginTransaction())
			r.produce(client, 0, key, 50, 0)
			return client
		}
		first := begin("aborted first")
		_, err := r.read("t", unlimited)
		require.ErrorIs(t, err, ErrNoRecords)
		require.ErrorContains(t, err, "an open transaction")
		require.NoError(t, first.EndTransaction(t.Context(), kgo.TryAbort))
		_, err = r.read("t", unlimited)
		require.ErrorContains(t, err, "they were aborted")

		require.NoError(t, begin("committed").EndTransaction(t.Context(), kgo.TryCommit))
		last := begin("aborted last")
		begin("open") // the stable log ends with aborted records, and their marker lies beyond it
		require.NoError(t, last.EndTransaction(t.Context(), kgo.TryAbort))
		report := r.report(unlimited)
		require.Equal(t, map[string]int64{"committed": 50}, recordsByKey(report))
		require.Zero(t, report.NullKeys)
		require.Contains(t, fmt.Sprint(report.Notes), "65 % of the sampled offsets have no record")
		require.Contains(t, fmt.Sprint(report.Notes), "The newest 51 offsets are left out")
	})
}

func TestCompactionIsNoted(t *testing.T) {
	withTopic(t, 1, func(t *testing.T, r *rig) {
		producer := r.client()
		_, err := kadm.NewClient(producer).AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "cleanup.policy", Value: new("compact")}}, "t")
		require.NoError(t, err)
		r.produce(producer, 0, "first", 10, 1)
		r.produce(producer, 0, "hot", 200, 1)
		r.produce(producer, 0, "last", 10, 1)
		r.Compact()
		report := r.report(unlimited)
		require.Equal(t, int64(1), recordsByKey(report)["hot"])
		require.Contains(t, fmt.Sprint(report.Notes), "they were compacted")
	})
}

func TestEmptyAndMissingTopics(t *testing.T) {
	withTopic(t, 2, func(t *testing.T, r *rig) {
		_, err := r.read("t", unlimited)
		require.ErrorIs(t, err, ErrNoRecords)
		for range 2 { // the first attempt has not created it
			_, err = r.read("ghost", unlimited)
			require.ErrorIs(t, err, kerr.UnknownTopicOrPartition)
		}
	})
}

func TestTheLogChangesWhileItIsSampled(t *testing.T) {
	withTopic(t, 1, func(t *testing.T, r *rig) {
		producer := r.client()
		r.produce(producer, 0, "deleted", 50, 0)
		r.produce(producer, 0, "kept", 50, 0)
		planned := false
		s, err := Read(t.Context(), r.client(), "t", order.Rule{}, unlimited, func(Progress) {
			if planned {
				return
			}
			planned = true
			var offsets kadm.Offsets
			offsets.AddOffset("t", 0, 50, -1)
			_, err := kadm.NewClient(producer).DeleteRecords(t.Context(), offsets)
			require.NoError(t, err)
			r.produce(producer, 0, "later", 10, 0)
			require.NoError(t, r.MoveTopicPartition("t", 0, 1-r.LeaderFor("t", 0)))
		})
		require.NoError(t, err)
		require.Equal(t, map[string]int64{"kept": 50}, recordsByKey(s.Report(nil)))
	})
}

func TestAFailingPartitionEndsTheSample(t *testing.T) {
	for _, failure := range []*kerr.Error{kerr.TopicAuthorizationFailed, kerr.NotLeaderForPartition, kerr.OffsetOutOfRange} {
		withTopic(t, 1, func(t *testing.T, r *rig) {
			r.produce(r.client(), 0, "k", 10, 0)
			r.ControlKey(int16(kmsg.Fetch), func(req kmsg.Request) (kmsg.Response, error, bool) {
				r.KeepControl()
				resp := req.ResponseKind().(*kmsg.FetchResponse)
				resp.Topics = []kmsg.FetchResponseTopic{{Partitions: []kmsg.FetchResponseTopicPartition{{ErrorCode: failure.Code}}}}
				return resp, nil, true
			})
			_, err := r.read("t", unlimited)
			require.ErrorIs(t, err, failure)
			require.ErrorContains(t, err, "cannot read partition 0 at offset 0")
		})
	}
}

func TestABusyProducerIsNoOpenTransaction(t *testing.T) {
	withTopic(t, 1, func(t *testing.T, r *rig) {
		producer := r.client()
		r.ControlKey(kmsg.ListOffsets.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
			r.SleepControl(func() { r.produce(producer, 0, "k", 10, 0) })
			return nil, nil, false
		})
		s, err := r.read("t", unlimited)
		require.NoError(t, err)
		require.Zero(t, s.partitions[0].unstable)
	})
}
