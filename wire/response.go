package wire

import (
	"encoding/binary"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// writeResponses writes responses in queue order, until the reader has ended and the queue is empty, or until an error.
func (c *Conn) writeResponses() error {
	for {
		more, err := c.first()
		if err != nil {
			return err
		}
		if !more {
			return c.flush()
		}
		e := &c.current
		if HasRecords(e.Key) {
			c.wr.tolerate(c.cfg.IdleTimeout)
		}
		switch {
		case e.req != nil && e.req.slot.abandoned:
			err = errAbandoned
		case e.req != nil:
			err = c.encode(e.Slot, e.req.slot.resp)
		case e.parts != nil:
			err = c.writeParts(e)
		case e.leased != nil:
			err = c.wr.WriteLeased(e.Slot, e.leased)
		case e.body != nil:
			err = c.wr.Append(func(dst []byte) []byte { return appendFrame(dst, e.Slot, e.body) })
		default:
			err = c.up.Receive(e.Slot, c.wr)
		}
		if e.Key == keyProduce && err == nil {
			c.producedAt = time.Now()
		}
		if err != nil {
			_ = c.flush() // earlier responses are still sent if possible
			return err
		}
		c.dequeue(e)
	}
}

// HasRecords reports whether the responses of an API carry records to a consumer.
func HasRecords(key int16) bool { return key == keyFetch || key == kmsg.ShareFetch.Int16() }

// first waits for the next response in order and copies its entry, which stays in the queue, to current. It returns false if no more
// will come. Buffered output is flushed before any wait.
func (c *Conn) first() (bool, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for {
		switch {
		case c.closed:
			return false, errClosing
		case c.queue.n > 0:
			if e := c.queue.first(); !e.awaited() {
				c.current = *e
				return true, nil
			}
		case c.ended:
			return false, nil
		}
		if c.wr.Buffered() > 0 {
			c.mu.Unlock()
			err := c.flush()
			c.mu.Lock()
			if err != nil {
				return false, err
			}
			continue
		}
		c.ready.Wait()
	}
}

// dequeue removes the first entry from the queue, once its response is written.
func (c *Conn) dequeue(e *entry) {
	c.mu.Lock()
	c.queue.pop()
	c.held -= int64(e.held)
	if e.local() {
		c.own--
		if c.own == 0 {
			c.exclusive = false
		}
	}
	c.change.Signal()
	c.leave()
	c.mu.Unlock()
	e.large.release()
	e.done()
	*e = entry{}
}

func (c *Conn) writeParts(e *entry) error {
	if err := c.wr.writeHeader(e.Slot, e.parts.size()); err != nil {
		return err
	}
	return c.wr.WriteAll(e.parts.Pieces)
}

// writeHeader begins a response whose body has size bytes.
func (w *Writer) writeHeader(s Slot, size int) error {
	return w.Append(func(dst []byte) []byte {
		start := len(dst)
		dst = append(dst, 0, 0, 0, 0)
		dst = appendResponseHeader(dst, s.Key, s.Version, s.Corr)
		binary.BigEndian.PutUint32(dst[start:], uint32(len(dst)-start-sizeLen+size))
		return dst
	})
}

func (c *Conn) flush() error {
	if n := c.wr.Total() - c.reportedBytes[1]; n > 0 {
		c.cfg.Metrics.Bytes(0, int(n))
		c.reportedBytes[1] += n
	}
	return c.wr.Flush()
}

// encode writes a response that Local or the Upstream has built.
func (c *Conn) encode(s Slot, resp kmsg.Response) error {
	if resp == nil {
		return errNoResponse
	}
	c.up.Review(resp)
	tooLong := false
	err := c.wr.Append(func(dst []byte) []byte {
		start := len(dst)
		dst = append(dst, 0, 0, 0, 0)
		dst = appendResponseHeader(dst, s.Key, s.Version, s.Corr)
		whole := appendResponse(dst, resp)
		if whole == nil {
			tooLong = true
			return dst[:start]
		}
		binary.BigEndian.PutUint32(whole[start:], uint32(len(whole)-start-sizeLen))
		return whole
	})
	if tooLong {
		return errFieldTooLong
	}
	return err
}

// appendFrame appends a response whose body is encoded already.
func appendFrame(dst []byte, s Slot, body []byte) []byte {
	start := len(dst)
	dst = append(dst, 0, 0, 0, 0)
	dst = appendResponseHeader(dst, s.Key, s.Version, s.Corr)
	dst = append(dst, body...)
	binary.BigEndian.PutUint32(dst[start:], uint32(len(dst)-start-sizeLen))
	return dst
}

// WriteResponse writes a response frame: the header that belongs to s, and a body that is encoded already.
func (w *Writer) WriteResponse(s Slot, body []byte) error {
	return w.Append(func(dst []byte) []byte { return appendFrame(dst, s, body) })
}

// reply accepts the response to one request, from any goroutine.
func (c *Conn) reply(s *slot, resp kmsg.Response) {
	c.mu.Lock()
	if s.done || s.arrived {
		c.mu.Unlock()
		panic("wire: a request was answered twice")
	}
	if s.unfinished {
		s.arrived, s.resp = true, resp
		c.change.Signal()
		c.mu.Unlock()
		return
	}
	s.done, s.resp = true, resp
	if c.queue.n > 0 {
		if r := c.queue.first().req; r != nil && r.slot == s {
			c.ready.Signal()
		}
	}
	c.mu.Unlock()
}

// finish waits for Local's response to a request with a Permission.Finish, applies that function and sends the result.
func (c *Conn) finish(s *slot, finish func(kmsg.Response) (kmsg.Response, error)) error {
	c.mu.Lock()
	for !s.arrived && !c.closed {
		c.change.Wait()
	}
	resp, closed := s.resp, c.closed
	c.mu.Unlock()
	if closed {
		return errClosing
	}
	if resp != nil {
		var err error
		if resp, err = decoded(resp); err == nil {
			resp, err = finish(resp)
		}
		if err != nil {
			c.close(err) // its slot in the queue is never filled
			return err
		}
	}
	c.mu.Lock()
	s.unfinished, s.arrived = false, false
	c.mu.Unlock()
	c.reply(s, resp)
	return nil
}
