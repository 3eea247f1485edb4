package gateway_test

import (
	"encoding/binary"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway"
	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/test/bubble"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

// rackFor returns the rack of a client in zone-a that reads only the key "mine" from partition 0 of a topic.
func rackFor(topic string) string {
	slot := keyrange.Slot([]byte("mine"), 0)
	partitions := []krframe.FilterPartition{{Ranges: []keyrange.Range{{Lo: slot, Hi: slot}}}}
	rack, _ := krframe.FitRack(&krframe.Filter{Rack: "zone-a", Topics: []krframe.FilterTopic{{Topic: topic, Partitions: partitions}}})
	return rack
}

func (s *stand) writeKeys(topic string, partition int32, keys ...string) {
	s.t.Helper()
	for _, key := range keys {
		s.write(topic, partition, []byte(key), 10)
	}
}

// contents returns the keys of a partition's records, with "progress@offset" for a progress marker.
func contents(t *testing.T, p kmsg.FetchResponseTopicPartition) (keys []string) {
	t.Helper()
	require.Zero(t, p.ErrorCode)
	got, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{KeepControlRecords: true}, &p, kgo.DefaultDecompressor(), nil)
	require.NoError(t, got.Err)
	for _, r := range got.Records {
		if r.Attrs.IsControl() {
			require.EqualValues(t, krframe.ControlTypeProgress, binary.BigEndian.Uint16(r.Key[2:]))
			keys = append(keys, fmt.Sprint("progress@", r.Offset))
		} else {
			keys = append(keys, string(r.Key))
		}
	}
	return keys
}

// TestAFilterSelectsRecords has no view, and a topic that the daemon has never heard of.
func TestAFilterSelectsRecords(t *testing.T) {
	for version := int16(11); version <= 15; version++ {
		inBubble(t, func(t *testing.T) {
			s := newStand(t, 1, localFunc(echo), nil, kfake.SeedTopics(1, "orders"))
			s.writeKeys("orders", 0, "a", "mine", "b", "c")
			f := s.fetcher()
			f.rack = rackFor("orders")
			req := f.request(at{"orders", 0, 0})
			req.Version, req.Topics[0].TopicID = version, s.cluster.TopicInfo("orders").TopicID
			p := f.do(req).Topics[0].Partitions[0]
			require.Equal(t, []string{"mine", "progress@3"}, contents(t, p))
			require.Equal(t, gateway.FetchStats{Sessions: 1, FilteredBytes: uint64(len(p.RecordBatches))}, s.srv.FetchStats())
		})
	}
}

func TestOtherPartitionsAreReadWholeWithTheRealRack(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newStand(t, 1, localFunc(echo), nil, kfake.SeedTopics(2, "orders"))
		s.writeKeys("orders", 0, "a", "mine")
		s.writeKeys("orders", 1, "a", "mine")
		atBroker, f := s.brokerFetches("orders"), s.fetcher()
		f.rack = rackFor("orders")
		got := f.fetch(at{"orders", 0, 0}, at{"orders", 1, 0})
		require.Equal(t, []string{"mine"}, contents(t, got["orders-0"]))
		require.Equal(t, []string{"a", "mine"}, contents(t, got["orders-1"]))

		f.id, f.epoch = 0, -1
		before := len(atBroker())
		require.Empty(t, contents(t, f.fetch(at{"orders", 1, 2})["orders-1"]))
		require.Len(t, atBroker(), before+1, "without a filtered partition there is one long poll")
		for _, req := range atBroker() {
			require.Equal(t, "zone-a", req.Rack)
		}
		require.Zero(t, s.srv.FetchStats().Unfiltered)
	})
}

func TestAMalformedFilterReadsWhole(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newStand(t, 1, localFunc(echo), nil, kfake.SeedTopics(1, "orders"))
		s.writeKeys("orders", 0, "a", "mine")
		valid, f := rackFor("orders"), s.fetcher()
		for _, rack := range []string{"zone-a", valid[:len(valid)-4], krframe.MetadataPrefix, valid + strings.Repeat("A", krframe.MaxParsedRack-len(valid)), "zone-" + valid} {
			f.rack, f.epoch = rack, -1
			require.Equal(t, []string{"a", "mine"}, contents(t, f.fetch(at{"orders", 0, 0})["orders-0"]))
		}
		require.Equal(t, gateway.FetchStats{MalformedFilters: 3}, s.srv.FetchStats())
	})
}

