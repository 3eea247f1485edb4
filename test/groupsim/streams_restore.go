package groupsim

import (
	"maps"
	"math"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/streams/tasks"
)

// restoration is a thread's state updater, and what it has told the coordinator.
type restoration struct {
	restoredAt     time.Duration
	fetched        tasks.Set // the client learns the end of a changelog only from a fetch that has records
	sent           *tasks.Progress
	sentAt         time.Duration
	offsetInterval time.Duration
}

// restoring returns the active tasks that do not process yet.
func (t *thread) restoring() tasks.Set {
	return t.runs[tasks.Active].Filter(func(id tasks.ID) bool { return t.app.isStateful(id) && t.in.state[id] < t.app.store(id).end })
}

// restore catches up on the time since its last call. Standbys and warm-ups wait for the active tasks.
func (t *thread) restore() {
	a := t.app
	records := a.rate * max(a.now-max(t.restoredAt, t.stalledUntil), 0).Milliseconds() / 1000
	t.restoredAt = a.now
	set := t.restoring()
	if len(set) == 0 {
		set = t.runs[tasks.Standby].Union(t.runs[tasks.Warmup]).Filter(a.isStateful)
	}
	for _, id := range set {
		before := t.in.state[id]
		if t.in.state[id] = min(before+records, a.store(id).end); t.in.state[id] > before {
			t.fetched = t.fetched.Union(tasks.Set{id})
		}
	}
}

// progress has the offsets of the whole state directory but for the thread's running tasks, and the ends of the tasks that it restores.
func (t *thread) progress() tasks.Progress {
	a, p := t.app, tasks.Progress{Offsets: tasks.Offsets{}, EndOffsets: tasks.Offsets{}}
	running := t.runs[tasks.Active].Minus(t.restoring())
	updating := t.runs.All().Minus(running).Filter(a.isStateful)
	for _, id := range tasks.NewSet(slices.Collect(maps.Keys(t.in.state))...).Union(updating).Minus(running) {
		p.Offsets = append(p.Offsets, tasks.Offset{Task: id, Sum: t.in.state[id]})
	}
	for _, id := range updating {
		end := int64(math.MaxInt64)
		if c := a.store(id); t.fetched.Has(id) && !c.hidesEnd {
			end = c.end - 1
		}
		p.EndOffsets = append(p.EndOffsets, tasks.Offset{Task: id, Sum: end})
	}
	return p
}

// reportOffsets adds each list that has changed: with a report of tasks, at the interval, and while a warm-up is caught up.
func (t *thread) reportOffsets(h *event.StreamsHeartbeat, withTasks bool) {
	if t.in.version == 0 {
		return
	}
	p := t.progress()
	caughtUp := slices.ContainsFunc(t.reconciled[tasks.Warmup], func(id tasks.ID) bool {
		lag, ok := p.Lag(id)
		return ok && lag <= acceptableLag
	})
	if !withTasks && !caughtUp && t.w.now < t.sentAt+t.offsetInterval {
		return
	}
	if t.sent == nil || !slices.Equal(t.sent.Offsets, p.Offsets) {
		h.Offsets, t.sentAt = slices.Clone(p.Offsets), t.w.now
	}
	if t.sent == nil || !slices.Equal(t.sent.EndOffsets, p.EndOffsets) {
		h.EndOffsets, t.sentAt = slices.Clone(p.EndOffsets), t.w.now
	}
	t.sent = &p
}
