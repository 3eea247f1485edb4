package kind

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A member that waits in its join has a deadline beyond its session.
func TestAMemberIsNeverHeardInTheFuture(t *testing.T) {
	r, mb := LeaderState{Now: time.Minute, Wall: 1_000_000}, Member{Session: 45 * time.Second}
	mb.Expiry.dueAt = r.Now + 5*time.Minute
	heard, silent := r.LastHeard(&mb, true)
	require.Equal(t, r.Wall, heard)
	require.False(t, silent)
}
