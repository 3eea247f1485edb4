package kafka

import (
	"context"
	"crypto/tls"
	"net"
)

// DialFunc is the signature of net.Dialer.DialContext.
type DialFunc func(ctx context.Context, network, addr string) (net.Conn, error)

// WithDial returns settings under which all connections to Kafka are opened by dial. Tests use it for in-memory networks.
func (s Security) WithDial(dial DialFunc) Security {
	s.dial = &dial
	return s
}

// Dial opens a connection without TLS or a login. Only ctx bounds it.
func (s Security) Dial(ctx context.Context, addr string) (net.Conn, error) {
	if s.dial != nil {
		return (*s.dial)(ctx, "tcp", addr)
	}
	return (&net.Dialer{KeepAliveConfig: KeepAlive}).DialContext(ctx, "tcp", addr)
}

// dialClient opens a connection for a franz-go client, with the TLS handshake if there is one, within DialTimeout.
func (s Security) dialClient(ctx context.Context, _, addr string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, DialTimeout)
	defer cancel()
	nc, err := s.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	ResetAtClose(nc, true) // the daemon awaits every response that it wants
	config := s.TLSConfig()
	if config == nil {
		return nc, nil
	}
	c, err := HandshakeTLS(ctx, nc, addr, config)
	if err != nil {
		_ = nc.Close() // never used
	}
	return c, err
}

// ResetAtClose sets whether the close of a TCP connection, also by a crash, discards the bytes that the peer has not acknowledged. After an
// orderly close the kernel goes on sending them. A request that was given up in a network cut then reaches the broker after later ones.
func ResetAtClose(nc net.Conn, reset bool) {
	if c, ok := nc.(*tls.Conn); ok {
		nc = c.NetConn()
	}
	seconds := -1
	if reset {
		seconds = 0
	}
	if tcp, ok := nc.(*net.TCPConn); ok {
		_ = tcp.SetLinger(seconds) // it fails only if the connection has ended
	}
}

// HandshakeTLS starts TLS on a connection to addr. Unless config names a server, the certificate must be valid for the host of addr.
// The caller closes nc after an error.
func HandshakeTLS(ctx context.Context, nc net.Conn, addr string, config *tls.Config) (net.Conn, error) {
	if config.ServerName == "" {
		host, _, err := net.SplitHostPort(addr)
		if err != nil {
			return nil, err
		}
		config = config.Clone()
		config.ServerName = host
	}
	c := tls.Client(nc, config)
	if err := c.HandshakeContext(ctx); err != nil {
		return nil, err
	}
	return c, nil
}
