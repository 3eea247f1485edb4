package e2e

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// goldenDirectory unpacks an archive of testdata/directories. Its files are mostly zeros, which become holes: writing and syncing
// them would take most of a test's time.
func goldenDirectory(t *testing.T, name string) string {
	t.Helper()
	dir := t.TempDir()
	archive, err := zip.OpenReader("../../../testdata/directories/" + name + ".zip")
	require.NoError(t, err)
	defer archive.Close()
	zeros := make([]byte, 64<<10)
	for _, f := range archive.File {
		path := filepath.Join(dir, filepath.FromSlash(f.Name))
		if f.FileInfo().IsDir() {
			require.NoError(t, os.MkdirAll(path, 0o700))
			continue
		}
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
		r, err := f.Open()
		require.NoError(t, err)
		out, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY, 0o600)
		require.NoError(t, err)
		size, block := int64(f.UncompressedSize64), make([]byte, len(zeros))
		for at := int64(0); at < size; at += int64(len(block)) {
			block = block[:min(int64(len(block)), size-at)]
			_, err := io.ReadFull(r, block)
			if err == nil && !bytes.Equal(block, zeros) {
				_, err = out.WriteAt(block, at)
			}
			require.NoError(t, err)
		}
		require.NoError(t, errors.Join(out.Truncate(size), out.Close(), r.Close()))
	}
	return dir
}

// The golden directories hold their offset in the log only.
func TestGoldenDirectoriesOpenAndConvert(t *testing.T) {
	t.Parallel()
	formats := map[string]int{"bbolt": 1, "wal": 1, "segments": 2}
	for _, way := range [][2]string{{"bbolt", ""}, {"wal", ""}, {"segments", ""}, {"bbolt", "segments"}, {"wal", "segments"}, {"segments", "bbolt"}} {
		t.Run(way[0]+"-"+way[1], func(t *testing.T) {
			dir, store := goldenDirectory(t, way[0]), way[0]
			if way[1] != "" {
				store = way[1]
				r := runCommand(t, nil, "convert-log", "--data-dir", dir, "--to", store)
				require.Contains(t, r.stdout, "entries moved from "+way[0]+" to "+store, r.stderr)
			}
			d := start(t, append([]string{"dev", "--data-dir", dir, "--offsets.retention.minutes", "50000000"}, freePorts(t, 1).args()...)...)
			require.NoError(t, commitOffset(t, adminClient(t, d.Bootstrap), "billing", "orders", 1, 7))
			require.Contains(t, runCommand(t, nil, "convert-log", "--data-dir", dir, "--to", "wal").stderr, "in use")
			d.Kill()

			r := runCommand(t, nil, "inspect", "--data-dir", dir, "--group", "billing")
			require.Regexp(t, `(?m)^orders +0 +42 .*\norders +1 +7 `, r.stdout)
			require.Contains(t, r.stdout, fmt.Sprintf("format %d, log in %s", formats[store], store))
		})
	}
	r := runCommand(t, nil, "convert-log", "--data-dir", t.TempDir(), "--to", "bolt")
	require.Equal(t, exitUsage, r.code)
	require.Contains(t, r.stderr, "segments, bbolt or wal")
}
