package trust

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Each division of a partition makes new lanes, and a member can outlive any number of them.
func TestBusyForgetsFormerLanes(t *testing.T) {
	const kept, end = -1, 1 << 40
	var b Busy[int]
	b.Advanced(time.Second, kept, 0, end)
	for minute := 1; minute <= 24*60; minute++ {
		now := time.Duration(minute) * time.Minute
		b.Advanced(now, minute, 1, end)
		b.Advanced(now, kept, int64(minute), end)
		require.Zero(t, b.Unexcused(now, MinPatience), "a backlog counts for as long as it is worked on")
	}
	require.LessOrEqual(t, len(b.ends), 2*int(LongPatience/time.Minute)+2)
}
