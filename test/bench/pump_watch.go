package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// request is a frame with its length.
type request []byte

func (r request) key() kmsg.Key { return kmsg.Key(binary.BigEndian.Uint16(r[4:])) }

// ofDaemon reports whether the request is not one that the daemon passes on for a consumer.
func (r request) ofDaemon() bool {
	const clientIDAt = 14
	return !bytes.HasPrefix(r[clientIDAt:], []byte(consumerClientID))
}

// watchBroker starts a pump at e.pumpAt. open is called for each connection. Its result is called before each request goes to the broker,
// and with nil in the end.
func (e *env) watchBroker(open func() func(request)) (*pump, error) {
	return newWrappingPump(e.pumpAt, e.pumped, func(c net.Conn) net.Conn { return &watchedConn{Conn: c, see: open()} })
}

// pumpedDaemon starts a daemon that reaches the broker through the pump.
func (e *env) pumpedDaemon(ctx context.Context, args ...string) (*viewDaemon, error) {
	direct := e.kafka
	e.kafka = e.pumpAt
	defer func() { e.kafka = direct }()
	return e.viewDaemon(ctx, args...)
}

type watchedConn struct {
	net.Conn
	see    func(request)
	unread []byte
}

func (c *watchedConn) Read(p []byte) (n int, err error) {
	if len(c.unread) == 0 {
		c.unread, err = readRequest(c.Conn)
		if err != nil {
			c.see(nil)
			return 0, err
		}
		c.see(c.unread)
	}
	n = copy(p, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}

// readRequest returns a request with its length.
func readRequest(r io.Reader) ([]byte, error) {
	var length [4]byte
	if _, err := io.ReadFull(r, length[:]); err != nil {
		return nil, err
	}
	n := binary.BigEndian.Uint32(length[:])
	if n < 10 || n > 100<<20 {
		return nil, fmt.Errorf("a request has %d bytes", n)
	}
	frame := append(length[:], make([]byte, n)...)
	_, err := io.ReadFull(r, frame[len(length):])
	return frame, err
}
