package fetches

import (
	"context"
	"slices"

	"github.com/coordinatord/coordinatord/internal/cluster/admin"
	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/cursor"
)

// peerSearchTimeout is how long a frozen daemon holds up a round. The leader then reads the records itself.
const peerSearchTimeout = cursor.Interval / 2

var opSearch = admin.Op[searchRequest, searchResponse]{Name: "look", Place: admin.EarlyReceiver}

type searchRequest struct {
	Searches []fetch.Search `json:"searches,omitempty"`
}

type searchResponse struct {
	Next []fetch.NextRecord `json:"seen,omitempty"`
}

// maxCursors bounds the cursors of one request. Each takes under 600 bytes of a frame, with the longest name of a topic.
const maxCursors = 1500

// Search returns, for each of some daemons, the next records that it knows without a read.
func Search(ctx context.Context, peers []*admin.Client, searches []fetch.Search) [][]fetch.NextRecord {
	ctx, cancel := context.WithTimeout(ctx, peerSearchTimeout)
	defer cancel()
	return admin.AtAll(peers, func(c *admin.Client) []fetch.NextRecord { return searchAt(ctx, c, searches) })()
}

// searchAt returns the next records that the node knows without a read, in the order of all cursors. The results end at the first error.
func searchAt(ctx context.Context, c *admin.Client, searches []fetch.Search) (all []fetch.NextRecord) {
	var part []fetch.Search
	cursors := 0
	send := func() bool {
		r, err := opSearch.At(ctx, c, searchRequest{Searches: part})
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

// serveSearch responds in the order of all cursors.
func (svc *Service) serveSearch(_ context.Context, req searchRequest) (searchResponse, error) {
	return searchResponse{svc.cfg.Cursors.Known(req.Searches)}, nil
}
