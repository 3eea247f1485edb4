package gateway_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/test/bubble"
	"github.com/coordinatord/coordinatord/keyrange"
)

// fetchOffsets has the last fetch offset of each partition on a connection. An incremental request does not repeat it.
type fetchOffsets map[fetchedPartition]int64

type fetchedPartition struct {
	topic  string
	id     [16]byte
	number int32
}

// checkWatermarks asserts for every fetch of a rawClient that a response without batches names no watermark above a fetch offset.
func (c *rawClient) checkWatermarks(req *kmsg.FetchRequest, resp *kmsg.FetchResponse) {
	c.t.Helper()
	if c.offsets == nil {
		c.offsets = fetchOffsets{}
	}
	key := func(topic string, id [16]byte, number int32) fetchedPartition {
		if req.Version >= 13 {
			return fetchedPartition{id: id, number: number}
		}
		return fetchedPartition{topic: topic, number: number}
	}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			c.offsets[key(t.Topic, t.TopicID, p.Partition)] = max(p.FetchOffset, 0)
		}
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if len(p.RecordBatches) > 0 {
				return
			}
		}
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode == 0 && p.PreferredReadReplica < 0 {
				require.LessOrEqual(c.t, max(p.HighWatermark, p.LastStableOffset), c.offsets[key(t.Topic, t.TopicID, p.Partition)],
					"a response without batches names a watermark above the fetch offset of %s-%d", t.Topic, p.Partition)
			}
		}
	}
}

// readLikeBrod returns the offsets of the records that Erlang's brod gets up to an end. It fetches one partition without a wait, and takes
// a response without batches below the high watermark for a hole that compaction has left.
func (s *stand) readLikeBrod(topic string, number int32, end int64) (offsets []int64) {
	c := dialRaw(s.t, s.port(0))
	for position := int64(0); position < end; {
		req := newFetch(11, topic)
		req.Topics[0].Partitions[0].Partition, req.Topics[0].Partitions[0].FetchOffset = number, position
		c.send(1, req)
		p := c.decode(1, req).(*kmsg.FetchResponse).Topics[0].Partitions[0]
		require.Zero(s.t, p.ErrorCode)
		got, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: position}, &p, kgo.DefaultDecompressor(), nil)
		for _, r := range got.Records {
			offsets = append(offsets, r.Offset)
		}
		switch {
		case len(p.RecordBatches) > 0:
			position = next
		case position < p.HighWatermark:
			position++
		default:
			bubble.Advance(time.Second)
		}
	}
	return offsets
}

func TestBrodSkipsNoRecord(t *testing.T) {
	slowReads := func(s *stand, _ *fetchedLanes) {
		s.cluster.ControlKey(int16(kmsg.Fetch), func(kmsg.Request) (kmsg.Response, error, bool) {
			s.cluster.DropControl()
			s.cluster.SleepControl(func() { time.Sleep(3 * time.Second) })
			return nil, nil, false
		})
	}
	hold := func(ranges ...keyrange.Range) func(*stand, *fetchedLanes) {
		return func(_ *stand, lanes *fetchedLanes) {
			lanes.change(func(t *lane.Table) {
				t.Holds = []lane.Hold{{Ranges: ranges, Until: time.Now().Add(3 * time.Second).UnixMilli(), Clients: []lane.Client{{ID: "load"}}}}
			})
		}
	}
	for name, c := range map[string]struct {
		topic  string
		number int32
		delay  func(*stand, *fetchedLanes)
	}{
		"a view of a slow broker": {"other.x2", 0, slowReads},
		"a lane of a slow broker": {"orders", 100, slowReads},
		"a held lane":             {"orders", 100, hold()},
		"a held partition":        {"orders", 0, hold(keyrange.Whole())},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				s, lanes := newHalvedStand(t, 1, 1)
				s.writeMany("orders", 0, 4, lanes.key(100))
				s.writeMany("other", 0, 4, string(keyIn(s.show("other.x2", "other", 1, 2), 0)))
				c.delay(s, lanes)
				require.Equal(t, []int64{0, 1, 2, 3}, s.readLikeBrod(c.topic, c.number, 4))
			})
		})
	}
}

// Clients compute their lag from the high watermark, and Kafka Streams waits for the inputs that have some.
func TestWatermarksOfPartitionsWithoutBatches(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newStand(t, 1, localFunc(echo), nil, kfake.SeedTopics(1, "orders"))
		v := s.show("v", "orders", 1, 2)
		s.write("orders", 0, keyIn(v, 0), 1000)
		s.write("orders", 0, keyIn(v, 1), 1000)

		f := s.fetcher()
		f.maxBytes = 1
		crowdedOut := f.fetch(at{"v", 0, 0}, at{"v", 1, 0})["v-1"]
		require.Empty(t, crowdedOut.RecordBatches)
		require.EqualValues(t, 2, crowdedOut.HighWatermark, "beside the batches of another partition, as from Kafka")

		f = s.fetcher()
		require.EqualValues(t, 1, f.fetch(at{"v", 0, 1})["v-0"].HighWatermark, "a client without markers has had all its records")
		require.Empty(t, f.listed(), "the session has told it")
		s.write("orders", 0, keyIn(v, 0), 1000)
		require.EqualValues(t, 3, f.fetch()["v-0"].HighWatermark)
	})
}
