package bubble

import (
	"bytes"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
)

// bufferBytes of unread data make a Write wait, as a socket's buffers do.
const bufferBytes = 256 << 10

// Conn is one end of a connection of a [Network].
type Conn struct {
	addr    address
	peer    *Conn
	latency time.Duration
	changed *sync.Cond // shared by both ends; its lock guards the fields below

	received                    []segment
	unread                      int // bytes in received
	closed, writeClosed, reset  bool
	readDeadline, writeDeadline time.Time
}

// segment is the data of one Write, or the end of the stream if that is nil.
type segment struct {
	data    []byte
	arrival time.Time
}

func connect(from, to address, latency time.Duration) (client, server *Conn) {
	changed := sync.NewCond(new(sync.Mutex))
	client = &Conn{addr: from, latency: latency, changed: changed}
	server = &Conn{addr: to, latency: latency, changed: changed, peer: client}
	client.peer = server
	return client, server
}

// wait releases the lock until the connection changes, or until the given time unless that is zero.
func (c *Conn) wait(until time.Time) {
	if !until.IsZero() {
		defer time.AfterFunc(time.Until(until), func() { _ = c.update(func() {}) }).Stop()
	}
	c.changed.Wait()
}

// update changes an open connection, and wakes its readers and writers.
func (c *Conn) update(change func()) error {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	if c.closed {
		return net.ErrClosed
	}
	change()
	c.changed.Broadcast()
	return nil
}

func reached(t time.Time) bool { return !t.IsZero() && !time.Now().Before(t) }

// Read implements net.Conn.
func (c *Conn) Read(b []byte) (int, error) {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	for {
		until := c.readDeadline
		switch {
		case c.closed:
			return 0, net.ErrClosed
		case reached(until):
			return 0, os.ErrDeadlineExceeded
		case len(c.received) == 0:
		case reached(c.received[0].arrival):
			return c.take(b)
		case until.IsZero() || c.received[0].arrival.Before(until):
			until = c.received[0].arrival
		}
		c.wait(until)
	}
}

// take reads from the first segment.
func (c *Conn) take(b []byte) (int, error) {
	s := &c.received[0]
	if s.data == nil {
		return 0, io.EOF
	}
	n := copy(b, s.data)
	if s.data = s.data[n:]; len(s.data) == 0 {
		c.received = c.received[1:]
	}
	c.unread -= n
	c.changed.Broadcast()
	return n, nil
}

// Write implements net.Conn. As with TCP, the first Write after the peer has closed succeeds, and later ones fail.
func (c *Conn) Write(b []byte) (int, error) {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	for {
		switch {
		case c.closed:
			return 0, net.ErrClosed
		case c.writeClosed || c.reset:
			return 0, syscall.EPIPE
		case reached(c.writeDeadline):
			return 0, os.ErrDeadlineExceeded
		case len(b) == 0:
			return 0, nil
		case c.peer.closed:
			c.reset = true
			return len(b), nil
		case c.peer.unread < bufferBytes:
			c.send(bytes.Clone(b))
			return len(b), nil
		}
		c.wait(c.writeDeadline)
	}
}

func (c *Conn) send(data []byte) {
	c.peer.received = append(c.peer.received, segment{data, time.Now().Add(c.latency)})
	c.peer.unread += len(data)
	c.changed.Broadcast()
}

// CloseWrite is net.TCPConn.CloseWrite.
func (c *Conn) CloseWrite() error {
	return c.update(func() {
		c.writeClosed = true
		c.send(nil)
	})
}

// Close implements net.Conn. The peer still reads what was written.
func (c *Conn) Close() error {
	return c.update(func() {
		c.closed = true
		c.send(nil)
	})
}

// LocalAddr implements net.Conn.
func (c *Conn) LocalAddr() net.Addr { return c.addr }

// RemoteAddr implements net.Conn.
func (c *Conn) RemoteAddr() net.Addr { return c.peer.addr }

// SetDeadline implements net.Conn.
func (c *Conn) SetDeadline(t time.Time) error {
	return c.update(func() { c.readDeadline, c.writeDeadline = t, t })
}

// SetReadDeadline implements net.Conn.
func (c *Conn) SetReadDeadline(t time.Time) error { return c.update(func() { c.readDeadline = t }) }

// SetWriteDeadline implements net.Conn.
func (c *Conn) SetWriteDeadline(t time.Time) error { return c.update(func() { c.writeDeadline = t }) }
