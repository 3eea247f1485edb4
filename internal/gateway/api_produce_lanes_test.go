package gateway_test

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/lane"
)

// batchOf returns a batch of one record; a negative producer id makes it non-idempotent.
func batchOf(producer int64, sequence int32, value string) []byte {
	record := kmsg.Record{Value: []byte(value)}
	record.Length = int32(len(record.AppendTo(nil)) - 1)
	batch := kmsg.RecordBatch{Magic: 2, ProducerID: producer, FirstSequence: sequence, NumRecords: 1, Records: record.AppendTo(nil)}
	if producer < 0 {
		batch.ProducerEpoch, batch.FirstSequence = -1, -1
	}
	raw := batch.AppendTo(nil)
	binary.BigEndian.PutUint32(raw[8:], uint32(len(raw)-12))
	binary.BigEndian.PutUint32(raw[17:], crc32.Checksum(raw[21:], crc32.MakeTable(crc32.Castagnoli)))
	return raw
}

func entry(number int32, records []byte) kmsg.ProduceRequestTopicPartition {
	return kmsg.ProduceRequestTopicPartition{Partition: number, Records: records}
}

// request returns a Produce request for "orders".
func (s *scopeStand) request(version, acks int16, entries ...kmsg.ProduceRequestTopicPartition) *kmsg.ProduceRequest {
	return &kmsg.ProduceRequest{
		Version: version, Acks: acks, TimeoutMillis: 1000,
		Topics: []kmsg.ProduceRequestTopic{{Topic: "orders", TopicID: s.table.ID, Partitions: entries}},
	}
}

// withOtherFirst puts a record for "other" in front of a request's topics.
func (s *scopeStand) withOtherFirst(req *kmsg.ProduceRequest, value string) *kmsg.ProduceRequest {
	other := kmsg.ProduceRequestTopic{Topic: "other", TopicID: s.topicID("other")}
	other.Partitions = append(other.Partitions, entry(0, batchOf(-1, 0, value)))
	req.Topics = append([]kmsg.ProduceRequestTopic{other}, req.Topics...)
	return req
}

// produceTo sends a request as the scoped client, and returns the results of its last topic by number.
func (c *rawClient) produceTo(req *kmsg.ProduceRequest) map[int32]kmsg.ProduceResponseTopicPartition {
	c.t.Helper()
	resp, last := c.ask(1, req).(*kmsg.ProduceResponse), req.Topics[len(req.Topics)-1]
	require.Len(c.t, resp.Topics, len(req.Topics))
	results := map[int32]kmsg.ProduceResponseTopicPartition{}
	for _, topic := range resp.Topics {
		for _, result := range topic.Partitions {
			if topic.Topic == last.Topic || topic.TopicID == last.TopicID {
				results[result.Partition] = result
			}
		}
	}
	require.Len(c.t, results, len(last.Partitions))
	return results
}

// stored returns the values in a partition of "orders".
func (s *scopeStand) stored(partition int32) (values []string) {
	s.t.Helper()
	end := s.cluster.PartitionInfo("orders", partition).HighWatermark
	cl := s.direct()
	defer cl.Close()
	cl.AddConsumePartitions(map[string]map[int32]kgo.Offset{"orders": {partition: kgo.NewOffset().AtStart()}})
	for int64(len(values)) < end {
		fetches := cl.PollFetches(s.t.Context())
		require.NoError(s.t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { values = append(values, string(r.Value)) })
	}
	return values
}

// All numbers begin at sequence 0, and each real partition has 43 of them.
func TestEveryNumberOfARequestIsStoredOnceInItsPartition(t *testing.T) {
	for _, version := range []int16{3, 8, 9, 12, 13} {
		inBubble(t, func(t *testing.T) {
			s := newScopeStand(t, 1, 3)
			want := make([][]string, 3)
			for sequence := range int32(2) {
				var entries []kmsg.ProduceRequestTopicPartition
				for v := range int32(129) {
					value := fmt.Sprint(v, "/", sequence)
					entries, want[v%3] = append(entries, entry(v, batchOf(5, sequence, value))), append(want[v%3], value)
				}
				for range 2 { // the second is a retry
					for v, result := range dialRaw(t, s.port(0)).produceTo(s.withOtherFirst(s.request(version, -1, entries...), "v")) {
						require.Zero(t, result.ErrorCode)
						require.EqualValues(t, 43*sequence+v/3, result.BaseOffset)
					}
				}
			}
			for p := range int32(3) {
				require.Equal(t, want[p], s.stored(p))
			}
			require.EqualValues(t, 4, s.cluster.PartitionInfo("other", 0).HighWatermark)
			require.Equal(t, 1, s.warnings.FilterMessageSnippet("client.id").Len())
		})
	}
}

