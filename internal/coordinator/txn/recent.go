package txn

import (
	"crypto/sha256"
	"time"
)

// Bounds of a [recent].
const (
	recentFor = time.Hour
	maxRecent = 100_000
)

// digest stands for a transactional id, which may have 32 kB.
type digest = [sha256.Size]byte

// recent caches a value for each transactional id: for at least recentFor, unless maxRecent other ids are added meanwhile. The zero value
// is empty. The caller provides the lock.
type recent[V any] struct {
	young, old map[digest]V
	since      time.Time
}

func (r *recent[V]) get(id string) (V, bool) {
	key := sha256.Sum256([]byte(id))
	v, ok := r.young[key]
	if !ok {
		v, ok = r.old[key]
	}
	return v, ok
}

func (r *recent[V]) put(id string, v V, now time.Time) {
	if r.young == nil || len(r.young) >= maxRecent || now.Sub(r.since) >= recentFor {
		r.young, r.old, r.since = map[digest]V{}, r.young, now
	}
	r.young[sha256.Sum256([]byte(id))] = v
}