// TestAFilteredFetchFailsAsAtTheBroker compares the errors with and without the filter.
func TestAFilteredFetchFailsAsAtTheBroker(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newStand(t, 2, localFunc(echo), nil)
		_, err := kadm.NewClient(s.direct()).CreateTopic(t.Context(), 1, 1, nil, "orders") // the other broker has no replica
		require.NoError(t, err)
		s.writeKeys("orders", 0, "a", "mine")
		fetch := func(broker int32, rack string, from at, epoch int32) kmsg.FetchResponseTopicPartition {
			f := &fetcher{rawClient: dialRaw(t, s.port(broker)), maxBytes: 1 << 20, rack: rack}
			req := f.request(from)
			req.Topics[0].Partitions[0].CurrentLeaderEpoch = epoch
			return f.do(req).Topics[0].Partitions[0]
		}
		for range 2 {
			leader := 1 - s.cluster.LeaderFor("orders", 0)
			require.NoError(t, s.cluster.MoveTopicPartition("orders", 0, leader))
			epoch := s.cluster.PartitionInfo("orders", 0).Epoch
			require.Equal(t, []string{"mine"}, contents(t, fetch(leader, rackFor("orders"), at{"orders", 0, 0}, epoch)), "the daemon catches up with the client")
			for _, c := range []struct {
				broker, epoch int32
				from          at
				want          *kerr.Error
			}{
				{1 - leader, epoch, at{"orders", 0, 0}, kerr.NotLeaderForPartition},
				{leader, epoch - 1, at{"orders", 0, 0}, kerr.FencedLeaderEpoch},
				{leader, epoch + 1, at{"orders", 0, 0}, kerr.UnknownLeaderEpoch},
				{leader, epoch, at{"orders", 0, 9}, kerr.OffsetOutOfRange},
				{leader, -1, at{"ghost", 0, 0}, kerr.UnknownTopicOrPartition},
			} {
				got := fetch(c.broker, rackFor(c.from.topic), c.from, c.epoch)
				require.Equal(t, c.want.Code, got.ErrorCode)
				require.Equal(t, fetch(c.broker, "", c.from, c.epoch), got)
			}
		}
	})
}

func TestAFilteredFetchMovesToTheClientsRack(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := rackStand(t, nil)
		slot := keyrange.Slot(nil, 0)
		partitions := []krframe.FilterPartition{{Ranges: []keyrange.Range{{Lo: slot, Hi: slot}}}}
		rack, _ := krframe.FitRack(&krframe.Filter{Rack: "b", Topics: []krframe.FilterTopic{{Topic: "orders", Partitions: partitions}}})
		fetch := func(broker int32) kmsg.FetchResponseTopicPartition {
			return (&fetcher{rawClient: dialRaw(t, s.port(broker)), maxBytes: 1 << 20, rack: rack}).fetch(at{"orders", 0, 0})["orders-0"]
		}
		redirect := fetch(0)
		require.Empty(t, contents(t, redirect))
		require.EqualValues(t, 1, redirect.PreferredReadReplica)
		require.Equal(t, []string{"", "progress@1"}, contents(t, fetch(1)))
	})
}

func TestAFilterNeedsTheClientsACL(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newACLStand(t, "u")
		s.writeKeys("t", 0, "a", "mine")
		reader, describer := s.fetcher().as("reader"), s.fetcher().as("describer")
		reader.rack, describer.rack = rackFor("t"), rackFor("t")
		require.Equal(t, []string{"mine"}, contents(t, reader.fetch(at{"t", 0, 0})["t-0"]))
		p := describer.fetch(at{"t", 0, 0})["t-0"]
		require.Equal(t, kerr.TopicAuthorizationFailed.Code, p.ErrorCode)
		require.Empty(t, p.RecordBatches)
	})
}

func TestTheBrokerServesWhatTheDaemonMayNotRead(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newACLStand(t, "describer")
		s.writeKeys("t", 0, "a", "mine")
		f := s.fetcher().as("reader")
		f.rack = rackFor("t")
		require.Equal(t, []string{"a", "mine"}, contents(t, f.fetch(at{"t", 0, 0})["t-0"]))
		s.writeKeys("t", 0, "b")
		require.Equal(t, []string{"b"}, contents(t, f.fetch(at{"t", 0, 2})["t-0"]))
		require.Equal(t, gateway.FetchStats{Sessions: 1, Unfiltered: 2}, s.srv.FetchStats())
	})
}

