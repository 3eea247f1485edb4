package worker

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/worker/internal/engine"
)

// Range is a key range and the worker that holds it.
type Range struct {
	Topic     string
	Partition int32
	Lo, Hi    uint32 // the slots, both included
	Worker    string
	Lease     uint64
}

func ranges(rs []engine.Range) []Range {
	out := make([]Range, len(rs))
	for i, r := range rs {
		out[i] = Range(r)
	}
	return out
}

// Info describes the record that a handler is called for, and the attempt.
type Info struct {
	Topic     string
	Partition int32
	Offset    int64
	Slot      uint32 // of the record's key
	Worker    string
	Lease     uint64 // the fencing token: a later owner of the slot has a higher one. 0: a plain member
	Attempt   int    // 1: the first
}

// InfoFrom returns the Info of a handler's context. ok is false for any other context.
func InfoFrom(ctx context.Context) (info Info, ok bool) {
	i, ok := engine.InfoFrom(ctx)
	return Info(i), ok
}

// Run is one run of a handler, as Config.Trace sees it.
type Run struct {
	Info
	Context context.Context // the handler's
	Record  *kgo.Record
	Start   time.Time
	End     time.Time // zero in the call before the handler
	Err     error     // in the call after the handler: its result, or a [*PanicError]
}

// Defer lets a handler complete its record asynchronously. The handler may return nil at once; the record counts as running until the
// returned function is called, with nil or an error. Only the first call counts, and any goroutine may make it. An error returned by
// the handler itself counts as that first call. A deferred record counts against Concurrency. Defer returns nil if ctx is not a
// handler's context.
func Defer(ctx context.Context) func(error) { return engine.Defer(ctx) }
