package view_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/view"
)

func TestRepeats(t *testing.T) {
	for name, row := range map[string]struct {
		committed   []int64
		factor      int32
		start, want int64
	}{
		"level":               {[]int64{9, 9}, 1, 0, 0},
		"apart":               {[]int64{4, 9}, 1, 0, 5},
		"partly deleted":      {[]int64{4, 9}, 1, 7, 2},
		"one without offset":  {[]int64{-1, 9}, 1, 3, 6},
		"no offsets":          {[]int64{-1, -1}, 1, 0, 0},
		"to a multiple":       {[]int64{4, 9}, 4, 0, 0},
		"to another factor":   {[]int64{4, 9}, 3, 0, 5},
		"only one half apart": {[]int64{1, 20, 1, 23}, 2, 0, 3},
	} {
		from, to := &view.View{Partitions: 1, Factor: int32(len(row.committed))}, &view.View{Partitions: 1, Factor: row.factor}
		require.Equal(t, row.want, view.Repeats(from, to, []int64{row.start}, func(p int32) int64 { return row.committed[p] }), name)
	}
}
