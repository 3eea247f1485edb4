package gateway_test

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// txnProducer is a scoped client with an open transaction in partition 1 of three.
type txnProducer struct {
	*scopeStand
	conn *rawClient
	id   int64
}

func newTxnProducer(t *testing.T) *txnProducer {
	p := &txnProducer{scopeStand: newScopeStand(t, 1, 3)}
	p.conn = dialRaw(t, p.port(0))
	p.id = p.conn.ask(1, &kmsg.InitProducerIDRequest{Version: 2, TransactionalID: new("t"), TransactionTimeoutMillis: 60_000}).(*kmsg.InitProducerIDResponse).ProducerID
	added := p.conn.ask(2, &kmsg.AddPartitionsToTxnRequest{
		Version: 3, TransactionalID: "t", ProducerID: p.id,
		Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: "orders", Partitions: []int32{100, 1, 4}}},
	}).(*kmsg.AddPartitionsToTxnResponse)
	require.ElementsMatch(t, []kmsg.AddPartitionsToTxnResponseTopicPartition{{Partition: 100}, {Partition: 1}, {Partition: 4}}, added.Topics[0].Partitions)
	return p
}

func (p *txnProducer) batches(sequence int32, numbers ...int32) *kmsg.ProduceRequest {
	req := p.request(11, -1)
	req.TransactionID = new("t")
	for _, n := range numbers {
		batch := batchOf(p.id, sequence, fmt.Sprint(n, "/", sequence))
		batch[22] |= 0x10
		binary.BigEndian.PutUint32(batch[17:], crc32.Checksum(batch[21:], crc32.MakeTable(crc32.Castagnoli)))
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, entry(n, batch))
	}
	return req
}

func TestATransactionWritesEveryNumberOnce(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		p := newTxnProducer(t)
		for sequence := range int32(2) {
			for range 2 { // the second is a retry
				for _, numbers := range [][]int32{{100, 4}, {1}} {
					for _, result := range dialRaw(t, p.port(0)).produceTo(p.batches(sequence, numbers...)) {
						require.Zero(t, result.ErrorCode)
					}
				}
			}
		}
		require.Equal(t, kerr.OutOfOrderSequenceNumber.Code, p.conn.produceTo(p.batches(3, 100))[100].ErrorCode, "a gap")
		require.Equal(t, []string{"100/0", "4/0", "1/0", "100/1", "4/1", "1/1"}, p.stored(1))
	})
}

func TestABatchThatKafkaDropsAsARetryFailsItsTransaction(t *testing.T) {
	for _, number := range []int32{1, 100} {
		inBubble(t, func(t *testing.T) {
			p := newTxnProducer(t)
			p.conn.requestAs(outsiderID, p.batches(0, 1)) // as another daemon would have stored a batch of number 4
			require.Equal(t, kerr.OutOfOrderSequenceNumber.Code, p.conn.produceTo(p.batches(0, number))[number].ErrorCode)
			require.Len(t, p.stored(1), 1)
		})
	}
}

func TestMalformedTransactionalBatchesAreRefused(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		p := newTxnProducer(t)
		req := p.batches(0, 100)
		e := &req.Topics[0].Partitions[0]
		for len(e.Records) > 0 {
			e.Records = e.Records[:len(e.Records)-1]
			require.Equal(t, kerr.InvalidRecord.Code, p.conn.produceTo(req)[100].ErrorCode)
		}
		req = p.batches(0, 100)
		req.TransactionID = nil
		require.Equal(t, kerr.InvalidRecord.Code, p.conn.produceTo(req)[100].ErrorCode)
		req = p.batches(0, 100)
		req.Acks = 0
		p.conn.send(3, req)
		p.conn.closed()
		require.Empty(t, p.stored(1))
	})
}

// timeOut has the first batch of a number appended in a leader epoch, and answered as by a broker whose followers are slow.
func (p *txnProducer) timeOut(number, epoch int32) {
	p.conn.requestAs(outsiderID, p.batches(0, 1))
	p.cluster.ControlKey(int16(kmsg.ListOffsets), func(msg kmsg.Request) (kmsg.Response, error, bool) {
		return &kmsg.ListOffsetsResponse{Version: msg.GetVersion(), Topics: []kmsg.ListOffsetsResponseTopic{
			{Topic: "orders", Partitions: []kmsg.ListOffsetsResponseTopicPartition{{Partition: 1, LeaderEpoch: epoch}}},
		}}, nil, true
	})
	p.cluster.ControlKey(int16(kmsg.Produce), func(msg kmsg.Request) (kmsg.Response, error, bool) {
		return &kmsg.ProduceResponse{Version: msg.GetVersion(), Topics: []kmsg.ProduceResponseTopic{
			{Topic: "orders", Partitions: []kmsg.ProduceResponseTopicPartition{{Partition: 1, ErrorCode: kerr.RequestTimedOut.Code}}},
		}}, nil, true
	})
	require.Equal(p.t, kerr.RequestTimedOut.Code, p.conn.produceTo(p.batches(0, number))[number].ErrorCode)
}

func TestATransactionOutlastsSlowReplication(t *testing.T) {
	for _, number := range []int32{1, 100} {
		inBubble(t, func(t *testing.T) {
			p := newTxnProducer(t)
			p.timeOut(number, p.cluster.PartitionInfo("orders", 1).Epoch)
			require.Zero(t, p.conn.produceTo(p.batches(0, 4))[4].ErrorCode, "another number")
			require.Zero(t, p.conn.produceTo(p.batches(0, number))[number].ErrorCode, "the retry")
			require.Zero(t, p.conn.produceTo(p.batches(1, number))[number].ErrorCode)
			require.Len(t, p.stored(1), 3)
		})
	}
}

func TestAnUnreplicatedBatchOfAnotherLeaderEpochIsNotAcknowledged(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		p := newTxnProducer(t)
		p.timeOut(100, p.cluster.PartitionInfo("orders", 1).Epoch+1)
		require.Equal(t, kerr.OutOfOrderSequenceNumber.Code, p.conn.produceTo(p.batches(0, 100))[100].ErrorCode)
	})
}
