package admin

import (
	"context"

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
