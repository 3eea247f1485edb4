package oracle

import (
	"strings"
	"time"
)

// Evidence is the history of a test run. Its instants are nanoseconds of one clock; with Explain they may be any ordered numbers.
type Evidence struct {
	Keys         map[int32][]*string // the keys of the topic's records, by partition and offset; nil: no key
	HandlerCalls []HandlerCall
	Unit         time.Duration // the unit of the instants, for messages; 0: they only give an order
	// Closed are members that may each have committed and dropped one record when they were closed, as kcat does.
	Closed []string
	// Orders replaces the order by key, for a group with another rule. Each call must lie in the span of one at least.
	Orders []Order
	// Positions is nil unless all members read whole partitions.
	Positions *Positions

	Killed map[string]int64 // members that were ended with SIGKILL, and when
	Away   []Span           // outages of the coordinator that made members fence themselves
	// Explain gives the cause of a duplicate, for a caller that knows more than Killed and Away. It replaces the default causes.
	Explain func(before, again *HandlerCall) Cause
}

// HandlerCall is one call of a handler with one record, or the moment at which a plain consumer was given a record.
type HandlerCall struct {
	Member    string // the process
	Worker    string
	Lease     uint64 // 0: a plain consumer
	Partition int32
	Offset    int64
	Key       *string // nil: none
	Begun     int64   // the latest instant at which it may have begun
	Ended     int64   // the earliest instant at which it may have ended, or was killed
	Done      bool    // the record was processed
}

func (h *HandlerCall) handler() string { return strings.Trim(h.Member+"/"+h.Worker, "/") }

func (h *HandlerCall) record() Record { return Record{h.Partition, h.Offset, h.Key} }

// Span is the time between two instants.
type Span struct{ From, To int64 }

// outageReach is how long around an outage a finished record may have stayed uncommitted, in nanoseconds.
const outageReach = 10e9

// Cause is why a processed record was handled again.
type Cause string

// The default causes.
const (
	ByKill      Cause = "kill"        // the previous handler was killed before it could commit
	ByPlain     Cause = "plain"       // the previous handler was a plain consumer that had not committed
	ByOutage    Cause = "outage"      // the coordinator was unavailable
	Unexplained Cause = "unexplained" // a violated guarantee
)
