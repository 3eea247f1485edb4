package kafka

import (
	"sync/atomic"
	"time"
)

// lastTime is when an event last happened. It keeps the monotonic reading, so a pause does not grow when the system clock is set
// back.
type lastTime struct{ at atomic.Pointer[time.Time] }

func (l *lastTime) note(now time.Time) { l.at.Store(&now) }

func (l *lastTime) forget() { l.at.Store(nil) }

// within tells whether it happened less than d ago.
func (l *lastTime) within(d time.Duration, now time.Time) bool {
	at := l.at.Load()
	return at != nil && now.Sub(*at) < d
}
