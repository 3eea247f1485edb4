package wire

import (
	"errors"
	"os"
	"time"
)

// lingerQuiet is how long a client must have been silent before its socket is closed.
const lingerQuiet = time.Second

// linger gives a producer time to read its last responses when the daemon ends the connection. Closing a socket on which requests
// still arrive resets it. The client then drops its unread responses and sends their records again. So only the sending half is
// closed, and further requests are discarded until the client closes or falls silent, or DrainTimeout expires.
func (c *Conn) linger() {
	c.mu.Lock()
	stopped := c.ended && (c.leaving || c.rd.interrupted.Load())
	c.mu.Unlock()
	if !stopped || time.Since(c.producedAt) > lingerQuiet {
		return
	}
	if half, ok := c.nc.(interface{ CloseWrite() error }); ok {
		_ = half.CloseWrite() // the read below fails too
	}
	defer time.AfterFunc(c.cfg.DrainTimeout, c.Close).Stop()
	discard := make([]byte, 16<<10)
	for quiet := time.Now().Add(lingerQuiet); time.Now().Before(quiet); {
		_ = c.nc.SetReadDeadline(quiet) // set each time, because Drain and Leave move it
		if _, err := c.nc.Read(discard); err == nil {
			quiet = time.Now().Add(lingerQuiet)
		} else if !errors.Is(err, os.ErrDeadlineExceeded) {
			return
		}
	}
}
