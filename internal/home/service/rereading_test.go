package service

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/fetch/readers"
)

// The group was at 1,000 a minute ago. The log has returned to 500, and the group has committed 600.
func TestOnlyAConsumerThatHasGoneBackFarEnoughHasReread(t *testing.T) {
	run := func(first, resumed, last int64) readers.Run {
		mark := func(offset int64) readers.Mark { return readers.Mark{Offset: offset, Age: time.Second} }
		return readers.Run{First: mark(first), Resumed: mark(resumed), Last: mark(last)}
	}
	longAgo := readers.Run{First: readers.Mark{Age: time.Hour}, Resumed: readers.Mark{Age: time.Hour}, Last: readers.Mark{Offset: 1000}}
	for name, row := range map[string]struct {
		runs      []readers.Run
		namesakes int
		listedEnd bool
		want      bool
	}{
		"a reset to the log start":                    {runs: []readers.Run{run(1000, 0, 600)}, want: true},
		"a reset to the first new record":             {runs: []readers.Run{run(1000, 500, 600)}, want: true},
		"a reset on a new connection":                 {runs: []readers.Run{longAgo, run(1000, 1000, 1000), run(0, 0, 600)}, want: true},
		"a reset to the log end":                      {runs: []readers.Run{run(1000, 600, 600)}},
		"a reset that skips one record":               {runs: []readers.Run{run(1000, 501, 600)}},
		"a start in the lost log":                     {runs: []readers.Run{longAgo}},
		"a commit that it has not reached":            {runs: []readers.Run{run(1000, 0, 550)}},
		"a second owner":                              {runs: []readers.Run{run(550, 550, 600), run(1000, 0, 550)}, want: true},
		"a second owner that begins later":            {runs: []readers.Run{run(551, 551, 600), run(1000, 0, 550)}},
		"a stranger, and a reset on a new connection": {runs: []readers.Run{run(600, 600, 600), run(0, 0, 600)}, listedEnd: true},
		"no fetch":                             {},
		"a stranger that has read everything":  {runs: []readers.Run{run(1000, 600, 600), run(0, 0, 600)}},
		"a namesake that has read everything":  {runs: []readers.Run{run(1000, 0, 600)}, namesakes: 1},
		"a namesake that has done so likewise": {runs: []readers.Run{run(1000, 0, 600), run(1000, 0, 600)}, namesakes: 1, want: true},
	} {
		t.Run(name, func(t *testing.T) {
			e := rereadingEvidence{From: 500, Commit: 600}
			e.add(&readers.Trace{Runs: row.runs, Covered: time.Minute, Listed: readers.Listed{Other: row.listedEnd}}, time.Minute)
			require.Equal(t, row.want, e.suffices(row.namesakes))
		})
	}
}