func TestAProducerThatIsShownLanesKeepsKeysInTheirPartitions(t *testing.T) {
	for _, opts := range [][]kgo.Opt{nil, {kgo.DisableIdempotentWrite()}, {kgo.DisableIdempotentWrite(), kgo.RequiredAcks(kgo.NoAck())}} {
		inBubble(t, func(t *testing.T) {
			s := newScopeStand(t, 3, 3)
			cl, hasher := s.client(append(opts, kgo.ClientID(scopedID))...), kgo.StickyKeyPartitioner(nil).ForTopic("orders")
			var records []*kgo.Record
			for i := range 1000 {
				records = append(records, &kgo.Record{Topic: "orders", Key: []byte(strconv.Itoa(i % 200)), Value: []byte(strconv.Itoa(i))})
			}
			for i := 0; i < len(records); i += 250 {
				require.NoError(t, cl.ProduceSync(t.Context(), records[i:i+250]...).FirstErr())
			}
			synctest.Wait()
			next, total := map[int]int{}, 0
			for p := range 3 {
				for _, value := range s.stored(int32(p)) {
					i, _ := strconv.Atoi(value)
					require.Equal(t, p, hasher.Partition(records[i], 3))
					require.Equal(t, next[i%200], i/200)
					next[i%200]++
					total++
				}
			}
			require.Len(t, records, total)
			require.Equal(t, 1, s.warnings.FilterMessageSnippet("a producer is shown the lanes").Len())
		})
	}
}

func TestRequestsOfOneConnectionKeepTheirOrder(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newScopeStand(t, 1, 1)
		c := dialRaw(t, s.port(0))
		value := func(v string) []byte { return batchOf(-1, 0, v) }
		requests := []*kmsg.ProduceRequest{
			s.request(9, 1, entry(0, value("a"))),
			s.request(9, 1, entry(7, value("c")), entry(0, value("b"))),
			s.request(9, 0, entry(7, value("d")), entry(100, value("e"))),
			s.request(9, 1, entry(0, value("f"))),
			s.request(9, 1, entry(101, value("g"))),
		}
		for i, req := range requests {
			c.send(int32(i), req)
		}
		for i, req := range requests {
			if req.Acks != 0 {
				c.receive(int32(i), req)
			}
		}
		require.Equal(t, strings.Split("abcdefg", ""), s.stored(0))
	})
}

// It runs on TCP, where large frames are spliced. The second request is larger than any other that is read whole.
func TestALaneNumberBehindLargeRecords(t *testing.T) {
	s := new(scopeStand)
	s.stand = newStand(t, 1, localFunc(echo), s.configure, kfake.SeedTopics(1, "orders", "other"), kfake.BrokerConfigs(map[string]string{"message.max.bytes": "20000000"}))
	s.split(s.topicID("orders"), 1, lane.Client{ID: scopedID})
	c := dialRaw(t, s.port(0))
	for i, size := range []int{30 << 10, 300 << 10, 17 << 20} {
		result := c.produceTo(s.withOtherFirst(s.request(12, -1, entry(100, batchOf(5, int32(i), "v"))), strings.Repeat("x", size)))[100]
		require.Zero(t, result.ErrorCode)
		require.EqualValues(t, i, result.BaseOffset)
	}
}

func TestNumbersThatAreNotTranslated(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newScopeStand(t, 1, 3)
		c := dialRaw(t, s.port(0))
		code := func(clientID string, number int32) int16 {
			resp := c.requestAs(clientID, s.request(12, -1, entry(number, batchOf(-1, 0, "v")))).(*kmsg.ProduceResponse)
			return resp.Topics[0].Partitions[0].ErrorCode
		}
		unknown := kerr.UnknownTopicOrPartition.Code
		require.Equal(t, unknown, code(outsiderID, 100))
		require.Equal(t, unknown, code(scopedID, 5000))
		require.Equal(t, unknown, code(scopedID, -1))

		s.grow(4)
		require.Zero(t, code(outsiderID, 3), "before the daemon knows of the growth")
		time.Sleep(2 * time.Second)
		require.Zero(t, code(scopedID, 3))
		require.Zero(t, code(scopedID, 7))
		require.Len(t, s.stored(3), 3)
		require.Zero(t, code(scopedID, 128), "the last number of the former count")

		s.grow(5)
		s.split(s.table.ID, 5, lane.Client{ID: scopedID})
		c.produceTo(s.request(12, -1, entry(4, batchOf(-1, 0, "a")), entry(9, batchOf(-1, 0, "b"))))
		require.Equal(t, []string{"a", "b"}, s.stored(4), "the table knows of the growth before this daemon")

		s.recreate(1)
		time.Sleep(2 * time.Second)
		require.Equal(t, unknown, code(scopedID, 100))
	})
}

func TestADamagedBatchStaysDamaged(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newScopeStand(t, 1, 1)
		damaged := batchOf(5, 0, "value")
		damaged[len(damaged)-2]++
		results := dialRaw(t, s.port(0)).produceTo(s.request(12, -1, entry(1, damaged), entry(2, damaged[:30]), entry(3, batchOf(5, 0, "whole"))))
		require.Equal(t, kerr.CorruptMessage.Code, results[1].ErrorCode)
		require.Equal(t, kerr.CorruptMessage.Code, results[2].ErrorCode)
		require.Equal(t, []string{"whole"}, s.stored(0))
	})
}

