package service

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/fetch/readers"
	"github.com/coordinatord/coordinatord/internal/fetch/watch"
)

func TestAStartIsNeverAboveThatOfAnyReader(t *testing.T) {
	from := func(offset int64) readers.Run {
		first := readers.Mark{Offset: offset, Age: 30 * time.Second}
		return readers.Run{First: first, Resumed: first, Last: readers.Mark{Offset: 90, Age: time.Second}}
	}
	closed, former, paused := from(20), from(50), from(50)
	closed.Closed = true
	former.First.Age, former.Last.Age = 50*time.Second, 40*time.Second
	paused.First.Offset = 20
	for name, c := range map[string]struct {
		runs           []readers.Run
		partial, doubt bool
		want           int64
	}{
		"no fetch":                     {want: 10, doubt: true},
		"closed at the revocation":     {runs: []readers.Run{closed}, want: 20},
		"two owners in turn":           {runs: []readers.Run{from(70), former}, want: 50},
		"deleted since":                {runs: []readers.Run{from(0)}, want: 10},
		"a tool, or a reconnect":       {runs: []readers.Run{from(50), closed}, want: 20, doubt: true},
		"a reconnect without records":  {runs: []readers.Run{closed, from(20)}, want: 20},
		"another group from the same":  {runs: []readers.Run{from(50), from(50)}, want: 50},
		"another group from elsewhere": {runs: []readers.Run{from(50), from(30)}, want: 30, doubt: true},
		"a pause of the prefetch":      {runs: []readers.Run{paused}, want: 20},
		"a restart":                    {runs: []readers.Run{from(50)}, partial: true, want: 10, doubt: true},
		"a restart, but the log start": {runs: []readers.Run{from(10)}, partial: true, want: 10},
	} {
		start := logReads{runs: c.runs, partial: c.partial}.start(watch.Bounds{Start: 10, High: 100})
		got, doubt := start.Earliest()
		require.Equal(t, c.want, got, name)
		require.Equal(t, c.doubt, doubt != "", name)
	}
}
