package daemon

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/fetch/readers"
	"github.com/coordinatord/coordinatord/internal/fetch/watch"
)

func TestOnlyTheGroupsOwnFirstFetchIsPinned(t *testing.T) {
	const within, none = time.Minute, -1
	from := func(offset int64) readers.Run {
		first := readers.Mark{Offset: offset, Age: 30 * time.Second}
		return readers.Run{First: first, Resumed: first, Last: readers.Mark{Offset: 90, Age: time.Second}}
	}
	closed, canceled := from(10), from(50)
	closed.Closed, canceled.Closed = true, true
	closed.Last.Age = 25 * time.Second
	busy, paused := from(50), from(50)
	busy.Last.Age = 0
	paused.First = readers.Mark{Offset: 10, Age: time.Hour}
	for name, c := range map[string]struct {
		runs              []readers.Run
		restarted, shared bool
		want              int64
	}{
		"no fetch":                     {want: none},
		"closed at the revocation":     {runs: []readers.Run{canceled}, want: 50},
		"two owners":                   {runs: []readers.Run{from(70), from(50)}, want: 50},
		"deleted since":                {runs: []readers.Run{from(0)}, want: 10},
		"a tool, or a reconnect":       {runs: []readers.Run{from(50), closed}, want: none},
		"a reconnect without records":  {runs: []readers.Run{closed, from(10)}, want: 10},
		"a reader goes on":             {runs: []readers.Run{busy}, want: none},
		"another group":                {runs: []readers.Run{from(50)}, shared: true, want: none},
		"a pause of the prefetch":      {runs: []readers.Run{paused}, want: none},
		"a restart":                    {runs: []readers.Run{from(50)}, restarted: true, want: none},
		"a restart, but the log start": {runs: []readers.Run{from(10)}, restarted: true, want: 10},
	} {
		trace := readers.Trace{Runs: c.runs, Covered: time.Hour}
		if c.restarted {
			trace.Covered = within - time.Second
		}
		var r firstRead
		r.add(trace, within, 3*time.Second)
		got, doubt := r.pin(watch.Bounds{Start: 10, High: 100}, c.shared)
		if doubt != "" {
			got = none
		}
		require.Equal(t, c.want, got, name)
	}
}
