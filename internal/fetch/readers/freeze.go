package readers

import "time"

const (
	// frozenAfter is the pause between two ticks that shows that the daemon was frozen.
	frozenAfter = 4 * Interval
	// thawTime is how long it then takes to read the requests that have waited.
	thawTime = 2 * time.Second
)

// freeze is a time in which requests may have been noted long after they were sent.
type freeze struct{ from, to time.Time }

func (f freeze) has(t time.Time) bool { return t.After(f.from) && t.Before(f.to) }

// Tick says that the daemon runs. Call it once in each [Interval], and before [Registry.Reply].
func (r *Registry) Tick(now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.ticked.IsZero() && now.Sub(r.ticked) > frozenAfter {
		r.frozen = freeze{r.ticked, now.Add(thawTime)}
	}
	r.ticked = latest(r.ticked, now)
}

func (r *Registry) markMisdated(runs []Run, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := range runs {
		runs[i].Misdated = r.frozen.has(now.Add(-runs[i].First.Age)) || r.frozen.has(now.Add(-runs[i].Resumed.Age))
	}
}
