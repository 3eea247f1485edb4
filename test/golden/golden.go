// Package golden unpacks the archives of testdata, and compares the generated pages of the manual with the code.
package golden

import (
	"archive/zip"
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// Unpack unpacks a zip archive into a temporary directory. Its files are mostly zeros, which become holes: writing and syncing
// them would take most of a test's time.
func Unpack(t testing.TB, name string) string {
	t.Helper()
	dir := t.TempDir()
	archive, err := zip.OpenReader(name)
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
