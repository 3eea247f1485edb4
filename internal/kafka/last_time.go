package kafka

import (
	"sync/atomic"
	"time"
)

// lastTime remembers when something last happened, if it has. It keeps the whole reading of the clock: the system's may be set
// back by hours, and a pause must not last as long.
type lastTime struct{ at atomic.Pointer[time.Time] }

func (l *lastTime) note(now time.Time) { l.at.Store(&now) }

func (l *lastTime) forget() { l.at.Store(nil) }

// within tells whether it happened less than d ago.
func (l *lastTime) within(d time.Duration, now time.Time) bool {
	at := l.at.Load()
	return at != nil && now.Sub(*at) < d
}
