package wire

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
