//go:build !unix

package gateway

import "net"

func socketPoller(net.Conn) pollFunc { return nil }
