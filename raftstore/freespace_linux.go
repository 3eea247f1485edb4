package raftstore

import (
	"os"

	"golang.org/x/sys/unix"
)

// reserve allocates n bytes for the file without writing them.
func reserve(f *os.File, n int64) error {
	for {
		err := unix.Fallocate(int(f.Fd()), 0, 0, n)
		if err != unix.EINTR {
			return err
		}
	}
}
