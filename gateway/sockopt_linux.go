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
