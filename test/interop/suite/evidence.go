package suite

import (
	"time"

	"github.com/coordinatord/coordinatord/internal/dev/oracle"

	"github.com/coordinatord/coordinatord/test/interop/member"
)

const (
	// clockError bounds how far the clocks of two processes may be apart, in nanoseconds, where one tells the time of day and
	// the other that of the monotonic clock.
	clockError = int64(time.Millisecond)
	// readDelay bounds how long after it was printed a line is read, for kcat, which does not tell when it had a record.
	readDelay = int64(250 * time.Millisecond)
)

// recordID is a record of the topic.
type recordID struct {
	partition int32
	offset    int64
}

// handlerCalls returns the handler calls in a journal. Calls of members that were killed in the middle ended when they were killed;
// skew is how far the time of day is ahead of the monotonic clock, in nanoseconds.
func (j *journal) handlerCalls(killed map[string]int64, skew int64) []oracle.HandlerCall {
	type reader struct {
		member string
		recordID
	}
	entries, _ := j.since(0)
	var out []oracle.HandlerCall
	open := map[reader]int{} // Where in out a handling is that has not ended.
	for _, e := range entries {
		l := &e.line
		r := reader{e.member, recordID{l.Partition, l.Offset}}
		h := oracle.HandlerCall{Member: e.member, Worker: l.Worker, Lease: l.Lease, Partition: l.Partition, Offset: l.Offset, Key: l.Key}
		switch l.Event {
		case "record":
			at := e.at*1000 - skew
			h.Begun, h.Ended, h.Done = at+clockError, at-clockError, true
			if l.Time == 0 {
				h.Ended -= readDelay
			}
			out = append(out, h)
		case "start":
			h.Begun, h.Ended = l.Mono, l.Mono
			if at, ok := killed[e.member]; ok {
				h.Ended = max(at, l.Mono)
			}
			open[r] = len(out)
			out = append(out, h)
		case "end":
			if i, ok := open[r]; ok {
				out[i].Ended, out[i].Done = l.Mono, true
				delete(open, r)
			}
		}
	}
	return out
}

// clockSkew is how far the time of day is ahead of the monotonic clock, in nanoseconds.
func clockSkew() int64 { return time.Now().UnixNano() - member.Monotonic() }
