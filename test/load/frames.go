package load

import (
	"bufio"
	"net"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// NewConn wraps a connection that the caller has opened.
func NewConn(nc net.Conn) *Conn { return &Conn{Conn: nc, r: bufio.NewReader(nc)} }

// Read reads the bytes that follow the last frame, including those that are buffered already.
func (c *Conn) Read(b []byte) (int, error) { return c.r.Read(b) }

// ReadFrame returns the next response without its length prefix. The caller sets the deadline.
func (c *Conn) ReadFrame() ([]byte, error) { return c.frame(nil) }

// Decode decodes a result of [Conn.ReadFrame] as the response to req.
func Decode(req kmsg.Request, frame []byte) (kmsg.Response, error) { return decode(req, frame) }
