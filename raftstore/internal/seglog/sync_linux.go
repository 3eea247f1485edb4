package seglog

import (
	"os"

	"golang.org/x/sys/unix"
)

// Sync makes a file's data, or a directory's names, durable. It leaves out timestamps, which would cost a journal commit.
func Sync(f *os.File) error {
	for {
		switch err := unix.Fdatasync(int(f.Fd())); err {
		case nil:
			return nil
		case unix.EINTR:
		default:
			return &os.PathError{Op: "fdatasync", Path: f.Name(), Err: err}
		}
	}
}
