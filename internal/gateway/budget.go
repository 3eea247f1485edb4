package gateway

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/memory"
	"github.com/coordinatord/coordinatord/wire"
)

// lookLease is the memory for the response to the request in [upstream.Look]. Requests for the coordinator do not pass there, so they never
// wait for the budget. It belongs to the goroutine that reads from the client.
type lookLease struct {
	budget  *memory.Budget
	current *memory.Lease // nil outside Look
	spare   *memory.Lease // empty; it saves an allocation for each request
}

func (l *lookLease) begin(key int16) {
	if l.spare == nil {
		l.spare = l.budget.Lease()
	}
	l.current = l.spare
	l.current.SetUrgent(isUrgent(key))
}

// isUrgent reports whether a response overtakes those with records. Without Metadata a client can do nothing at all.
func isUrgent(key int16) bool { return !wire.HasRecords(key) }

// end hands the lease over to the response, which it encodes so that it can be spilled. review sees the response before that.
func (l *lookLease) end(v wire.Verdict, review func(kmsg.Response)) wire.Verdict {
	lease := l.current
	l.current = nil
	size := lease.Size()
	if size > 0 && v.Resp != nil && v.After == 0 {
		review(v.Resp)
		if body := v.Resp.AppendTo(make([]byte, 0, size+memory.Small)); body != nil { // else wire reports that it cannot be encoded
			v = wire.Verdict{Body: body}
		}
	}
	if size > 0 && v.Body != nil {
		v = wire.Verdict{Parts: &wire.Parts{Pieces: [][]byte{v.Body}}}
	}
	if size == 0 || v.Parts == nil {
		lease.Release()
		return v
	}
	l.spare = nil
	return wire.Verdict{Leased: lease.Send(v.Parts.Pieces, v.Parts.Done)}
}

// readFrame consumes a broker's response of size bytes, and returns it without its length prefix. A large one waits in the socket until
// the lease covers it. lease may be nil.
func readFrame(ctx context.Context, rd *wire.Reader, size int, lease *memory.Lease) ([]byte, error) {
	rd.Discard(sizeLen)
	if lease == nil || size <= memory.Small {
		return rd.ReadFull(nil, size)
	}
	return rd.ReadLeased(ctx, lease, size)
}
