package wire

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// heldAfter is the time from which a request has held up its connection. A client that commits and closes at once loses nothing.
	heldAfter = 50 * time.Millisecond
	// catchUp is how long the requests that follow may be ones that have waited behind it.
	catchUp = time.Second
)

var errAbandoned = errors.New("the client has hung up while its commit was held up")

// SetHungUp takes a function that reports, without blocking, whether the client has closed the connection, even behind unread requests.
// Call it before Run. Commits that were held up are then dropped if it has: the client may have committed further on another connection.
func (c *Conn) SetHungUp(hungUp func() bool) { c.hungUp = hungUp }

// noteHeld notes whether the present request has held up the connection so far.
func (c *Conn) noteHeld() {
	if took := time.Since(c.takenAt); took >= heldAfter {
		c.heldUntil = c.takenAt.Add(took)
	}
}

// abandoned reports whether the present request is a commit that must be dropped.
func (c *Conn) abandoned(key int16) bool {
	if c.hungUp == nil || key != kmsg.OffsetCommit.Int16() && key != kmsg.TxnOffsetCommit.Int16() {
		return false
	}
	c.noteHeld()
	return c.takenAt.Before(c.heldUntil.Add(catchUp)) && c.hungUp()
}
