// Package commitsize divides a group's offsets into commits that Kafka accepts.
//
// A broker writes all offsets of one request to __consumer_offsets as one batch, which must fit that topic's max.message.bytes. Three
// members can each commit 400 KB, while the daemon's commit of all their offsets fails. The daemon may not be allowed to read the limit, so
// it starts at half of Kafka's default, and halves a commit that the broker refuses.
package commitsize

import (
	"cmp"
	"errors"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
)

const (
	firstLimit = 512 << 10
	// minLearned keeps a server error with another cause from making all later commits tiny.
	minLearned = 16 << 10
	// recordOverhead covers the fixed fields of an offset's key and value, and the record's header.
	recordOverhead = 80
)

// Of returns an upper bound for the bytes that one offset takes in the broker's batch.
func Of(group, topic, metadata string) int {
	return len(group) + len(topic) + len(metadata) + recordOverhead
}

// Limit remembers a size that has worked after a larger one was refused. The zero value is ready, and it is safe for concurrent use.
type Limit struct{ learned atomic.Int64 }

// Commit calls send for consecutive parts of offsets, one after another, and returns the first error. An error that concerns only some
// partitions does not hold back the other parts. So after an error any of the offsets may be stored.
func Commit[T any](limit *Limit, offsets []T, size func(T) int, send func([]T) error) (first error) {
	most, halved := cmp.Or(int(limit.learned.Load()), firstLimit), false
	for len(offsets) > 0 {
		n, bytes := 1, size(offsets[0])
		for ; n < len(offsets) && bytes+size(offsets[n]) <= most; n++ {
			bytes += size(offsets[n])
		}
		switch err := send(offsets[:n]); {
		case TooLarge(err) && n > 1:
			most, halved = bytes/2, true
			continue
		case concernsPartition(err):
			first = cmp.Or(first, err)
		case err != nil:
			return cmp.Or(first, err)
		case halved && most >= minLearned:
			limit.learned.Store(int64(most))
		}
		offsets = offsets[n:]
	}
	return first
}

// TooLarge reports whether an error can mean that a commit exceeds the limit. Kafka 4 responds with UNKNOWN_SERVER_ERROR, and Kafka 3 with
// INVALID_COMMIT_OFFSET_SIZE.
func TooLarge(err error) bool {
	return errors.Is(err, kerr.UnknownServerError) || errors.Is(err, kerr.InvalidCommitOffsetSize) ||
		errors.Is(err, kerr.MessageTooLarge) || errors.Is(err, kerr.RecordListTooLarge)
}

func concernsPartition(err error) bool {
	return errors.Is(err, kerr.TopicAuthorizationFailed) || errors.Is(err, kerr.UnknownTopicOrPartition) ||
		errors.Is(err, kerr.UnknownTopicID) || errors.Is(err, kerr.OffsetMetadataTooLarge)
}

// Decisive returns the one of two errors of a response that the sender must give to [Commit]. Either may be nil. The broker refuses
// single partitions before it writes the others, so their errors could hide that the rest was too large.
func Decisive(earlier, later error) error {
	if TooLarge(later) && !TooLarge(earlier) {
		return later
	}
	return cmp.Or(earlier, later)
}
