package kafka

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
)

// metadataWait bounds how long a request for bounds waits for Metadata: a silent broker must not hold up the partitions of the others.
const metadataWait = 100 * time.Millisecond

// LeaderEpoch implements cache.Source.
func (s *ViewSource) LeaderEpoch(log fetch.Log) int32 {
	t, ok := s.dir.topics.named(log.Topic)
	if !ok || t.id != log.TopicID || log.Partition < 0 || int(log.Partition) >= len(t.epochs) {
		return -1
	}
	return t.epochs[log.Partition]
}

// metadataDue tells whether Kafka is to be asked for a topic again. Its leaders alone are no witnesses: one may be deposed without
// knowing, and ListOffsets names no topic id.
func (s *ViewSource) metadataDue(topic string) bool { return !s.dir.FreshName(topic, cache.MaxStale/4) }

// Bounds implements cache.Source. Requests of one time to one broker share ListOffsets requests.
func (s *ViewSource) Bounds(ctx context.Context, q cache.BoundsRequest) (a cache.FetchResponse) {
	if s.metadataDue(q.Topic) {
		wait, cancel := context.WithTimeout(ctx, metadataWait)
		_ = s.dir.RefreshTopics(wait, []string{q.Topic}, nil) // a late response is cached all the same
		cancel()
	}
	s.atLeader(ctx, q.Topic, func() int16 {
		a = s.bounds(ctx, &q)
		return a.Code
	})
	return a
}

func (s *ViewSource) bounds(ctx context.Context, q *cache.BoundsRequest) cache.FetchResponse {
	a := cache.FetchResponse{Epoch: s.LeaderEpoch(q.Log), High: -1, LastStable: -1, LogStart: -1}
	var asks []OffsetRequest
	var into []*int64
	add := func(bound *int64, at int64, committed bool) {
		asks = append(asks, OffsetRequest{Topic: q.Topic, ID: q.TopicID, Partition: q.Partition, At: at, Committed: committed, Fenced: true})
		into = append(into, bound)
	}
	add(&a.High, AtLatest, false)
	if q.LastStable {
		add(&a.LastStable, AtLatest, true)
	}
	if q.LogStart {
		add(&a.LogStart, AtEarliest, false)
	}
	answers := make([]OffsetResponse, len(asks))
	s.dir.offsets.list(ctx, asks, answers, indexes(len(asks)))
	for i, answer := range answers {
		if answer.Err != nil {
			return cache.FetchResponse{Code: codeOf(answer.Err)}
		}
		*into[i] = answer.Offset
	}
	if s.LeaderEpoch(q.Log) != a.Epoch {
		return cache.FetchResponse{Code: codeNotLeader} // the requests may have named either epoch
	}
	// The offsets come from successive requests, in any order.
	if q.LastStable {
		a.LastStable = max(a.LastStable, a.LogStart)
	}
	a.High = max(a.High, a.LastStable, a.LogStart)
	return a
}

// codeOf returns the code that readers of a view get for an error of the daemon's request.
func codeOf(err error) int16 {
	if known, ok := errors.AsType[*kerr.Error](err); ok && !staleMetadata(err) {
		return forClients(known.Code)
	}
	return codeNotLeader
}

// EpochEnd implements cache.Source.
func (s *ViewSource) EpochEnd(ctx context.Context, log fetch.Log, batchEpoch int32) (end cache.EpochEnd) {
	s.atLeader(ctx, log.Topic, func() int16 {
		end = s.epochEnd(ctx, log, batchEpoch)
		return end.Code
	})
	return end
}

func (s *ViewSource) epochEnd(ctx context.Context, log fetch.Log, batchEpoch int32) cache.EpochEnd {
	leader, epoch, ok := s.dir.leader(log.Topic, log.TopicID, log.Partition)
	if !ok {
		return cache.EpochEnd{Code: codeNotLeader}
	}
	p := kmsg.NewOffsetForLeaderEpochRequestTopicPartition()
	p.Partition, p.CurrentLeaderEpoch, p.LeaderEpoch = log.Partition, epoch, batchEpoch
	req := kmsg.NewPtrOffsetForLeaderEpochRequest()
	req.ReplicaID = -1
	req.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: log.Topic, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{p}}}
	ctx, cancel := context.WithTimeout(ctx, RequestTimeout)
	defer cancel()
	resp, err := req.RequestWith(ctx, s.dir.client.Broker(int(leader)))
	if err != nil || len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return cache.EpochEnd{Code: codeNotLeader}
	}
	from := &resp.Topics[0].Partitions[0]
	return cache.EpochEnd{Code: forClients(from.ErrorCode), Epoch: epoch, BatchEpoch: from.LeaderEpoch, End: from.EndOffset}
}

// MayCompact implements cache.Source.
func (s *ViewSource) MayCompact(fetch.Log) bool { return true }
