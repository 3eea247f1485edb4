package admin

import (
	"context"

	"github.com/coordinatord/coordinatord/internal/cluster/peer"
)

// A Line keeps a connection to a node open, for an operation that is too frequent to dial each time. The zero value has none yet. It is not
// safe for concurrent use.
type Line struct {
	conn *peer.Conn
	id   uint64 // of the node
}

// Close closes the connection. The line can be used again.
func (l *Line) Close() {
	if l.conn != nil {
		_ = l.conn.Close()
		l.conn = nil
	}
}

// Along is [Op.At] on a line. The node may have closed the connection since its last use, and the request is then sent again on a new one,
// so it must be harmless to repeat.
func (op Op[Req, Resp]) Along(ctx context.Context, l *Line, c *Client, req Req) (Resp, error) {
	var none Resp
	if l.id != c.ID {
		l.Close()
	}
	for {
		kept := l.conn != nil
		if !kept {
			conn, err := c.connect(ctx)
			if err != nil {
				return none, err
			}
			l.conn, l.id = conn, c.ID
		}
		var resp Resp
		r, err := c.exchange(ctx, l.conn, request{Op: op.Name}, req, &resp)
		if err != nil || ctx.Err() != nil { // the end of ctx leaves the connection with a deadline in the past
			l.Close()
		}
		if err == nil {
			return resp, r.err(op.Codes)
		}
		if !kept || ctx.Err() != nil {
			return none, err
		}
	}
}
