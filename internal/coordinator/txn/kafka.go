package txn

import (
	"context"
	"errors"
	"math"
	"time"
	"unicode/utf16"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/group/image"
)

// OffsetsTopic is the topic into which Kafka writes the marker of a transaction that includes a group.
const OffsetsTopic = "__consumer_offsets"

// Kafka is the interface to the brokers that a [Tracker] needs. Methods are safe for concurrent use and return when ctx ends. Each result
// comes from a request sent after the call began. Kafka's error codes are returned as *kerr.Error.
type Kafka interface {
	// Partitions returns the partition count of [OffsetsTopic], at least 1 and possibly cached. If the topic is missing, it makes Kafka
	// create it.
	Partitions(ctx context.Context) (int32, error)
	// End returns the high watermark of a partition of [OffsetsTopic].
	End(ctx context.Context, partition int32) (int64, error)
	// Read returns the producer id of each marker in [offset, next). With wait it blocks for a while at the end of the log.
	Read(ctx context.Context, partition int32, offset int64, wait bool) (producers []int64, next int64, err error)
	// Describe returns the latest transaction of a transactional id. broker is the coordinator that the producer uses; all brokers are
	// queried if that is not the cached coordinator.
	Describe(ctx context.Context, id string, broker int32) (Status, error)
	// AddGroup adds a group to a producer's transaction, and opens one if none is open.
	AddGroup(ctx context.Context, t image.Txn, group string) error
	// Patience extends a timeout by a few of Kafka's recent response times. It never blocks.
	Patience(base time.Duration) time.Duration
}

// Special values of the broker id in [Kafka.Describe].
const (
	AnyBroker  = -1 // the cached coordinator
	AllBrokers = -2 // the latest status of any broker, which bypasses a deposed coordinator
)

// PartitionOf returns a group's partition of [OffsetsTopic], by Java's String.hashCode as Kafka does. partitions is at least 1.
func PartitionOf(group string, partitions int32) int32 {
	var hash int32
	for _, unit := range utf16.Encode([]rune(group)) {
		hash = 31*hash + int32(unit)
	}
	if hash == math.MinInt32 {
		return 0
	}
	return max(hash, -hash) % partitions
}

// ErrNoTopic says that [OffsetsTopic] does not exist yet.
var ErrNoTopic = errors.New("the topic " + OffsetsTopic + " does not exist, and Kafka has not created it: " +
	"compare the brokers' offsets.topic.replication.factor with the number of live brokers")

// MissingACL is an ACL that the daemon's own user lacks.
type MissingACL string

// Error names the ACL.
func (r MissingACL) Error() string { return "the daemon's Kafka user needs " + string(r) }

// Denied reports whether err is a [MissingACL], which retries cannot fix.
func Denied(err error) bool { return errors.As(err, new(MissingACL)) }

// needs replaces Kafka's authorization error with the ACL that is missing.
func needs(err error, refusal *kerr.Error, acl, resource string) error {
	if errors.Is(err, refusal) {
		return MissingACL(acl + " " + resource)
	}
	return err
}
