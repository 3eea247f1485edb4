package watch

import (
	"context"
	"time"

	"github.com/coordinatord/coordinatord/internal/fetch"
)

// Kafka's error codes.
const (
	codeNotLeader   = int16(6)  // NOT_LEADER_OR_FOLLOWER
	codeTopicDenied = int16(29) // TOPIC_AUTHORIZATION_FAILED
)

// Kafka sends the requests of a [Watch]. Methods with a context return when it ends, or soon after; the others do not block. A code is
// NOT_LEADER_OR_FOLLOWER for every failure that newer metadata may fix.
type Kafka interface {
	// Leader returns the broker that leads a partition, and its leader epoch, by the cached metadata; -1 for each that is not known.
	Leader(log fetch.Log) (broker, epoch int32)
	// ResponseTime returns how long the leader of a partition has recently taken to respond; 0: not known.
	ResponseTime(log fetch.Log) time.Duration
	// Refresh requests the metadata of topics.
	Refresh(ctx context.Context, topics []string)
	// ListBounds asks one broker once (ListOffsets), and returns a response for each request. No log is named twice.
	ListBounds(ctx context.Context, broker int32, requests []Request) []Response
	// EpochEnd asks the leader where a leader epoch ends in its log (OffsetForLeaderEpoch).
	EpochEnd(ctx context.Context, log fetch.Log, epoch int32) EpochEnd
	// CheckRead fetches at an offset without waiting, and returns 0 if the daemon's user may read the log.
	CheckRead(ctx context.Context, log fetch.Log, offset int64) (code int16)
}

// Request asks for the high watermark of a log, and optionally for its log start offset and its last stable offset.
type Request struct {
	fetch.Log
	Start, Stable bool
}

// Response has the bounds in a broker's response.
type Response struct {
	Code  int16 // Kafka's; 0: the other fields count
	Epoch int32 // of the leader, which would have refused the request under another one; -1: Kafka reports none
	// Start and Stable are -1 if the response lacks them.
	Start, Stable, High int64
}

// EpochEnd is the end of a leader epoch in a log.
type EpochEnd struct {
	Code  int16 // Kafka's; 0: the other fields count
	Epoch int32 // of the leader, as in [Response]
	// BatchEpoch is the requested epoch, or the newest one before it if the log has no batch of that; -1: unknown to the leader.
	BatchEpoch int32
	End        int64 // the first offset of a later epoch, at least the log start offset; -1: unknown to the leader
}
