package pace

import "time"

// serialShare is the most by which a serial consumer's time for a record falls below its shortest time for any response.
const serialShare = 4

// Kind is what the times of a consumer have shown.
type Kind uint8

// The kinds of consumer.
const (
	Untested Kind = iota
	// Serial consumers take one record after another, so small responses cost them nothing.
	Serial
	// Bulk consumers gain by large responses: they handle records side by side, pay for each batch, or fill a queue. This kind is final.
	Bulk
)

// classifier finds the [Kind] of a connection's consumer. For example, a single record takes 50 ms. A serial consumer then needs 800 ms for
// 16, and one that needs under 200 ms is a bulk consumer. The zero value is that of a new connection.
type classifier struct {
	kind         Kind
	sent         time.Time
	last, before int           // the records of the last two responses; 0: the backlog did not fill it
	took         time.Duration // after the last response that was measured
	least        time.Duration // the shortest time for a response; 0: none has been measured
}

// Kind returns what the consumer's times have shown so far.
func (p *Pace) Kind() Kind { return p.classifier.kind }

// worksSideBySide tells a bulk consumer with a handler of some length from a serial one that is merely fast, and may meet a slow key.
func (c *classifier) worksSideBySide() bool {
	const shortestHandler = 10 * time.Millisecond
	return c.kind == Bulk && c.least >= shortestHandler
}

func (c *classifier) noteResponse(records int, limited bool, now time.Time) {
	c.sent, c.before, c.last = now, c.last, 0
	if limited {
		c.last = records
	}
}

// Classify takes the arrival of any fetch. A client that prefetches has spent the time since the last response on the one before.
func (p *Pace) Classify(now time.Time) {
	c := &p.classifier
	records, took := min(c.last, c.before), max(now.Sub(c.sent), 1)
	if c.sent.IsZero() || records == 0 {
		return
	}
	previous := c.took
	c.sent, c.took = time.Time{}, took
	if c.before > 1 { // after a pause, a client that prefetches shows no time for one response
		took = max(took, previous)
	}
	if c.least == 0 || took < c.least {
		c.least = took
	}
	// Either response may have taken that time, so a verdict must hold for both.
	switch most := max(c.last, c.before); {
	case c.kind == Bulk:
	case records >= MinRecords && serialShare*took < time.Duration(records)*c.least:
		c.kind = Bulk
	case most >= MinRecords && serialShare*took >= time.Duration(most)*c.least:
		c.kind = Serial
	}
}
