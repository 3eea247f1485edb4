package admin

import (
	"encoding/json"
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/cluster/peer"
	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/test/bubble"
	"github.com/coordinatord/coordinatord/keyrange"
)

func TestASearchOfAnySizeFitsIntoFrames(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		network := new(bubble.Network)
		s, p := node(t, network, 1)
		s.Search = func(searches []fetch.Search, _ []ViewOffset) (all []fetch.NextRecord) {
			for _, search := range searches {
				for _, c := range search.Cursors {
					all = append(all, fetch.NextRecord{Offset: c.From - int64(c.Slots.Hi), Found: search.Committed})
				}
			}
			return all
		}
		searches := []fetch.Search{{Cursors: make([]fetch.Cursor, maxCursors+1)}}
		for i := range int64(2 * maxCursors) {
			cursors := []fetch.Cursor{{Selector: fetch.Slots(keyrange.Whole()), From: math.MaxInt64 - i}}
			searches = append(searches, fetch.Search{Log: fetch.Log{Topic: strings.Repeat("t", 249)}, Committed: true, Cursors: cursors})
		}
		c := Client{Dial: &peer.Dialer{Network: network}, Addr: p.Addr().String()}
		require.Equal(t, s.Search(searches, nil), c.Search(t.Context(), searches))
	})
}

func TestTheSearchOfAnOlderLeaderIsAnswered(t *testing.T) {
	s := Server{Search: func(_ []fetch.Search, offsets []ViewOffset) []fetch.NextRecord {
		require.Equal(t, []ViewOffset{{ID: [16]byte{7}, Partition: 3, Offset: 5}}, offsets)
		return []fetch.NextRecord{{Offset: 9, Epoch: 2, BatchEpoch: 1, Found: true}}
	}}
	var req request
	require.NoError(t, json.Unmarshal([]byte(`{"op":"look","places":[{"view":"v","id":[7],"partition":3,"offset":5}]}`), &req))
	body, err := json.Marshal(s.handle(t.Context(), &req))
	require.NoError(t, err)
	require.JSONEq(t, `{"seen":[{"to":9,"epoch":2,"batch_epoch":1,"more":true}]}`, string(body))
}