func TestLeaderHintsAreForRealPartitionsOnly(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newScopeStand(t, 2, 1)
		require.NoError(t, s.cluster.MoveTopicPartition("orders", 0, 1))
		batch := batchOf(-1, 0, "v")
		resp := dialRaw(t, s.port(0)).ask(1, s.request(12, -1, entry(0, batch), entry(100, batch))).(*kmsg.ProduceResponse)
		for _, result := range resp.Topics[0].Partitions {
			require.Equal(t, kerr.NotLeaderForPartition.Code, result.ErrorCode)
			require.Equal(t, map[int32]int32{0: 1, 100: -1}[result.Partition], result.CurrentLeader.LeaderID)
		}
		require.Len(t, resp.Brokers, 2)
		for _, b := range resp.Brokers {
			require.Equal(t, s.port(b.NodeID), net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))))
		}
	})
}

func TestALaneNumberWhileTheBrokerFails(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newScopeStand(t, 1, 1)
		req := s.request(12, -1, entry(1, batchOf(5, 0, "a")), entry(2, batchOf(5, 0, "b")))
		requests := 0
		s.cluster.ControlKey(int16(kmsg.Produce), func(kmsg.Request) (kmsg.Response, error, bool) {
			if requests++; requests == 2 {
				return nil, net.ErrClosed, true
			}
			return nil, nil, false
		})
		c := dialRaw(t, s.port(0))
		c.send(1, req)
		c.closed()
		require.Equal(t, []string{"a"}, s.stored(0))
		dialRaw(t, s.port(0)).produceTo(req)
		require.Equal(t, []string{"a", "b"}, s.stored(0))

		s.cluster.Close()
		for _, result := range dialRaw(t, s.port(0)).produceTo(req) {
			require.Equal(t, kerr.NotLeaderForPartition.Code, result.ErrorCode)
		}
	})
}

func TestOldMessageFormatsOnlyChangeTheirPartition(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		s := newScopeStand(t, 1, 3)
		message := (&kmsg.MessageV1{Magic: 1, Value: []byte(strings.Repeat("\x10", 80))}).AppendTo(nil)
		binary.BigEndian.PutUint32(message[8:], uint32(len(message)-12))
		messages := slices.Repeat(message, 2)
		var got kmsg.ProduceRequestTopicPartition
		s.cluster.ControlKey(int16(kmsg.Produce), func(msg kmsg.Request) (kmsg.Response, error, bool) {
			got = msg.(*kmsg.ProduceRequest).Topics[0].Partitions[0]
			resp := msg.ResponseKind().(*kmsg.ProduceResponse)
			resp.Topics = []kmsg.ProduceResponseTopic{{Topic: "orders", Partitions: []kmsg.ProduceResponseTopicPartition{{Partition: got.Partition, BaseOffset: 9}}}}
			return resp, nil, true
		})
		require.EqualValues(t, 9, dialRaw(t, s.port(0)).produceTo(s.request(2, 1, entry(101, messages)))[101].BaseOffset)
		require.Equal(t, entry(2, messages), got)
	})
}

func TestProducersAreRememberedForFiveMinutes(t *testing.T) {
	for _, tc := range []struct {
		version, acks int16
		before        int // bytes of records before the topic
	}{{7, 1, 1}, {13, 0, 1}, {12, 1, 30 << 10}, {7, 1, 300 << 10}, {13, 1, 300 << 10}, {12, 0, 300 << 10}} {
		inBubble(t, func(t *testing.T) {
			s := newScopeStand(t, 1, 1)
			s.tables.Store(nil)
			produces := func(clientID string) bool { return s.srv.Produces(lane.Client{ID: clientID}, "orders", s.table.ID) }
			c := dialRaw(t, s.port(0))
			send := func(req *kmsg.ProduceRequest) {
				if c.send(1, req); req.Acks != 0 {
					c.receive(1, req)
				}
				synctest.Wait()
			}
			req := s.withOtherFirst(s.request(tc.version, tc.acks, entry(0, batchOf(-1, 0, "v"))), strings.Repeat("x", tc.before))
			otherOnly := *req
			otherOnly.Topics = req.Topics[:1]
			send(&otherOnly)
			require.False(t, produces(scopedID), tc)
			for range 3 {
				send(req)
				time.Sleep(4*time.Minute + 59*time.Second)
				require.True(t, produces(scopedID), tc)
			}
			require.False(t, produces(outsiderID))
			require.False(t, s.srv.Produces(lane.Client{ID: scopedID, Host: "/10.0.0.9"}, "orders", s.table.ID))
			time.Sleep(time.Minute)
			require.False(t, produces(scopedID), tc)
			require.EqualValues(t, 3, s.cluster.PartitionInfo("orders", 0).HighWatermark)
		})
	}
}
