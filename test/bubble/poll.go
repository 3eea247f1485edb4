package bubble

// Poll is a non-blocking recv(MSG_PEEK): it reports whether the stream goes on, and whether bytes can be read now.
func (c *Conn) Poll() (open, data bool) {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	if c.closed || len(c.received) == 0 || !reached(c.received[0].arrival) {
		return !c.closed, false
	}
	data = c.received[0].data != nil
	return data, data
}
