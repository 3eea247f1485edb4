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

// checkFreeSpace allocates n bytes and releases them. The free space that the file system reports ignores quotas.
func checkFreeSpace(dir, purpose string, n int64) error {
	path := filepath.Join(dir, "room")
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o640)
	if err == nil {
		if err = reserve(f, n); errors.Is(err, errors.ErrUnsupported) {
			err = writeZeros(f, int(n))
		}
		err = errors.Join(err, f.Close(), os.Remove(path))
	}
	switch {
	case err == nil:
		return nil
	case diskFull(err):
		return noRoom(dir, purpose, n)
	}
	return fmt.Errorf("raftstore: cannot write %s: %w", path, err)
}

func diskFull(err error) bool { return errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT) }

func noRoom(dir, purpose string, need int64) error {
	return fmt.Errorf("%w: %s needs %d MiB, and %s", ErrNoRoom, purpose, (need+1<<20-1)>>20, freeSpace(dir))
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
