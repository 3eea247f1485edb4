package homes

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/position"
)

func TestOnlyAPartitionThatAMemberMayHaveReadGetsAPosition(t *testing.T) {
	history := position.Evidence{Start: -1, LogEnd: 2000}
	require.True(t, (&Start{Evidence: history, Unread: true}).needsNone())
	require.False(t, (&Start{Evidence: history}).needsNone(), "the first fetch was missed")
	require.False(t, (&Start{Start: -1, Unread: true}).needsNone(), "an empty log")
}
