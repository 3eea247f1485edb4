package main

import (
	"archive/zip"
	"fmt"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

// The golden directories hold their offset in the log only.
func TestGoldenDirectoriesOpenAndConvert(t *testing.T) {
	t.Parallel()
	formats := map[string]int{"bbolt": 1, "wal": 1, "segments": 2}
	for _, way := range [][2]string{{"bbolt", ""}, {"wal", ""}, {"segments", ""}, {"bbolt", "segments"}, {"wal", "segments"}, {"segments", "bbolt"}} {
		t.Run(way[0]+"-"+way[1], func(t *testing.T) {
			dir, store := t.TempDir(), way[0]
			golden, err := zip.OpenReader("../../testdata/directories/" + store + ".zip")
			require.NoError(t, err)
			defer golden.Close()
			require.NoError(t, os.CopyFS(dir, golden))
			if way[1] != "" {
				store = way[1]
				r := runCommand(t, nil, "convert-log", "--data-dir", dir, "--to", store)
				require.Contains(t, r.stdout, "entries moved from "+way[0]+" to "+store, r.stderr)
			}
			d := start(t, append([]string{"dev", "--data-dir", dir, "--offsets.retention.minutes", "50000000"}, freePorts(t, 1).args()...)...)
			require.NoError(t, commitOffset(t, adminClient(t, d.bootstrap), "billing", "orders", 1, 7))
			require.Contains(t, runCommand(t, nil, "convert-log", "--data-dir", dir, "--to", "wal").stderr, "in use")
			d.kill()

			r := runCommand(t, nil, "inspect", "--data-dir", dir, "--group", "billing")
			require.Regexp(t, `(?m)^orders +0 +42 .*\norders +1 +7 `, r.stdout)
			require.Contains(t, r.stdout, fmt.Sprintf("format %d, log in %s", formats[store], store))
		})
	}
	r := runCommand(t, nil, "convert-log", "--data-dir", t.TempDir(), "--to", "bolt")
	require.Equal(t, exitUsage, r.code)
	require.Contains(t, r.stderr, "segments, bbolt or wal")
}
