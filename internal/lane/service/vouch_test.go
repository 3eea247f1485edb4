package service

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/truncation"
	"github.com/coordinatord/coordinatord/internal/fetch/watch"
	"github.com/coordinatord/coordinatord/internal/group/event"
)

func noteLookup(g *intactGroups, group string, epoch int32, truncated bool) {
	b := &event.Backlog{Split: true, Evidence: []event.Evidence{{}, {Truncated: truncated}}}
	b.Group, b.Topic = group, "t"
	g.note(b, &watch.Bounds{Epoch: epoch, Requested: time.Now()})
}

func TestTheLeaderVouchesOnlyForCommitsOfThePresentLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g intactGroups
		noteLookup(&g, "checked before", 3, false)
		noteLookup(&g, "truncated", 3, false)
		time.Sleep(2 * time.Second)
		noteLookup(&g, "intact", 3, false)
		noteLookup(&g, "intact too", 4, false)
		noteLookup(&g, "at a deposed broker", 2, false)
		noteLookup(&g, "truncated", 3, false)
		noteLookup(&g, "truncated", 3, true)

		req := &vouchRequest{Log: fetch.Log{Topic: "t"}, Epoch: 3, AgeMs: 1000, Offset: 70}
		require.True(t, g.vouch(req, map[string]int64{"intact": 70}))
		require.True(t, g.vouch(req, map[string]int64{"intact": 70, "intact too": 90}))
		require.False(t, g.vouch(req, nil), "the reader is no member")
		require.False(t, g.vouch(req, map[string]int64{"intact": 70, "intact too": 69}), "it would skip a record")
		for _, group := range []string{"checked before", "at a deposed broker", "truncated", "unchecked"} {
			require.False(t, g.vouch(req, map[string]int64{"intact": 70, group: 70}), group)
		}

		time.Sleep(truncation.WithholdFor)
		noteLookup(&g, "intact", 3, false)
		require.Len(t, g.lookups, 1)
	})
}
