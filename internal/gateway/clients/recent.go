package clients

import (
	"hash/maphash"
	"sync"
	"time"
)

// recentSet remembers keys for a time, within a bound. Beyond the bound it forgets the older half early. Any goroutine may use it.
type recentSet struct {
	lifetime time.Duration
	half     int // the most keys of one generation
	seed     maphash.Seed

	mu           sync.Mutex
	begunAt      time.Time // of newer
	newer, older map[uint64]time.Time
}

func newRecentSet(lifetime time.Duration, maxKeys int) *recentSet {
	return &recentSet{lifetime: lifetime, half: maxKeys / 2, seed: maphash.MakeSeed()}
}

// key returns the key of three strings. It is a hash, so that a client's long id costs no memory.
func (s *recentSet) key(a, b, c string) uint64 {
	return maphash.Comparable(s.seed, [...]uint64{maphash.String(s.seed, a), maphash.String(s.seed, b), maphash.String(s.seed, c)})
}

func (s *recentSet) add(key uint64, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.newer == nil || len(s.newer) >= s.half || now.Sub(s.begunAt) >= s.lifetime {
		s.begunAt = now
		s.older = s.newer
		s.newer = map[uint64]time.Time{}
	}
	s.newer[key] = now
}

func (s *recentSet) has(key uint64, now time.Time) bool {
	_, ok := s.age(key, now)
	return ok
}

// age returns how long ago a key was last added.
func (s *recentSet) age(key uint64, now time.Time) (time.Duration, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	at, ok := s.newer[key]
	if !ok {
		at, ok = s.older[key]
	}
	return now.Sub(at), ok && now.Sub(at) < s.lifetime
}
