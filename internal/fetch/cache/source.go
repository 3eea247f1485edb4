package cache

import (
	"context"
	"time"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/split"
)

// Source reads the logs of real partitions from their leaders. Methods with a context return when it ends, or soon after.
type Source interface {
	// Fetch reads from one partition, and waits at its end.
	Fetch(ctx context.Context, q FetchRequest) FetchResponse
	// LeaderEpoch returns the newest leader epoch that is known, -1 if none is. It does not block.
	LeaderEpoch(log fetch.Log) int32
	// MayCompact is false only if the topic's cleanup.policy was recently seen to lack compaction. It does not block.
	MayCompact(log fetch.Log) bool
}

// FetchRequest requests records of one partition.
type FetchRequest struct {
	fetch.Log
	Offset    int64
	Committed bool          // up to the last stable offset, with a list of aborted transactions
	MaxBytes  int32         // as brokers take it: the first batch comes whole
	Wait      time.Duration // how long the broker may wait for a first byte; 0: Offset is known to be below the end of the log
}

// FetchResponse is a broker's response for one partition.
type FetchResponse struct {
	Code       int16 // Kafka's; 0: the other fields count
	Epoch      int32 // of the leader, which would have refused the request under another one; -1: Kafka reports none
	High       int64 // high watermark
	LastStable int64
	LogStart   int64
	Records    []byte // whole batches, the last one perhaps cut off
	Next       int64  // the offset after the last whole batch, by its unverified header; 0: not known
	Aborted    []split.Aborted

	// Sent and Received are the times of a request that the source had sent before the call. Both are zero for any other.
	Sent, Received time.Time
	// Follower says that another replica than the leader has responded, whose bounds may lag.
	Follower bool
}
