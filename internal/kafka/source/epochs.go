package source

import (
	"context"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/watch"
)

// epochQueues keeps one OffsetForLeaderEpoch request in flight to each broker, and collects the next one meanwhile. The restart of a
// broker changes the epochs of all its partitions at once.
type epochQueues struct {
	mu       sync.Mutex
	byBroker map[int32][]*epochQuery // a key is present while a goroutine serves it
}

type epochQuery struct {
	topicPartition
	epoch  int32
	result watch.EpochEnd // has the leader's epoch from the start; final once done is closed
	done   chan struct{}
}

// EpochEnd implements [watch.Kafka].
func (s *Source) EpochEnd(ctx context.Context, log fetch.Log, epoch int32) (end watch.EpochEnd) {
	s.retry(ctx, log.Topic, func() int16 {
		end = s.epochEnd(ctx, log, epoch)
		return end.Code
	})
	return end
}

func (s *Source) epochEnd(ctx context.Context, log fetch.Log, epoch int32) watch.EpochEnd {
	broker, current := s.Leader(log)
	failed := watch.EpochEnd{Code: codeNotLeader, Epoch: current}
	if broker < 0 {
		return failed
	}
	q := &epochQuery{topicPartition{log.Topic, log.Partition}, epoch, failed, make(chan struct{})}
	if s.epochs.add(broker, q) {
		s.start(func() {
			for batch := s.epochs.next(broker); len(batch) > 0; batch = s.epochs.next(broker) {
				s.requestEpochEnds(broker, batch)
			}
		})
	}
	select {
	case <-q.done:
		return q.result
	case <-ctx.Done():
	case <-s.ctx.Done():
	}
	return failed
}

// add reports whether the queue needs a goroutine.
func (e *epochQueues) add(broker int32, q *epochQuery) (first bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	queue, served := e.byBroker[broker]
	e.byBroker[broker] = append(queue, q)
	return !served
}

// next takes the oldest query of each partition.
func (e *epochQueues) next(broker int32) map[topicPartition]*epochQuery {
	e.mu.Lock()
	defer e.mu.Unlock()
	batch := make(map[topicPartition]*epochQuery)
	e.byBroker[broker] = slices.DeleteFunc(e.byBroker[broker], func(q *epochQuery) bool {
		if batch[q.topicPartition] != nil {
			return false
		}
		batch[q.topicPartition] = q
		return true
	})
	if len(batch) == 0 {
		delete(e.byBroker, broker)
	}
	return batch
}

func (s *Source) requestEpochEnds(broker int32, batch map[topicPartition]*epochQuery) {
	byTopic := make(map[string][]kmsg.OffsetForLeaderEpochRequestTopicPartition)
	for _, q := range batch {
		byTopic[q.topic] = append(byTopic[q.topic], kmsg.OffsetForLeaderEpochRequestTopicPartition{
			Partition: q.partition, CurrentLeaderEpoch: q.result.Epoch, LeaderEpoch: q.epoch,
		})
	}
	req := kmsg.NewPtrOffsetForLeaderEpochRequest()
	req.ReplicaID = -1
	for topic, partitions := range byTopic {
		req.Topics = append(req.Topics, kmsg.OffsetForLeaderEpochRequestTopic{Topic: topic, Partitions: partitions})
	}
	if resp, err := s.Request(s.ctx, broker, req); err == nil {
		for _, t := range resp.(*kmsg.OffsetForLeaderEpochResponse).Topics {
			for _, p := range t.Partitions {
				if q := batch[topicPartition{t.Topic, p.Partition}]; q != nil {
					q.result = watch.EpochEnd{Code: listCode(p.ErrorCode), Epoch: q.result.Epoch, BatchEpoch: p.LeaderEpoch, End: p.EndOffset}
				}
			}
		}
	}
	for _, q := range batch {
		close(q.done)
	}
}
