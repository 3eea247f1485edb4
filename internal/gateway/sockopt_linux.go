package gateway

import (
	"net"
	"time"

	"golang.org/x/sys/unix"
)

// userTimeout is how long sent bytes may stay unacknowledged before the kernel closes the connection. It detects a vanished host while
// data is in flight, when no keep-alive probes are sent.
const userTimeout = 60 * time.Second

// setUserTimeout sets TCP_USER_TIMEOUT (RFC 5482). Without it a dead peer is only detected later, so errors are ignored.
// It is not for clients: it also ends a connection whose receive window stays closed, as that of a consumer does during a slow poll.
func setUserTimeout(nc net.Conn) {
	tcp, ok := nc.(*net.TCPConn)
	if !ok {
		return
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return
	}
	_ = raw.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(userTimeout.Milliseconds())) // see above
	})
}

// hungUp reports whether the peer has closed its side, even if bytes are unread.
func hungUp(nc net.Conn) (closed bool) {
	tcp, ok := nc.(*net.TCPConn)
	if !ok {
		return polledClosed(nc)
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return true
	}
	err = raw.Control(func(fd uintptr) {
		fds := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}
		_, _ = unix.Poll(fds, 0) // a signal interrupts it only if there is no event
		closed = fds[0].Revents != 0
	})
	return closed || err != nil
}
