package raftstore

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// mountSmall puts a file system of that many bytes on a directory.
func mountSmall(t *testing.T, dir string, size int64) {
	t.Helper()
	err := unix.Mount("tmpfs", dir, "tmpfs", 0, fmt.Sprint("size=", size))
	if errors.Is(err, unix.EPERM) || errors.Is(err, unix.ENOSYS) {
		t.Skip("only root can mount a small file system; a limit or an injected error takes its place")
	}
	require.NoError(t, err)
	t.Cleanup(func() { _ = unix.Unmount(dir, unix.MNT_DETACH) })
}

func resize(t *testing.T, dir string, size int64) {
	t.Helper()
	require.NoError(t, unix.Mount("tmpfs", dir, "tmpfs", unix.MS_REMOUNT, fmt.Sprint("size=", size)))
}

// TestDiskFull: the process says why it ends, and everything it had acknowledged is there once there is room again.
func TestDiskFull(t *testing.T) {
	t.Parallel()
	fill := func(t *testing.T, cfg Config, limit uint64) map[int]int {
		c := startChild(t, childSpec{Config: cfg, Size: 20_000, Limit: limit, LimitLate: true})
		c.read(unlimited)
		_ = c.cmd.Wait()
		require.Equal(t, 3, c.cmd.ProcessState.ExitCode(), "the fatal hook ended the process: %s", c.stderr.String())
		require.Contains(t, c.stderr.String(), "FATAL raftstore: ")
		require.NotZero(t, c.total)
		t.Logf("%d acknowledged, then: %s", c.total, c.stderr.String())
		return c.acked
	}
	t.Run("file system", func(t *testing.T) {
		cfg := testConfig(t, t.TempDir())
		cfg.WriteBehind = 20 * time.Millisecond
		mountSmall(t, cfg.Dir, 24<<20)
		acked := fill(t, cfg, 0)
		_, err := Open(cfg, newModel())
		require.ErrorIs(t, err, ErrNoRoom, "a start on the full disk says so and changes nothing")
		require.ErrorContains(t, err, "a start needs 16 MiB, and ")
		require.NoFileExists(t, filepath.Join(cfg.Dir, "room"))
		resize(t, cfg.Dir, 400<<20)
		checkAcked(t, cfg, acked)
	})
	t.Run("limit", func(t *testing.T) {
		cfg := testConfig(t, t.TempDir())
		acked := fill(t, cfg, 1<<20) // the fourth segment is larger
		checkAcked(t, cfg, acked)
	})
}

// TestFreeSpaceWithoutFallocate: where the file system cannot set room aside, it is written.
func TestFreeSpaceWithoutFallocate(t *testing.T) {
	f, err := os.Create(filepath.Join(t.TempDir(), "room"))
	require.NoError(t, err)
	require.NoError(t, writeZeros(f, 3<<20+5))
	info, err := f.Stat()
	require.NoError(t, err)
	require.Equal(t, int64(3<<20+5), info.Size())
	require.NoError(t, f.Close())

	full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
	require.NoError(t, err)
	require.ErrorIs(t, writeZeros(full, 1), unix.ENOSPC)
	require.NoError(t, full.Close())
}

// An operator may delete a directory that is called damaged. What the system refuses says nothing about the directory.
func TestRefusedFileIsNoDamage(t *testing.T) {
	t.Parallel()
	cfg := testConfig(t, t.TempDir())
	openAndClose(t, cfg)
	age(t, cfg.Dir, storeWAL)
	c := startChild(t, childSpec{Config: cfg, Limit: 20 << 20})
	c.read(unlimited)
	require.Error(t, c.cmd.Wait())
	require.Contains(t, c.stderr.String(), "file too large")
	require.NotContains(t, c.stderr.String(), "damaged")
	s, m := open(t, cfg)
	m.mustDo(t, s, "a=1")
	shut(t, s, m)
}
