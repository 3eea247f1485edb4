package kafka

import (
	"math"
	"sync/atomic"
	"time"
)

// LastTime is the time at which an event last happened; the zero value means never. It keeps the monotonic clock reading, so a
// backoff does not grow when the system clock is set back. It is safe for concurrent use.
type LastTime struct{ at atomic.Pointer[time.Time] }

// Set records that the event happened at now.
func (l *LastTime) Set(now time.Time) { l.at.Store(&now) }

// Clear resets l to never.
func (l *LastTime) Clear() { l.at.Store(nil) }

// IsSet reports whether the event has happened since the last Clear.
func (l *LastTime) IsSet() bool { return l.at.Load() != nil }

// Since returns how long before now the event happened; the longest duration if it never did.
func (l *LastTime) Since(now time.Time) time.Duration {
	if at := l.at.Load(); at != nil {
		return now.Sub(*at)
	}
	return math.MaxInt64
}

// Within reports whether the event happened less than d before now.
func (l *LastTime) Within(d time.Duration, now time.Time) bool {
	at := l.at.Load()
	return at != nil && now.Sub(*at) < d
}