func TestTheBrokerServesABatchThatTheCacheRefuses(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newStand(t, 1, localFunc(echo), nil, kfake.SeedTopics(1, "orders"))
		producer := s.client(kgo.ProducerBatchMaxBytes(20<<20), kgo.ProducerBatchCompression(kgo.Lz4Compression()))
		require.NoError(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Key: []byte("large"), Value: make([]byte, 9<<20)}).FirstErr())
		f := s.fetcher()
		f.rack = rackFor("orders")
		require.Equal(t, []string{"large"}, contents(t, f.fetch(at{"orders", 0, 0})["orders-0"]))
		s.writeKeys("orders", 0, "a", "mine")
		require.Equal(t, []string{"mine"}, contents(t, f.fetch(at{"orders", 0, 1})["orders-0"]), "behind it the filter applies again")
	})
}

// TestTheBrokerServesWhileTheDaemonsRequestsHang: only the daemon sends ListOffsets here.
func TestTheBrokerServesWhileTheDaemonsRequestsHang(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newStand(t, 1, localFunc(echo), nil, kfake.SeedTopics(1, "orders"))
		s.writeKeys("orders", 0, "a", "mine")
		s.cluster.ControlKey(int16(kmsg.ListOffsets), func(kmsg.Request) (kmsg.Response, error, bool) {
			s.cluster.KeepControl()
			return nil, nil, true
		})
		f, start := s.fetcher(), time.Now()
		f.rack = rackFor("orders")
		bubble.Await(t, "the whole partition", func() bool { return len(contents(t, f.fetch(at{"orders", 0, 0})["orders-0"])) == 2 })
		require.Less(t, time.Since(start), 10*time.Second)
	})
}

func TestAQuotaThrottlesAFilteredFetch(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newStand(t, 1, localFunc(echo), nil, kfake.SeedTopics(1, "orders"))
		s.write("orders", 0, []byte("mine"), 6000)
		s.setQuota("user", nil, 1000)
		f := s.fetcher()
		f.rack = rackFor("orders")
		require.Equal(t, []string{"mine"}, contents(t, f.fetch(at{"orders", 0, 0})["orders-0"]))
		require.Positive(t, f.do(f.request()).ThrottleMillis)
	})
}

// TestClientsGetOnlyTheirCodecs sends the ApiVersions and Fetch versions of each library.
func TestClientsGetOnlyTheirCodecs(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		const none = -1
		codecs := []kgo.CompressionCodec{kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()}
		topics := []string{"gzip", "snappy", "lz4", "zstd"}
		s := newStand(t, 1, localFunc(echo), nil, kfake.SeedTopics(1, topics...))
		for i, topic := range topics {
			v := s.show(topic+strings.Repeat("-", 10*i+1), topic, 1, 2)
			records := []*kgo.Record{{Topic: topic, Key: keyIn(v, 0), Value: make([]byte, 20_000)}, {Topic: topic, Key: keyIn(v, 1), Value: make([]byte, 20_000)}}
			require.NoError(t, s.client(kgo.ProducerBatchCompression(codecs[i])).ProduceSync(t.Context(), records...).FirstErr())
		}
		for _, c := range []struct {
			library, name      string
			apiVersions, fetch int16
			want               string
		}{
			{"Java", "apache-kafka-java", 3, 12, "gzip snappy lz4 zstd"},
			{"librdkafka", "librdkafka", 3, 11, "gzip snappy lz4 zstd"},
			{"Sarama for Kafka 2.0", "sarama", 3, 8, "gzip snappy lz4"},
			{"kafka-go", "", 0, 10, "gzip snappy lz4 zstd"},
			{"aiokafka", "", 0, 11, "gzip"},
			{"kafka-python", "kafka-python", 3, 11, "gzip"},
			{"kafka-python with api_version", "", none, 10, "gzip"},
			{"kafkajs", "", none, 11, "gzip"},
			{"kafkajs 1.12, first connection", "", 2, 10, "gzip"},
			{"a renamed library", "my-service", 3, 11, "gzip"},
		} {
			f := s.fetcher()
			if c.apiVersions != none {
				versions := newAPIVersions(c.apiVersions)
				versions.ClientSoftwareName = c.name
				f.ask(1, versions)
			}
			var compressed []string
			for i, topic := range topics {
				req := f.request(at{topic + strings.Repeat("-", 10*i+1), 0, 0})
				req.Version, req.SessionEpoch = c.fetch, -1
				var batch kmsg.RecordBatch
				require.NoError(t, batch.ReadFrom(f.do(req).Topics[0].Partitions[0].RecordBatches))
				if codec := batch.Attributes & 7; codec != 0 {
					compressed = append(compressed, topics[codec-1])
				}
			}
			require.Equal(t, c.want, strings.Join(compressed, " "), c.library)
		}
	})
}
