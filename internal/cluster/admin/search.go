package admin

import (
	"context"
	"slices"

	"github.com/coordinatord/coordinatord/internal/fetch"
)

// maxCursors bounds the cursors of one request. Each takes under 600 bytes of a frame, with the longest name of a topic.
const maxCursors = 1500

// ViewOffset is an offset in a virtual partition. Leaders before v0.4.0 send these in place of searches.
type ViewOffset struct {
	ID        [16]byte `json:"id"` // of the view
	Partition int32    `json:"partition"`
	Offset    int64    `json:"offset"`
}

// Search returns the next records that the node knows without a read, in the order of all cursors. The results end at the first error; a
// node before v0.4.0 has none.
func (c *Client) Search(ctx context.Context, searches []fetch.Search) (all []fetch.NextRecord) {
	var part []fetch.Search
	cursors := 0
	send := func() bool {
		r, err := c.call(ctx, &request{Op: opSearch, Searches: part})
		if err != nil || len(r.Next) != cursors {
			return false
		}
		all = append(all, r.Next...)
		part, cursors = nil, 0
		return true
	}
	for _, s := range searches {
		for chunk := range slices.Chunk(s.Cursors, maxCursors) {
			if cursors+len(chunk) > maxCursors && !send() {
				return all
			}
			part = append(part, fetch.Search{Log: s.Log, Committed: s.Committed, Cursors: chunk})
			cursors += len(chunk)
		}
	}
	send()
	return all
}
