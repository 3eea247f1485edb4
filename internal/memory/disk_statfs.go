//go:build linux || darwin

package memory

import (
	"os"

	"golang.org/x/sys/unix"
)

// freeBytes returns the space that is left on a file's disk, if that is known.
func freeBytes(f *os.File) (n int64, known bool) {
	var s unix.Statfs_t
	err := unix.Fstatfs(int(f.Fd()), &s)
	return int64(s.Bavail * uint64(s.Bsize)), err == nil
}
