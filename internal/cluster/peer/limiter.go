package peer

import (
	"sync"
	"time"
)

const (
	// quietFor is how long the same refusal of the same host is not repeated in the log.
	quietFor = 10 * time.Second
	// maxQuiet bounds how many refusals are remembered.
	maxQuiet = 256
)

// limiter keeps refused connections from flooding the log.
type limiter struct {
	mu   sync.Mutex
	last map[string]time.Time
}

// allow reports whether a refusal is to be logged.
func (l *limiter) allow(host, reason string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	now, key := time.Now(), host+" "+reason
	if t, ok := l.last[key]; ok && now.Sub(t) < quietFor {
		return false
	}
	if len(l.last) >= maxQuiet {
		for k, t := range l.last {
			if now.Sub(t) >= quietFor {
				delete(l.last, k)
			}
		}
		if len(l.last) >= maxQuiet {
			return false
		}
	}
	l.last[key] = now
	return true
}
