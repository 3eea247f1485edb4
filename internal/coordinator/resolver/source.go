package resolver

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/watch"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

// Source adapts a directory and a watch to the types of the group state machine. It is the [Topics] and [Offsets] of a [Resolver].
type Source struct {
	Directory *kafka.Directory
	Watch     *watch.Watch // only for Offsets
}

// ByName implements [Topics].
func (s Source) ByName(name string) (Topic, bool) {
	name, id, partitions, ok := s.Directory.LookupTopic(name)
	return Topic{Name: name, ID: id, Partitions: partitions}, ok
}

// ByID implements [Topics].
func (s Source) ByID(id image.TopicID) (Topic, bool) {
	name, partitions, ok := s.Directory.LookupID(id)
	return Topic{Name: name, ID: id, Partitions: partitions}, ok
}

// Fresh implements [Topics].
func (s Source) Fresh(name string, within time.Duration) bool {
	return s.Directory.FreshName(name, within)
}

// Refresh implements [Topics].
func (s Source) Refresh(ctx context.Context, names []string, ids []image.TopicID) error {
	plain := make([][16]byte, len(ids))
	for i, id := range ids {
		plain[i] = id
	}
	return s.Directory.RefreshTopics(ctx, names, plain)
}

// Gone implements [Topics].
func (s Source) Gone(ctx context.Context, id image.TopicID) (bool, error) {
	return s.Directory.TopicGone(ctx, id)
}

// Patience implements [Topics].
func (s Source) Patience(base time.Duration) time.Duration { return s.Directory.Patience(base) }

// logOf returns the real partition. A zero id stands for the topic that has the name now.
func (s Source) logOf(topic string, id image.TopicID, partition int32) fetch.Log {
	if id == (image.TopicID{}) {
		id, _, _ = s.Directory.LookupName(topic)
	}
	return s.Directory.RealLog(fetch.Log{Topic: topic, TopicID: id, Partition: partition})
}

// KnownEnd implements [Offsets].
func (s Source) KnownEnd(topic string, id image.TopicID, partition int32) int64 {
	return s.Watch.High(s.logOf(topic, id, partition))
}

// List implements [Offsets]. The watch has the bounds, and the directory searches by time. A log start has no leader epoch: no
// truncation can make a reader miss a record there.
func (s Source) List(ctx context.Context, requests []event.Ask) []event.ListedOffset {
	out, need := make([]event.ListedOffset, len(requests)), watch.Fresh()
	var bounds, times []*event.ListedOffset
	var logs []fetch.Log
	for i, a := range requests {
		out[i] = event.ListedOffset{Ask: a, Offset: -1, LeaderEpoch: -1}
		if a.At >= 0 {
			times = append(times, &out[i])
			continue
		}
		bounds = append(bounds, &out[i])
		logs = append(logs, s.logOf(a.Topic, a.ID, a.Partition))
		need.Start = need.Start || a.At == event.AskEarliest
	}
	var searching sync.WaitGroup
	if times != nil {
		searching.Go(func() { s.searchTimes(ctx, times) })
	}
	s.Watch.BoundsOf(ctx, logs, need, func(i int, b watch.Bounds) {
		a := bounds[i]
		a.Code = image.Code(b.Code)
		if a.At == event.AskEarliest {
			a.Offset = b.Start
		} else {
			a.Offset, a.LeaderEpoch = b.High, b.Epoch
		}
	})
	searching.Wait()
	return out
}

func (s Source) searchTimes(ctx context.Context, results []*event.ListedOffset) {
	requests := make([]kafka.OffsetRequest, len(results))
	for i, a := range results {
		requests[i] = kafka.OffsetRequest{Topic: a.Topic, ID: a.ID, Partition: a.Partition, At: a.At}
	}
	for i, a := range s.Directory.ListOffsets(ctx, requests) {
		results[i].Code = listCode(a.Err)
		results[i].Offset, results[i].LeaderEpoch = a.Offset, a.LeaderEpoch
	}
}

// listCode returns the error code for a failed offset request: Kafka's own, if there is one.
func listCode(err error) image.Code {
	if err == nil {
		return image.None
	}
	if kafkaErr, ok := errors.AsType[*kerr.Error](err); ok {
		return image.Code(kafkaErr.Code)
	}
	return image.CoordinatorNotAvailable
}
