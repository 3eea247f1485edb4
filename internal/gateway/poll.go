package gateway

import (
	"crypto/tls"
	"net"
)

// pollFunc reports, without blocking or consuming anything, whether a connection is open and whether it has unread bytes.
type pollFunc func() (open, data bool)

// pollerOf returns the pollFunc of a connection, below TLS. It is nil if the connection cannot be polled: then only its next use
// detects a close.
func pollerOf(nc net.Conn) pollFunc {
	if c, ok := nc.(*tls.Conn); ok {
		nc = c.NetConn()
	}
	if c, ok := nc.(interface{ Poll() (open, data bool) }); ok { // an in-memory connection
		return c.Poll
	}
	return socketPoller(nc)
}

// polledClosed reports whether a connection is known to be closed.
func polledClosed(nc net.Conn) bool {
	poll := pollerOf(nc)
	if poll == nil {
		return false
	}
	open, _ := poll()
	return !open
}
