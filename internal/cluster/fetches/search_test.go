package fetches

import (
	"context"
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/test/bubble"
	"github.com/coordinatord/coordinatord/test/peertest"
)

func TestASearchOfAnySizeFitsIntoFrames(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s, c := peertest.Connect(t)
		known := func(searches []fetch.Search) (all []fetch.NextRecord) {
			for _, search := range searches {
				for _, c := range search.Cursors {
					all = append(all, fetch.NextRecord{Offset: c.From - int64(c.Slots.Hi), Found: search.Committed})
				}
			}
			return all
		}
		opSearch.Handle(s, func(_ context.Context, req searchRequest) (searchResponse, error) {
			return searchResponse{known(req.Searches)}, nil
		})
		searches := []fetch.Search{{Cursors: make([]fetch.Cursor, maxCursors+1)}}
		for i := range int64(2 * maxCursors) {
			cursors := []fetch.Cursor{{Selector: fetch.Slots(keyrange.Whole()), From: math.MaxInt64 - i}}
			searches = append(searches, fetch.Search{Log: fetch.Log{Topic: strings.Repeat("t", 249)}, Committed: true, Cursors: cursors})
		}
		require.Equal(t, known(searches), searchAt(t.Context(), c, searches))
	})
}
