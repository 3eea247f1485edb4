package kafka

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/group"
)

// Source is a directory in the types of the group machine: the [Topics] and [Offsets] of a [Resolver].
type Source struct{ Directory *Directory }

// ByName implements [Topics].
func (s Source) ByName(name string) (Topic, bool) { return s.Directory.byName(name) }

// ByID implements [Topics].
func (s Source) ByID(id group.TopicID) (Topic, bool) {
	name, partitions, ok := s.Directory.LookupID(id)
	return Topic{Name: name, ID: id, Partitions: partitions}, ok
}

// Fresh implements [Topics].
func (s Source) Fresh(name string, within time.Duration) bool {
	return s.Directory.FreshName(name, within)
}

// Ask implements [Topics].
func (s Source) Ask(ctx context.Context, names []string, ids []group.TopicID) error {
	plain := make([][16]byte, len(ids))
	for i, id := range ids {
		plain[i] = id
	}
	return s.Directory.AskTopics(ctx, names, plain)
}

// Gone implements [Topics].
func (s Source) Gone(ctx context.Context, id group.TopicID) (bool, error) {
	return s.Directory.TopicGone(ctx, id)
}

// List implements [Offsets].
func (s Source) List(ctx context.Context, asks []group.Ask) []group.ListedOffset {
	plain := make([]OffsetAsk, len(asks))
	for i, a := range asks {
		plain[i] = OffsetAsk{Topic: a.Topic, ID: a.ID, Partition: a.Partition, At: a.At} // both write "latest" and "earliest" as Kafka does
	}
	out := make([]group.ListedOffset, len(asks))
	for i, a := range s.Directory.ListOffsets(ctx, plain) {
		out[i] = group.ListedOffset{Ask: asks[i], Offset: a.Offset, LeaderEpoch: a.LeaderEpoch, Code: listCode(a.Err)}
	}
	return out
}

// listCode is the code for an offset that could not be had: Kafka's own, where it gave one.
func listCode(err error) group.Code {
	if err == nil {
		return group.None
	}
	if known, ok := errors.AsType[*kerr.Error](err); ok {
		return group.Code(known.Code)
	}
	return group.CoordinatorNotAvailable
}
