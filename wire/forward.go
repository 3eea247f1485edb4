package wire

import (
	"errors"
)

// forward streams a request to the broker.
func (c *Conn) forward(h Header) error {
	if h.Key == keyProduce {
		return c.produce(h)
	}
	return c.stream(h, true, nil)
}

// stream is forward once it is known whether the broker will respond.
func (c *Conn) stream(h Header, answered bool, note any) error {
	if err := c.up.Connect(h, answered); err != nil {
		if !c.up.Refusable(h) {
			return err
		}
		frame, ferr := c.frame(h)
		if ferr != nil {
			return ferr
		}
		_, body, serr := SplitRequest(h, frame)
		if serr != nil {
			return serr
		}
		return c.refuse(h, body, err)
	}
	if answered {
		// The slot is taken before the broker can answer.
		if err := c.enqueue(entry{Key: h.Key, Version: h.Version, Corr: h.Corr, Note: note}); err != nil {
			return err
		}
	}
	if err := c.up.SendFrom(c.rd, int(h.Size)+sizeLen); err != nil {
		if source, ok := errors.AsType[*errSource](err); ok {
			err = unfinished(source.err)
		}
		if c.rd.interrupted.Load() {
			c.abandon(answered)
			return errInterrupted
		}
		return c.cut(err)
	}
	return nil
}

// abandon gives up a request that Drain interrupted half way, which the broker will never answer. Earlier responses are still written.
func (c *Conn) abandon(queued bool) {
	c.mu.Lock()
	c.ended = true
	awaited := queued && c.queue.n == 1
	if queued && c.queue.n > 1 {
		c.queue.n-- // the entry of a forwarded request holds nothing
	}
	c.mu.Unlock()
	if awaited {
		c.up.Close() // ends the writer's wait
	}
}

// cut ends the connection at once if the only open request was forwarded in part: its response will never come.
func (c *Conn) cut(err error) error {
	c.mu.Lock()
	only := c.queue.n <= 1
	c.mu.Unlock()
	if only {
		c.close(err)
	}
	return err
}
