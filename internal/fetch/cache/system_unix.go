//go:build unix

package cache

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

var errInUse = errors.New("another daemon uses it")

// mapMemory returns memory whose pages become resident when they are first written.
func mapMemory(size int) []byte {
	b, err := unix.Mmap(-1, 0, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		return make([]byte, size) // the heap may still have space, and the runtime reports it if not
	}
	return b
}

func unmapMemory(b []byte) {
	_ = unix.Munmap(b) // EINVAL: it came from the heap
}

// discardPages lets the system take back whole pages, whose content is then undefined.
func discardPages(b []byte) {
	_ = unix.Madvise(b, unix.MADV_DONTNEED) // after an error they merely stay resident
}

// openExclusive opens a private file that no other process has opened this way.
func openExclusive(path string) (*os.File, error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|unix.O_NOFOLLOW, 0o600)
	if err != nil {
		return nil, err
	}
	if unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB) != nil {
		_ = f.Close()
		return nil, &os.PathError{Op: "lock", Path: path, Err: errInUse}
	}
	return f, nil
}
