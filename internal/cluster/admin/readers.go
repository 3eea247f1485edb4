package admin

import (
	"context"
	"time"

	"github.com/coordinatord/coordinatord/internal/fetch/readers"
)

// Readers returns how clients fetch at the node, in the order of the queries; nil after an error, and from a node before v0.4.0.
func (c *Client) Readers(ctx context.Context, queries []readers.Query) []readers.Report {
	return readers.InBatches(queries, func(batch []readers.Query) []readers.Report {
		r, err := c.call(ctx, &request{Op: opReaders, Readers: batch})
		if err != nil {
			return nil
		}
		return r.Readers
	})
}

// Inquire returns the node's reply to an inquiry; nil after an error, and from a node before v0.4.0.
func (c *Client) Inquire(ctx context.Context, in *readers.Inquiry) *readers.Reply {
	sent := time.Now()
	reply := in.InParts(func(part *readers.Inquiry) *readers.Reply {
		r, err := c.call(ctx, &request{Op: opInquiry, Inquiry: part})
		if err != nil {
			return nil
		}
		return r.Reply
	})
	if reply != nil {
		reply.Sent, reply.Received = sent, time.Now()
	}
	return reply
}
