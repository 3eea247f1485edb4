// Package position holds the rule for a revocation that the daemon begins, where Kafka would have had none.
//
// In a partition without a commit, a member has its position only in memory. After a revocation the next owner applies
// auto.offset.reset, and latest skips records. So the daemon first secures the position: it stores an offset at which the next owner
// begins. In doubt the revocation waits, and one that cannot wait takes the earliest position that the member could have had.
package position

import (
	"strconv"
	"time"
)

// A start may be far behind a member that never commits. It is in doubt beyond both of these bounds, unless the topic has commits.
const (
	maxReplayed  = 1000 // offsets
	maxReplayAge = time.Minute
)

// Evidence is the knowledge of one partition without a commit.
type Evidence struct {
	// Start is an offset below which the owner has not begun; negative: none is known. Exact says that it began there, Age ago.
	Start int64
	Exact bool
	Age   time.Duration
	// MayResumeAfter says that the client may take a committed offset for that of its last processed record.
	MayResumeAfter bool
	// FromStart says that the client begins at the log start by itself, and so will be given no offset.
	FromStart bool
	// TopicCommitted says that the group has a commit in another partition of the topic.
	TopicCommitted bool
	// The bounds of the log; each is negative if it is not known.
	LogStart, LogEnd int64
}

// Doubt is why a revocation should wait; empty: it need not.
type Doubt string

// The doubts.
const (
	UnknownLog     Doubt = "its log start or end offset is not known"
	UnknownStart   Doubt = "the daemon has missed its member's first fetch, or cannot tell it from that of another reader with the same client id"
	UnknownLibrary Doubt = "its member's client library may resume after the offset that it is given"
	LongReplay     Doubt = "its member would read everything again since it began"
)

// Earliest returns the earliest position that the owner could have, at least 0.
func (e *Evidence) Earliest() (offset int64, doubt Doubt) {
	offset = max(e.Start, e.LogStart, 0)
	if e.MayResumeAfter {
		offset = max(offset-1, e.LogStart, 0)
	}
	switch {
	case e.LogStart < 0, e.LogEnd < e.LogStart: // the end may be older than the start
		return offset, UnknownLog
	case !e.Exact && e.LogStart < e.LogEnd: // in an empty log every reader begins at the same offset
		return offset, UnknownStart
	case e.MayResumeAfter && !e.FromStart:
		return offset, UnknownLibrary
	case !e.TopicCommitted && e.LogEnd-offset > maxReplayed && e.Age > maxReplayAge:
		return offset, LongReplay
	}
	return offset, ""
}

// Reason tells an operator why a revocation waits. Its subject is missing.
func (d Doubt) Reason(topic string, partition int32) string {
	return "waits for a commit of " + topic + "-" + strconv.Itoa(int(partition)) + ", whose position a rebalance would lose: " + string(d)
}

// Metadata marks an offset in Kafka's group as a secured position. It names the offset, since a client may copy it into its own commits.
func Metadata(offset int64) string { return "coordinatord: position " + strconv.FormatInt(offset, 10) }

// Marked reports whether an offset in Kafka's group is a secured position, and so no commit.
func Marked(offset int64, metadata *string) bool {
	return metadata != nil && *metadata != "" && *metadata == Metadata(offset)
}
