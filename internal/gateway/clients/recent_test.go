package clients

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestRecentSetIsBounded(t *testing.T) {
	s, now := newRecentSet(time.Minute, 100), time.Unix(0, 0)
	for key := range uint64(1000) {
		s.add(key, now)
		require.True(t, s.has(key-min(key, 50), now))
	}
	require.LessOrEqual(t, len(s.newer)+len(s.older), 100)
	require.False(t, s.has(999, now.Add(time.Minute)))
}
