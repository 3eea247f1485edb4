package produce

import (
	"errors"
	"math"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/fetch/split"
	"github.com/coordinatord/coordinatord/internal/gateway/errcode"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

// A transactional batch must keep its producer id, so the sequences of all numbers of a real partition are merged into one. Only this
// daemon remembers how. Where that memory is missing or stale, the broker either refuses the batch, or takes it for a retry and drops it.
// The second shows in an offset below the log end. Both fail the transaction, and the producer begins again under a new epoch.

const (
	// maxSequenceEntries bounds the partitions and numbers of one generation of [sequences].
	maxSequenceEntries = 1 << 15
	// brokerBatches is how many batches of a producer a broker recognises as retries.
	brokerBatches = 5
)

// sequences has the merged sequences. It forgets those that were not used for a generation. Any goroutine may use it.
type sequences struct {
	mu           sync.Mutex
	newer, older map[sequenceKey]*sequence
	entries      int // of newer
}

type sequenceKey struct {
	user      string // any client can name any producer id
	topic     [16]byte
	partition int32
	producer  int64
	epoch     int16
}

// sequence is that of one producer epoch in one real partition.
type sequence struct {
	mu      sync.Mutex      // held while a batch is in flight
	next    int32           // that the broker expects; -1: not known
	numbers map[int32]int32 // the next of each number
	last    []storedBatch   // at most brokerBatches
}

type storedBatch struct {
	number, first, merged int32
	leaderEpoch           int32 // just before the append
	replicated            bool  // otherwise a later leader may have another batch under its sequence
}

func (s *sequences) of(key sequenceKey) *sequence {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.newer == nil || s.entries >= maxSequenceEntries {
		s.newer, s.older = map[sequenceKey]*sequence{}, s.newer
		s.entries = 0
	}
	s.entries++ // each batch may add a number
	if s.newer[key] == nil {
		s.newer[key] = s.older[key]
	}
	if s.newer[key] == nil {
		s.newer[key] = &sequence{next: -1, numbers: map[int32]int32{}}
	}
	return s.newer[key]
}

// txnEntry is an entry of a transactional request whose producer may be shown more than the real partitions.
type txnEntry struct {
	kmsg.ProduceRequestTopicPartition
	topic string
	id    [16]byte
	real  int32
}

type produceResult = kmsg.ProduceResponseTopicPartition

func failedProduce(code int16) produceResult {
	result := kmsg.NewProduceResponseTopicPartition()
	result.ErrorCode, result.BaseOffset = code, -1
	return result
}

// produceInSequence stores a transactional batch in its real partition.
func (cn *Conn) produceInSequence(clientID string, plan *producePlan, e *txnEntry) (produceResult, error) {
	batch, ok := split.ReadSequence(e.Records)
	if !ok {
		return failedProduce(kerr.InvalidRecord.Code), nil
	}
	s := cn.sequences.of(sequenceKey{cn.upstream.User(), e.id, e.real, batch.Producer, batch.Epoch})
	if !s.mu.TryLock() { // a batch from the producer's former connection
		return failedProduce(kerr.RequestTimedOut.Code), nil
	}
	defer s.mu.Unlock()
	if i := slices.IndexFunc(s.last, func(b storedBatch) bool { return b.number == e.Partition && b.first == batch.First }); i >= 0 {
		return cn.produceAgain(clientID, plan, e, &s.last[i])
	}
	if _, seen := s.numbers[e.Partition]; !seen {
		s.numbers[e.Partition] = batch.First // if this batch fails, the next one must not overtake it
	}
	end, err := cn.logEnd(clientID, e)
	if err != nil || end.ErrorCode != errcode.None {
		return failedProduce(end.ErrorCode), err
	}
	// A batch's own sequence is safe in any doubt: the broker expects it only if the producer has used no other number.
	merged := batch.First
	if s.numbers[e.Partition] == batch.First {
		next := s.next
		if next < 0 {
			if next, err = cn.sequenceAtRest(clientID, e, batch); err != nil {
				return produceResult{}, err
			}
		}
		if next >= 0 {
			merged = next
		}
	}
	result, err := cn.produceAt(clientID, plan, e, merged)
	switch {
	case err != nil:
	case droppedAsRetry(&result, end.Offset):
		result = failedProduce(kerr.OutOfOrderSequenceNumber.Code)
	case appended(&result, end.Offset):
		s.next = (merged + batch.Count) & math.MaxInt32
		s.numbers[e.Partition] = (batch.First + batch.Count) & math.MaxInt32
		s.last = append(s.last[max(0, len(s.last)+1-brokerBatches):], storedBatch{e.Partition, batch.First, merged, end.LeaderEpoch, result.ErrorCode == errcode.None})
	}
	return result, err
}

func droppedAsRetry(result *produceResult, logEnd int64) bool {
	return result.ErrorCode == kerr.DuplicateSequenceNumber.Code || result.ErrorCode == errcode.None && result.BaseOffset < logEnd
}

// appended reports whether the leader has written a batch. A broker that gives up waiting for its followers still returns the offset.
func appended(result *produceResult, logEnd int64) bool {
	code := result.ErrorCode
	return result.BaseOffset >= logEnd && (code == errcode.None || code == kerr.RequestTimedOut.Code || code == kerr.NotEnoughReplicasAfterAppend.Code)
}

// produceAgain sends the retry of a batch.
func (cn *Conn) produceAgain(clientID string, plan *producePlan, e *txnEntry, b *storedBatch) (produceResult, error) {
	if b.replicated {
		return cn.produceAt(clientID, plan, e, b.merged)
	}
	end, err := cn.logEnd(clientID, e)
	if err != nil || end.ErrorCode != errcode.None {
		return failedProduce(end.ErrorCode), err
	}
	result, err := cn.produceAt(clientID, plan, e, b.merged)
	if err != nil {
		return result, err
	}
	if (end.LeaderEpoch < 0 || end.LeaderEpoch != b.leaderEpoch) && droppedAsRetry(&result, end.Offset) {
		return failedProduce(kerr.OutOfOrderSequenceNumber.Code), nil
	}
	b.replicated = result.ErrorCode == errcode.None
	return result, nil
}

var errNotOnePartition = errors.New("the broker's response does not have exactly the requested partition")

// produceAt sends one batch with another first sequence.
func (cn *Conn) produceAt(clientID string, plan *producePlan, e *txnEntry, first int32) (produceResult, error) {
	split.ReplaceSequence(e.Records, first)
	req := *plan.req
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: e.topic, TopicID: e.id, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: e.real, Records: e.Records}}}}
	msg, err := cn.upstream.RoundTrip(clientID, &req)
	if err != nil {
		return produceResult{}, err
	}
	resp := msg.(*kmsg.ProduceResponse)
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return produceResult{}, errNotOnePartition
	}
	plan.resp.ThrottleMillis = max(plan.resp.ThrottleMillis, resp.ThrottleMillis)
	result := resp.Topics[0].Partitions[0]
	result.CurrentLeader = kmsg.NewProduceResponseTopicPartitionCurrentLeader()
	return result, nil
}

