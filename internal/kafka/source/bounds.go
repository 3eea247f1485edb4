package source

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

// metadataWait bounds how long a request for bounds waits for Metadata: a silent broker must not hold up the partitions of the others.
const metadataWait = 100 * time.Millisecond

// LeaderEpoch implements [cache.Source].
func (s *Source) LeaderEpoch(log fetch.Log) int32 {
	replicas, _ := s.dir.Replicas(log)
	return replicas.Epoch
}

// metadataDue reports whether a topic's metadata needs a refresh. The leaders' responses do not suffice: a leader may be deposed without
// knowing, and ListOffsets names no topic id.
func (s *Source) metadataDue(topic string) bool { return !s.dir.FreshName(topic, cache.MaxStale/4) }

// Bounds implements [cache.Source]. Concurrent calls share their ListOffsets requests to a leader.
func (s *Source) Bounds(ctx context.Context, q cache.BoundsRequest) (r cache.FetchResponse) {
	if s.metadataDue(q.Topic) {
		wait, cancel := context.WithTimeout(ctx, metadataWait)
		_ = s.dir.RefreshTopics(wait, []string{q.Topic}, nil) // a late response is cached all the same
		cancel()
	}
	s.retry(ctx, q.Topic, func() int16 {
		r = s.bounds(ctx, &q)
		return r.Code
	})
	return r
}

func (s *Source) bounds(ctx context.Context, q *cache.BoundsRequest) cache.FetchResponse {
	r := cache.FetchResponse{Epoch: s.LeaderEpoch(q.Log), High: -1, LastStable: -1, LogStart: -1}
	lookups, into := make([]kafka.OffsetRequest, 0, 3), make([]*int64, 0, 3)
	add := func(bound *int64, at int64, committed bool) {
		lookups = append(lookups, kafka.OffsetRequest{Topic: q.Topic, ID: q.TopicID, Partition: q.Partition, At: at, Committed: committed, Fenced: true})
		into = append(into, bound)
	}
	add(&r.High, kafka.AtLatest, false)
	if q.LastStable {
		add(&r.LastStable, kafka.AtLatest, true)
	}
	if q.LogStart {
		add(&r.LogStart, kafka.AtEarliest, false)
	}
	for i, result := range s.dir.ListOffsets(ctx, lookups) {
		if result.Err != nil {
			return failure(codeOf(result.Err))
		}
		*into[i] = result.Offset
	}
	if s.LeaderEpoch(q.Log) != r.Epoch {
		return failure(codeNotLeader) // the requests may have named either epoch
	}
	// The offsets come from successive requests, in any order.
	if q.LastStable {
		r.LastStable = max(r.LastStable, r.LogStart)
	}
	r.High = max(r.High, r.LastStable, r.LogStart)
	return r
}

// codeOf returns the code that consumers get for an error of ListOffsets. It is NOT_LEADER_OR_FOLLOWER for all that a moved leader or
// stale metadata can cause.
func codeOf(err error) int16 {
	kafkaErr, ok := errors.AsType[*kerr.Error](err)
	if !ok {
		return codeNotLeader
	}
	switch kafkaErr.Code {
	case kerr.ReplicaNotAvailable.Code, kerr.KafkaStorageError.Code, kerr.UnknownTopicOrPartition.Code, kerr.UnknownTopicID.Code:
		return codeNotLeader
	}
	return forClients(kafkaErr.Code)
}
