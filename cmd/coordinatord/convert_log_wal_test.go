package main

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestConvertLogWarnsOnlyOfWAL(t *testing.T) {
	convert := func(to string) string {
		return runCommand(t, nil, "convert-log", "--data-dir", t.TempDir(), "--to", to).stderr
	}
	require.Contains(t, convert("wal"), "wal is deprecated")
	require.NotContains(t, convert("bbolt"), "deprecated")
}
