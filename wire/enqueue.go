package wire

import (
	"context"
	"fmt"

	"golang.org/x/sync/semaphore"
)

// acquireLarge acquires the budget, shared by all connections, for decoding a large request.
func (c *Conn) acquireLarge(h Header) error { return c.acquireBudget(c.cfg.large, h, int64(h.Size)) }

// acquireUnfinished acquires the budget for n more bytes of a large request; releaseUnfinished releases all that was acquired.
func (c *Conn) acquireUnfinished(h Header, n int) error {
	err := c.acquireBudget(c.cfg.unfinished, h, int64(n))
	if err == nil {
		c.unfinished += int64(n)
		c.cfg.Budget.Charge(int64(n))
	}
	return err
}

func (c *Conn) releaseUnfinished() {
	if c.unfinished > 0 {
		c.cfg.unfinished.Release(c.unfinished)
		c.cfg.Budget.Charge(-c.unfinished)
		c.unfinished = 0
	}
}

func (c *Conn) acquireBudget(budget *semaphore.Weighted, h Header, n int64) error {
	if budget.TryAcquire(n) {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), c.cfg.ProgressTimeout)
	defer cancel()
	c.mu.Lock()
	c.stop = cancel
	closed := c.closed
	c.mu.Unlock()
	if closed {
		return errClosing
	}
	if err := budget.Acquire(ctx, n); err != nil {
		return fmt.Errorf("api key %d: a request of %d bytes does not fit in the memory budget for large requests: %w", h.Key, h.Size, err)
	}
	return nil
}

func (c *Conn) releaseLarge(large bool, n int32) {
	if large {
		c.cfg.large.Release(int64(n))
	}
}

// enqueue takes the next slot of the response queue, and waits until there is one. It corresponds to Kafka's muting of a channel: a
// local request other than a commit or a heartbeat waits until all local responses are written, and blocks later ones.
func (c *Conn) enqueue(e entry) error {
	own := e.local()
	c.mu.Lock()
	defer c.mu.Unlock()
	for !c.closed && c.mustWait(e, own) {
		if c.up.Unsent() > 0 {
			c.mu.Unlock()
			err := c.up.Flush()
			c.mu.Lock()
			if err != nil {
				return err
			}
			continue
		}
		c.change.Wait()
	}
	if c.closed {
		return errClosing
	}
	if own {
		c.own++
		c.served = true
		c.exclusive = !e.pipelined()
	}
	c.held += int64(e.held)
	c.queue.push(e)
	if c.queue.n == 1 && !e.awaited() { // else reply wakes the writer
		c.ready.Signal()
	}
	return nil
}

// pipelineBytes bounds the in-flight commits of one connection, and so the work that one client can queue ahead of all others.
const pipelineBytes = 64 << 10

func (c *Conn) mustWait(e entry, own bool) bool {
	if c.queue.n >= c.cfg.MaxInFlight || c.held > 0 && c.held+int64(e.held) > int64(c.cfg.MaxHeldBytes) {
		return true
	}
	return own && c.own > 0 && (c.exclusive || !e.pipelined() || c.held+int64(e.held) > pipelineBytes)
}
