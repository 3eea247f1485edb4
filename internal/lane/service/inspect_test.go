package service

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/fetch/cursor"
	"github.com/coordinatord/coordinatord/internal/fetch/watch"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/keyrange"
)

func TestOnlyRecordsMakeAGap(t *testing.T) {
	for name, test := range map[string]struct {
		committed, first, next int64 // the log has the offsets from 50 up to 200
		unfinished, truncated  bool
		want                   event.Gap
	}{
		"a skip":                     {committed: 100, first: 200, next: 150, want: event.GapRecords},
		"a replay":                   {committed: 100, first: 60, next: 99, want: event.GapRecords},
		"a replay from zero":         {committed: 100, unfinished: true, want: event.GapRecords},
		"records of other lanes":     {committed: 100, first: 150, next: 150},
		"an advanced lane":           {committed: 100, first: 60, next: 101},
		"a reset after retention":    {committed: 10, first: 200, next: 50},
		"a reset from beyond an end": {committed: 900, first: 50, next: 50},
		"a truncation":               {committed: 100, first: 60, next: 60, truncated: true},
		"a long search":              {committed: 100, first: 200, next: 150, unfinished: true, want: event.GapUnknown},
	} {
		h := event.Holding{Low: keyrange.Position{Offset: test.committed}, High: test.committed + 1, First: test.first, FirstKnown: true}
		r := cursor.Result{
			Bounds: watch.Bounds{Start: 50, High: 200}, Verdicts: []watch.Verdict{{Truncated: test.truncated}},
			Next: []cursor.Next{{Offset: test.next, Found: !test.unfinished}},
		}
		require.Equal(t, test.want, gapOf(&h, &r), name)
	}
}
