package txn

import (
	"strings"
	"time"
)

// Bounds of a [recent].
const (
	recentFor = time.Hour
	maxRecent = 100_000
)

// recent remembers a value for each transactional id: for recentFor at least, unless maxRecent other ids are put meanwhile.
// The zero value is empty. It needs a lock.
type recent[V any] struct {
	young, old map[string]V
	since      time.Time
}

func (r *recent[V]) get(id string) (V, bool) {
	v, ok := r.young[id]
	if !ok {
		v, ok = r.old[id]
	}
	return v, ok
}

func (r *recent[V]) put(id string, v V, now time.Time) {
	if r.young == nil || len(r.young) >= maxRecent || now.Sub(r.since) >= recentFor {
		r.young, r.old, r.since = map[string]V{}, r.young, now
	}
	r.young[strings.Clone(id)] = v
}
