//go:build unix

package gateway

import "golang.org/x/sys/unix"

const canPeek = true

// peekSocket says whether a socket is open, and whether it has something to read.
func peekSocket(fd uintptr) (open, data bool) {
	var b [1]byte
	n, _, err := unix.Recvfrom(int(fd), b[:], unix.MSG_PEEK|unix.MSG_DONTWAIT)
	if err == unix.EAGAIN || err == unix.EINTR {
		return true, false
	}
	return err == nil && n > 0, n > 0
}

// silent says whether a socket is open and has nothing to read.
func silent(fd uintptr) bool {
	open, data := peekSocket(fd)
	return open && !data
}
