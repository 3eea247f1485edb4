package worker

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/wire/krframe"
	"github.com/coordinatord/coordinatord/worker/internal/scheduler"
)

func TestCommitsAreSplitWhereOneRequestMayNotHaveThemAll(t *testing.T) {
	of := func(ranges ...int) []scheduler.Commit {
		var out []scheduler.Commit
		for _, n := range ranges {
			out = append(out, scheduler.Commit{Ranges: make([]keyrange.CommitRange, n)})
		}
		return out
	}
	require.Equal(t, 3, inOneRequest(of(1, 2, 3)))
	require.Equal(t, 2, inOneRequest(of(krframe.MaxCommitRanges-5, 5, 1)))
	require.Equal(t, 1, inOneRequest(of(krframe.MaxCommitRanges+1, 1)))
}
