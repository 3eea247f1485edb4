//go:build unix

package cache

import "golang.org/x/sys/unix"

func mapMemory(size int) []byte {
	b, err := unix.Mmap(-1, 0, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		return make([]byte, size) // the heap may still have room, and says in its own words if it has not
	}
	return b
}

func unmapMemory(b []byte) {
	_ = unix.Munmap(b) // EINVAL: it came from the heap
}
