package coordinator

import (
	"context"
	"time"
)

// RefreshMetrics updates the gauges for a scrape: the loop updates them only while it works, at most once a second. It returns
// at the end of ctx at the latest.
func (l *Loop) RefreshMetrics(ctx context.Context) {
	done := make(chan struct{})
	queued := l.do(func(now time.Time) {
		l.statsAt = time.Time{}
		l.gauge(now)
		stats := l.core.m.Image().RangeStats() // only here, because it visits every step of every frontier
		l.cfg.Metrics.ranges.set(&stats, now)
		l.cfg.Metrics.txns.set(l.core.m.Image().Staging(), now)
		close(done)
	})
	if !queued {
		return
	}
	select {
	case <-done:
	case <-ctx.Done():
	}
}
