//go:build !linux

package gateway

import "net"

// closeFirst does nothing where the order in which a dead process's connections close is not known.
func closeFirst(net.Conn) (release func()) { return nil }
