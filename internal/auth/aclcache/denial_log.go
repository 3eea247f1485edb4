package aclcache

import (
	"sync"
	"time"

	"go.uber.org/zap"
)

// denialLog logs requests that Kafka would deny: once for each client and permission, and at a bounded rate, so that no client can fill
// the disk.
type denialLog struct {
	log *zap.Logger

	mu           sync.Mutex
	logged       map[denial]struct{}
	linesLeft    int       // how many more lines may be written in this period
	periodEndsAt time.Time // when the period ends
}

type denial struct {
	clientName string
	permission
}

const (
	denialLogPeriod  = 10 * time.Second
	denialsPerPeriod = 100 // in a period
	maxLoggedDenials = 10_000
)

// logMissing logs a permission that a client lacks although it is served.
func (c *denialLog) logMissing(clientName string, r permission) {
	if c.due(denial{clientName, r}, time.Now()) {
		c.log.Warn("Kafka would refuse this; --group-authorization log lets it through",
			zap.String("client", clientName), zap.Stringer("lacks", r.op), zap.Stringer("on", r.kind), zap.String("name", r.name))
	}
}

func (c *denialLog) due(of denial, now time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !now.Before(c.periodEndsAt) {
		c.linesLeft, c.periodEndsAt = denialsPerPeriod, now.Add(denialLogPeriod)
	}
	if _, logged := c.logged[of]; logged || c.linesLeft == 0 {
		return false
	}
	if c.logged == nil || len(c.logged) >= maxLoggedDenials {
		c.logged = make(map[denial]struct{})
	}
	c.logged[of] = struct{}{}
	c.linesLeft--
	return true
}
