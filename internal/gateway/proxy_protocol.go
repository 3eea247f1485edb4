package gateway

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/coordinatord/coordinatord/internal/codec/proxyheader"
)

var errProxyHeader = errors.New("the address sent a PROXY header, but is not in --proxy-protocol-from")

// clientAddr returns the address of a connection's client. A listed proxy must name it in a PROXY header: if the header were optional,
// the clients of a proxy that adds none could write their own. It gives up when stop ends.
func (s *Server) clientAddr(stop context.Context, nc net.Conn) (net.Addr, error) {
	if s.cfg.Proxies == nil || !proxyheader.Listed(*s.cfg.Proxies, nc.RemoteAddr()) {
		return nc.RemoteAddr(), nil
	}
	defer context.AfterFunc(stop, func() { _ = nc.Close() })() // no request has been read yet
	if err := nc.SetDeadline(time.Now().Add(handshakeTimeout)); err != nil {
		return nil, err
	}
	header, err := proxyheader.Read(nc)
	if isTimeout(err) {
		return nil, fmt.Errorf("%w within %v", proxyheader.ErrMissing, handshakeTimeout)
	}
	if err != nil {
		return nil, err
	}
	addr := nc.RemoteAddr() // for the proxy's own health checks
	if source, _, ok := header.TCPAddrs(); ok && header.Command.IsProxy() {
		addr = source
	}
	return addr, nc.SetDeadline(time.Time{})
}
