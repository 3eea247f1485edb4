package httpapi

import (
	"bufio"
	"net"
	"net/netip"
	"sync"

	"github.com/coordinatord/coordinatord/internal/codec/proxyheader"
)

// proxyListener drops the PROXY header of a listed load balancer, since some send one before their health checks too. It can be
// optional here, because nothing depends on the address of an HTTP client.
type proxyListener struct {
	net.Listener
	proxies []netip.Prefix
}

func (l proxyListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil || !proxyheader.Listed(l.proxies, conn.RemoteAddr()) {
		return conn, err
	}
	r := bufio.NewReader(conn)
	return &proxyConn{Conn: conn, r: r, skipHeader: sync.OnceValue(func() error { return proxyheader.Skip(r) })}, nil
}

// proxyConn awaits the header in its first Read, which has the server's deadline and delays no other connection.
type proxyConn struct {
	net.Conn
	r          *bufio.Reader
	skipHeader func() error
}

func (c *proxyConn) Read(p []byte) (int, error) {
	if err := c.skipHeader(); err != nil {
		return 0, err
	}
	return c.r.Read(p)
}
