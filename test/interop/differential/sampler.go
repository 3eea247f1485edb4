package differential

import (
	"sync"
	"time"
)

// sampler shares the readings of a counter among concurrent plays: hundreds start at once, and a daemon refuses a fifth concurrent scrape.
type sampler struct {
	read func() int64

	mu     sync.Mutex
	value  int64
	readAt time.Time // when the reading of value began
}

// since returns a reading that began at or after a time.
func (s *sampler) since(earliest time.Time) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.readAt.Before(earliest) {
		s.readAt = time.Now()
		s.value = s.read()
	}
	return s.value
}
