package main

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Nothing is dialled here. The loopback of a remote daemon is not that of this machine.
func TestCandidatesForAPort(t *testing.T) {
	require.Equal(t, []string{"203.0.113.7:2"}, candidates(t.Context(), "203.0.113.7:1", "127.0.0.1:2"))
	require.Equal(t, []string{"203.0.113.7:2"}, candidates(t.Context(), "203.0.113.7:1", ":2"))
	require.Equal(t, []string{"203.0.113.7:2", "peer:2"}, candidates(t.Context(), "203.0.113.7:1", "peer:2"))
	require.Equal(t, []string{"127.0.0.2:2", "127.0.0.1:2"}, candidates(t.Context(), "127.0.0.2:1", ":2"))
}
