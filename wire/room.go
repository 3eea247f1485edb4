package wire

import (
	"context"
	"fmt"

	"golang.org/x/sync/semaphore"

	"github.com/coordinatord/coordinatord/internal/memory"
)

// Requests above 64 KiB share bounded memory. None waits for memory that is held for a request which has yet to arrive, since that is
// up to another client.

// room is memory for whole requests. A quarter is a reserve for those of ordinary size, which thus do not queue behind huge ones.
type room struct {
	shared, reserve *semaphore.Weighted
	most            int64 // bytes of shared; a larger request takes them all
	ordinary        int64 // the largest request that may use the reserve
}

func newRoom(bytes int64) *room {
	reserve := bytes / 4
	return &room{semaphore.NewWeighted(bytes - reserve), semaphore.NewWeighted(reserve), bytes - reserve, reserve / 8}
}

// share is the part of a room that one request holds. The zero value holds nothing.
type share struct {
	of    *semaphore.Weighted
	bytes int64
}

func (s share) release() {
	if s.of != nil {
		s.of.Release(s.bytes)
	}
}

// acquire waits until a request fits into a room.
func (c *Conn) acquire(r *room, h Header) (share, error) {
	s := share{r.shared, min(int64(h.Size), r.most)}
	if s.of.TryAcquire(s.bytes) {
		return s, nil
	}
	if s.bytes <= r.ordinary {
		s.of = r.reserve
	}
	ctx, cancel := context.WithTimeout(context.Background(), c.cfg.ProgressTimeout)
	defer cancel()
	c.mu.Lock()
	c.stop = cancel
	closed := c.closed
	c.mu.Unlock()
	if closed {
		return share{}, errClosing
	}
	if err := s.of.Acquire(ctx, s.bytes); err != nil {
		return share{}, fmt.Errorf("api key %d: a request of %d bytes does not fit in the memory budget for large requests: %w", h.Key, h.Size, err)
	}
	return s, nil
}

// arrival is a large request that is being read. It lies in memory while there is some for arriving requests, and then in a file.
type arrival struct {
	conn *Conn
	h    Header

	data     []byte          // all bytes so far, unless there is a file
	arriving int64           // the bytes that it holds of Config.arriving
	file     *memory.Request // nil: none
}

// readLarge reads a request above 64 KiB. The caller calls releaseUnfinished afterwards, also after an error.
func (c *Conn) readLarge(h Header) ([]byte, error) {
	a := arrival{conn: c, h: h}
	defer func() {
		a.releaseArriving()
		a.file.Close()
	}()
	for left := int(h.Size); left > 0; left -= bufSize {
		if err := a.read(min(left, bufSize)); err != nil {
			return nil, err
		}
	}
	err := a.admit()
	return a.data, err
}

func (a *arrival) admitted() bool { return a.conn.unfinished.of != nil }

// read takes n more bytes from the client.
func (a *arrival) read(n int) (err error) {
	cfg := a.conn.cfg
	switch {
	case a.admitted() || a.file != nil:
	case cfg.arriving.TryAcquire(int64(n)):
		a.arriving += int64(n)
		cfg.Budget.Charge(int64(n))
	default:
		a.file = cfg.Budget.SpillRequest(int(a.h.Size))
		if err := a.flush(); err != nil {
			return err
		}
	}
	a.data, err = a.conn.rd.ReadFull(a.data, n)
	if err != nil {
		return unfinished(err)
	}
	if a.file != nil {
		return a.flush()
	}
	return nil
}

// flush moves the bytes in memory to the file. If that fails, the request takes its room before it is whole.
func (a *arrival) flush() error {
	if !a.file.Append(a.data) {
		return a.admit()
	}
	a.data = a.data[:0]
	if a.arriving > 0 {
		a.data = nil
		a.releaseArriving()
	}
	return nil
}

// admit waits for room for the whole request, and brings its bytes so far into memory.
func (a *arrival) admit() (err error) {
	c := a.conn
	if a.admitted() {
		return nil
	}
	c.unfinished, err = c.acquire(c.cfg.whole, a.h)
	if err != nil {
		return err
	}
	c.cfg.Budget.Charge(c.unfinished.bytes)
	a.releaseArriving()
	if a.file == nil {
		return nil
	}
	spilled, err := a.file.Load()
	a.file.Close()
	a.file, a.data = nil, append(spilled, a.data...)
	return err
}

func (a *arrival) releaseArriving() {
	if a.arriving > 0 {
		a.conn.cfg.arriving.Release(a.arriving)
		a.conn.cfg.Budget.Charge(-a.arriving)
		a.arriving = 0
	}
}

// releaseUnfinished returns the room of the request that has been dispatched.
func (c *Conn) releaseUnfinished() {
	if c.unfinished.of != nil {
		c.unfinished.release()
		c.cfg.Budget.Charge(-c.unfinished.bytes)
		c.unfinished = share{}
	}
}
