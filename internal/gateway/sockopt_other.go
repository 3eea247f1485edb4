//go:build !linux

package gateway

import "net"

// setUserTimeout does nothing where there is no TCP_USER_TIMEOUT: keep-alive detects dead peers.
func setUserTimeout(net.Conn) {}

// hungUp sees no close behind unread bytes where there is no POLLRDHUP.
func hungUp(nc net.Conn) bool { return polledClosed(nc) }
