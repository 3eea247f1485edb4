package main

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestConvertLogIsNoLongerNeeded(t *testing.T) {
	r := runCommand(t, nil, "convert-log", "--data-dir", t.TempDir(), "--to", "segments")
	require.Equal(t, exitFailed, r.code)
	require.Regexp(t, `^coordinatord: convert-log is no longer needed.*\n$`, r.stderr)
	require.NotContains(t, runCommand(t, nil, "--help").stdout, "convert-log")
}

func TestLogStoreIsIgnoredWithAWarning(t *testing.T) {
	const warning = "--raft-log-store has no effect"
	require.Contains(t, runCommand(t, nil, "serve", "--raft-log-store=wal").stderr, warning)
	require.Contains(t, runCommand(t, []string{"COORDINATORD_RAFT_LOG_STORE=bbolt"}, "serve").stderr, warning)
	require.NotContains(t, runCommand(t, nil, "serve").stderr, warning)
	require.NotContains(t, runCommand(t, nil, "serve", "--help").stdout, logStoreFlag)
}
