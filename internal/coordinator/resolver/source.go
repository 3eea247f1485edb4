package resolver

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

// Source adapts a directory to the types of the group state machine. It is the [Topics] and [Offsets] of a [Resolver].
type Source struct{ Directory *kafka.Directory }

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

// List implements [Offsets].
func (s Source) List(ctx context.Context, requests []event.Ask) []event.ListedOffset {
	plain := make([]kafka.OffsetRequest, len(requests))
	for i, a := range requests {
		plain[i] = kafka.OffsetRequest{Topic: a.Topic, ID: a.ID, Partition: a.Partition, At: a.At} // both encode "latest" and "earliest" as Kafka does
	}
	out := make([]event.ListedOffset, len(requests))
	for i, a := range s.Directory.ListOffsets(ctx, plain) {
		out[i] = event.ListedOffset{Ask: requests[i], Offset: a.Offset, LeaderEpoch: a.LeaderEpoch, Code: listCode(a.Err)}
	}
	return out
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
