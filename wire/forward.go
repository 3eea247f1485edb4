package wire

import (
	"errors"
	"fmt"
)

// forward streams a request to the broker.
func (c *Conn) forward(h Header) error {
	answered := true
	if h.Key == keyProduce {
		a, err := c.peekAcks(h)
		if err != nil {
			return err
		}
		answered = a != 0
	}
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
		if err := c.enqueue(entry{Slot: Slot{Key: h.Key, Version: h.Version, Corr: h.Corr}}); err != nil {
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

// peekAcks reads the acks of the Produce request that is next, without consuming it.
func (c *Conn) peekAcks(h Header) (int16, error) {
	for want := min(64, int(h.Size)); ; want = min(2*want, int(h.Size), bufSize-sizeLen) {
		b, err := c.rd.Peek(sizeLen + want)
		if err != nil {
			return 0, unfinished(err)
		}
		b = b[sizeLen:]
		if len(b) > int(h.Size) {
			b = b[:h.Size]
		}
		a, err := acks(h.Version, b)
		if err == nil {
			return a, nil
		}
		if want == int(h.Size) || want == bufSize-sizeLen {
			return 0, fmt.Errorf("api key %d: %w", h.Key, err)
		}
		if len(b) > want {
			want = len(b)
		}
	}
}