// logEnd returns the log end offset at the connection's broker. A consumer would get the high watermark, which lacks the latest batches.
func (cn *Conn) logEnd(clientID string, e *txnEntry) (end kmsg.ListOffsetsResponseTopicPartition, err error) {
	const debuggingReplica = -2
	msg, err := cn.upstream.RoundTrip(clientID, &kmsg.ListOffsetsRequest{Version: 4, ReplicaID: debuggingReplica, Topics: []kmsg.ListOffsetsRequestTopic{
		{Topic: e.topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: e.real, CurrentLeaderEpoch: -1, Timestamp: kafka.AtLatest}}},
	}})
	if err != nil {
		return end, err
	}
	resp := msg.(*kmsg.ListOffsetsResponse)
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return end, errNotOnePartition
	}
	return resp.Topics[0].Partitions[0], nil
}

// sequenceAtRest returns the sequence that the broker expects of a producer that has no open transaction in the partition, so that the batch
// cannot be a retry. Otherwise, and for a client without READ on the topic, it returns -1.
func (cn *Conn) sequenceAtRest(clientID string, e *txnEntry, batch split.Sequence) (int32, error) {
	if _, err := cn.upstream.ForwardedVersion(int16(kmsg.DescribeProducers)); err != nil {
		return -1, nil //nolint:nilerr // The broker is too old to tell.
	}
	msg, err := cn.upstream.RoundTrip(clientID, &kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{{Topic: e.topic, Partitions: []int32{e.real}}}})
	if err != nil {
		return -1, err
	}
	resp := msg.(*kmsg.DescribeProducersResponse)
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return -1, errNotOnePartition
	}
	for _, p := range resp.Topics[0].Partitions[0].ActiveProducers {
		if p.ProducerID == batch.Producer && p.ProducerEpoch == int32(batch.Epoch) && p.CurrentTxnStartOffset < 0 {
			return (p.LastSequence + 1) & math.MaxInt32, nil
		}
	}
	return -1, nil
}
