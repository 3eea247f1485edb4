package raftstore

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// minFreeBytes must be free for a start. With less, the process would serve until the disk is full and then exit, in a loop under a
// supervisor.
const minFreeBytes = 16 << 20

// ErrNoRoom is the error of Open on a file system that is full, or a quota that is used up.
var ErrNoRoom = errors.New("raftstore: the disk is full")

// checkFreeSpace allocates minFreeBytes and releases them. The free space that the file system reports ignores quotas.
func checkFreeSpace(dir string) (err error) {
	path := filepath.Join(dir, "room")
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o640)
	if err == nil {
		if err = reserve(f, minFreeBytes); errors.Is(err, errors.ErrUnsupported) {
			err = writeZeros(f, minFreeBytes)
		}
		err = errors.Join(err, f.Close(), os.Remove(path))
	}
	switch {
	case err == nil:
		return nil
	case errors.Is(err, unix.ENOSPC), errors.Is(err, unix.EDQUOT):
		return fmt.Errorf("%w: a start needs %d MiB, and %s", ErrNoRoom, minFreeBytes>>20, freeSpace(dir))
	}
	return fmt.Errorf("raftstore: cannot write %s: %w", path, err)
}

// writeZeros is for file systems without fallocate.
func writeZeros(f *os.File, n int) error {
	zeros := make([]byte, 1<<20)
	for ; n > 0; n -= len(zeros) {
		if _, err := f.Write(zeros[:min(n, len(zeros))]); err != nil {
			return err
		}
	}
	return f.Sync()
}
