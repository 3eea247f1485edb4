// Package proxyheader reads the header of the PROXY protocol, in which a load balancer names its client.
package proxyheader

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"

	"github.com/pires/go-proxyproto"
)

// ErrMissing is the error for a connection that begins with other bytes.
var ErrMissing = errors.New("the address is in --proxy-protocol-from, but sent no PROXY header")

// Listed reports whether addr is in one of the networks.
func Listed(networks []netip.Prefix, addr net.Addr) bool {
	tcp, ok := addr.(*net.TCPAddr)
	if !ok {
		return false
	}
	ip := tcp.AddrPort().Addr().Unmap().WithZone("")
	return slices.ContainsFunc(networks, func(p netip.Prefix) bool { return p.Contains(ip) })
}

// Begins reports whether the first bytes of a connection are those of a header.
func Begins(start [5]byte) bool {
	return start == [5]byte(proxyproto.SIGV1) || start == [5]byte(proxyproto.SIGV2)
}

// Read reads a header of version 1 or 2, and no byte beyond it. The connection therefore needs no wrapper, which would rule out polling
// and splicing. An error of r is returned as it is.
func Read(r io.Reader) (*proxyproto.Header, error) {
	const maxLine = 107 // bytes of a header of version 1
	source := &headerReader{r: r}
	header, err := proxyproto.Read(bufio.NewReaderSize(source, maxLine))
	switch {
	case source.err != nil:
		return nil, source.err
	case errors.Is(err, proxyproto.ErrNoProxyProtocol):
		return nil, ErrMissing
	case err != nil:
		return nil, fmt.Errorf("invalid PROXY header: %w", err)
	}
	return header, nil
}

// Skip discards a header if r begins with one.
func Skip(r *bufio.Reader) error {
	start, err := r.Peek(len(proxyproto.SIGV1))
	if err == nil && Begins([5]byte(start)) {
		_, err = Read(r)
	}
	return err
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
