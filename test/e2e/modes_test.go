package e2e

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestModesOfTheDataDirectory: what a daemon keeps is not for others, and a directory that they can write is refused, also one in use.
func TestModesOfTheDataDirectory(t *testing.T) {
	t.Parallel()
	p, dir := freePorts(t, 1), filepath.Join(t.TempDir(), "data")
	args := append([]string{"dev", "--data-dir", dir, "--topics", "orders:1"}, p.args()...)
	require.NoError(t, os.Mkdir(dir, 0o700))
	require.NoError(t, os.Chmod(dir, 0o777))
	r := runCommand(t, nil, args...)
	require.Equal(t, exitUsage, r.code, r.stderr)
	require.Contains(t, r.stderr, "--data-dir: others can write "+dir)

	require.NoError(t, os.Remove(dir))
	d := start(t, args...)
	produce(t, d.Bootstrap, "orders", 0, 1)
	consumeGroup(t, d.Bootstrap, "g", "orders", 1)
	require.Equal(t, exitOK, d.terminate())
	require.NotContains(t, d.stderr(), "thers can")
	info, err := os.Stat(dir)
	require.NoError(t, err)
	require.Zero(t, info.Mode().Perm()&0o007)

	require.NoError(t, os.Chmod(dir, 0o755)) // as an operator makes it: the files guard themselves
	require.NoError(t, filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || path == dir {
			return err
		}
		info, err := e.Info()
		require.NoError(t, err)
		require.Zero(t, info.Mode().Perm()&0o007, path)
		if e.IsDir() {
			return fs.SkipDir // nobody else comes further
		}
		return nil
	}))

	require.NoError(t, os.Chmod(dir, 0o777))
	r = runCommand(t, nil, args...)
	require.Equal(t, exitUsage, r.code, r.stderr)
	require.Contains(t, r.stderr, "--data-dir: others can write "+dir)

	require.NoError(t, os.Chmod(dir, 0o755))
	require.NoError(t, os.Chmod(filepath.Join(dir, "brokers.json"), 0o644))
	start(t, args...).logged("WARN.*others can read the data directory.*brokers.json")
}
