//go:build unix

package gateway

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// socketPoller polls with MSG_PEEK. It returns nil if nc is not a socket.
func socketPoller(nc net.Conn) pollFunc {
	sc, ok := nc.(syscall.Conn)
	if !ok {
		return nil
	}
	raw, err := sc.SyscallConn()
	if err != nil {
		return nil
	}
	return func() (open, data bool) {
		// Control and not Read, which would fail on a deadline that an earlier response has left behind.
		err := raw.Control(func(fd uintptr) {
			var b [1]byte
			n, _, err := unix.Recvfrom(int(fd), b[:], unix.MSG_PEEK|unix.MSG_DONTWAIT)
			data = n > 0
			open = data || err == unix.EAGAIN || err == unix.EINTR
		})
		return open && err == nil, data
	}
}
