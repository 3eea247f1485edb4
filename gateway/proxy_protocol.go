package gateway

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/pires/go-proxyproto"
)

var (
	errNoProxyHeader = errors.New("the address is in --proxy-protocol-from, but sent no PROXY header")
	errProxyHeader   = errors.New("the address sent a PROXY header, but is not in --proxy-protocol-from")
)

// clientAddr returns the address of a connection's client. A listed proxy must name it in a PROXY header: if the header were optional,
// the clients of a proxy that adds none could write their own. It gives up when stop ends.
func (s *Server) clientAddr(stop context.Context, nc net.Conn) (net.Addr, error) {
	if !s.isProxy(nc.RemoteAddr()) {
		return nc.RemoteAddr(), nil
	}
	defer context.AfterFunc(stop, func() { _ = nc.Close() })() // no request has been read yet
	if err := nc.SetDeadline(time.Now().Add(handshakeTimeout)); err != nil {
		return nil, err
	}
	header, err := readProxyHeader(nc)
	if err != nil {
		return nil, err
	}
	addr := nc.RemoteAddr() // for the proxy's own health checks
	if source, _, ok := header.TCPAddrs(); ok && header.Command.IsProxy() {
		addr = source
	}
	return addr, nc.SetDeadline(time.Time{})
}

func (s *Server) isProxy(addr net.Addr) bool {
	tcp, ok := addr.(*net.TCPAddr)
	if !ok || s.cfg.Proxies == nil {
		return false
	}
	ip := tcp.AddrPort().Addr().Unmap().WithZone("")
	return slices.ContainsFunc(*s.cfg.Proxies, func(p netip.Prefix) bool { return p.Contains(ip) })
}

// readProxyHeader reads a header of version 1 or 2, and no byte beyond it. The connection therefore needs no wrapper, which would rule
// out polling and splicing.
func readProxyHeader(r io.Reader) (*proxyproto.Header, error) {
	const maxLine = 107 // bytes of a header of version 1
	source := &headerReader{r: r}
	header, err := proxyproto.Read(bufio.NewReaderSize(source, maxLine))
	switch {
	case isTimeout(source.err):
		return nil, fmt.Errorf("%w within %v", errNoProxyHeader, handshakeTimeout)
	case source.err != nil:
		return nil, source.err
	case errors.Is(err, proxyproto.ErrNoProxyProtocol):
		return nil, errNoProxyHeader
	case err != nil:
		return nil, fmt.Errorf("invalid PROXY header: %w", err)
	}
	return header, nil
}

// headerReader keeps a bufio.Reader from reading ahead. It returns single bytes, except for the line of version 1, which the library
// wants in one piece.
type headerReader struct {
	r     io.Reader
	begun bool  // the first Read has returned
	err   error // of r; the library hides some
}

func (h *headerReader) Read(p []byte) (n int, err error) {
	for n < len(p) {
		if _, err := io.ReadFull(h.r, p[n:n+1]); err != nil {
			h.err = err
			return n, err
		}
		n++
		if h.begun || p[0] != proxyproto.SIGV1[0] || p[n-1] == '\n' {
			break
		}
	}
	h.begun = true
	return n, nil
}

// isProxyHeader reports whether the first bytes of a connection are those of a PROXY header.
func isProxyHeader(start [5]byte) bool {
	return start == [5]byte(proxyproto.SIGV1) || start == [5]byte(proxyproto.SIGV2)
}
