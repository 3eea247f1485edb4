package gateway

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"syscall"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/codec/proxyheader"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

// TLS configures the encryption of clients' connections on all ports.
type TLS struct {
	// Config has the certificate. nil: there is no TLS.
	Config *tls.Config
	// Optional serves clients without TLS too, on the same ports, so that they can be moved over one by one.
	Optional bool
}

// PlaintextMetrics is implemented by a [Metrics] that counts the clients that connect without TLS where it is optional.
type PlaintextMetrics interface {
	// Plaintext is called when such a client's connection begins.
	Plaintext()
}

const (
	// handshakeTimeout bounds a PROXY header or a TLS handshake, with the wait for its first byte.
	handshakeTimeout = 10 * time.Second
	// recordHandshake is the first byte of a TLS client. A Kafka request that began with it would have a length of at least 352 MiB.
	recordHandshake = 0x16
	// recordAlert is the record type with which a TLS server responds to plaintext. No Kafka response is long enough to begin with this
	// byte.
	recordAlert = 0x15
)

var errPlaintext = errors.New("the client speaks plaintext, and this port requires TLS: set its security.protocol to SSL or SASL_SSL")

// secure performs the TLS handshake with a client, if TLS is configured. It gives up when stop ends.
func (s *Server) secure(stop context.Context, nc net.Conn) (net.Conn, error) {
	if s.cfg.TLS.Config == nil {
		return nc, nil
	}
	defer context.AfterFunc(stop, func() { _ = nc.Close() })() // no request has been read yet
	if err := nc.SetDeadline(time.Now().Add(handshakeTimeout)); err != nil {
		return nil, err
	}
	if s.cfg.TLS.Optional {
		first, same, err := peek(nc)
		if err != nil {
			return nil, err
		}
		if nc = same; first != recordHandshake {
			if m, ok := s.cfg.Metrics.(PlaintextMetrics); ok {
				m.Plaintext()
			}
			return nc, nc.SetDeadline(time.Time{})
		}
	}
	c := tls.Server(nc, s.cfg.TLS.Config)
	if err := c.HandshakeContext(stop); err != nil {
		if other, ok := errors.AsType[tls.RecordHeaderError](err); ok {
			if proxyheader.Begins(other.RecordHeader) {
				return nil, errProxyHeader
			}
			return nil, errPlaintext
		}
		return nil, fmt.Errorf("the TLS handshake with the client failed: %w", err)
	}
	return c, nc.SetDeadline(time.Time{})
}

// rejectConn closes a connection whose handshake or certificate failed, and logs why. Clients that just disconnect, such as port
// scanners and health checks, are not logged.
func (s *Server) rejectConn(stop context.Context, nc net.Conn, from net.Addr, err error) {
	_ = nc.Close() // the connection is being dropped
	if stop.Err() != nil || errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) {
		return
	}
	s.wire.Log.Warn("rejected a client's connection", zap.Stringer("from", from), zap.Error(err))
}

// encrypt starts TLS on a connection to a broker. The certificate must be valid for the host of addr.
func encrypt(ctx context.Context, nc net.Conn, addr string, config *tls.Config) (net.Conn, error) {
	c, err := kafka.HandshakeTLS(ctx, nc, addr, config)
	if _, ok := errors.AsType[tls.RecordHeaderError](err); ok {
		err = errors.New("the broker does not use TLS on this port: --kafka-security-protocol does not match the listener")
	}
	return c, err
}

// isOpenEncrypted reports whether an idle TLS connection is open. Unread bytes need not be a close_notify alert, because brokers may
// send session tickets at any time, so they are read.
func isOpenEncrypted(c *tls.Conn, poll pollFunc) bool {
	if open, data := poll(); open && !data {
		return true
	}
	if err := c.SetReadDeadline(time.Now().Add(ticketTime)); err != nil {
		return false
	}
	n, err := c.Read(make([]byte, 1))
	return n == 0 && errors.Is(err, os.ErrDeadlineExceeded) && c.SetReadDeadline(time.Time{}) == nil
}

// ticketTime is enough to read a few bytes that have arrived.
const ticketTime = 5 * time.Millisecond
