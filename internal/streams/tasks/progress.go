package tasks

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/plant"
)

// Patience is how long a warm-up whose member reports no lag waits while none of the member's tasks comes closer to its end. Then
// the task moves regardless.
//
// The client learns the end of a changelog only from a fetch that returns records, and reports only what has changed. So it reports no lag
// for a task with an empty changelog, or one that it had restored before, or to a new leader. Older clients report nothing.
const Patience = 10 * time.Second

// gapPatience is the same for a reported lag that neither falls nor rises, although the member restores all that is written.
//
// The client updates its lag only when it restores a record. Offsets after the last record of a changelog, such as those of an aborted
// transaction, therefore count until that store is written again. This is longer than [Patience] because a slow restore can look the same.
const gapPatience = time.Minute

// Progress is the volatile knowledge of a member's state stores. A list in a heartbeat replaces the earlier one; null keeps it.
type Progress struct {
	Offsets    Offsets // how far its process has restored each task; without the member's running active tasks
	EndOffsets Offsets // where the changelogs end, for the tasks that the member is restoring

	watches []watch // in the order of the tasks
}

// watch follows a warm-up or standby task of a member with warm-ups, while the end of its changelogs is known.
type watch struct {
	task     ID
	reported bool  // the end is the member's own, not one that was looked up
	least    int64 // the least lag so far
	since    time.Time
	stalled  bool
	plateau  *plateau // nil unless the lag is reported and the end was looked up
}

// plateau follows a reported lag for as long as it stays between its first value and the acceptable lag above that.
type plateau struct {
	lag         int64
	offset, end int64 // the member's last report, and the last end that was looked up
	since       time.Time
	restoredAt  time.Time // when offset last changed
	writtenAt   time.Time // when end last changed
}

// extend takes over from the previous observation what has not changed.
func (p *plateau) extend(old *plateau, acceptableLag int64) {
	if p.lag >= old.lag && p.lag-old.lag <= acceptableLag {
		p.lag, p.since = old.lag, old.since
	}
	if p.offset == old.offset {
		p.restoredAt = old.restoredAt
	}
	if p.end == old.end {
		p.writtenAt = old.writtenAt
	}
}

// isGap is false for a member that has stopped restoring changelogs that still grow.
func (p *plateau) isGap(now time.Time) bool {
	return p != nil && now.Sub(p.since) >= gapPatience && p.writtenAt.Sub(p.restoredAt) < Patience
}

// Lag returns how many records of a task's changelogs the member has yet to restore, and false if it has not reported both sums.
func (p *Progress) Lag(id ID) (int64, bool) {
	offset, ok := p.Offsets.Of(id)
	end, endOK := p.EndOffsets.Of(id)
	if !ok || !endOK {
		return 0, false
	}
	return max(end-offset, 0), true
}

// Observe notes the progress of the member's warm-ups, for [Patience]. Call it at each heartbeat, with the tasks that the member is assigned.
func (p *Progress) Observe(now time.Time, held Roles, cfg Config) {
	before := p.watches
	p.watches = nil
	// The client restores its active tasks first.
	if len(held[Warmup]) == 0 || slices.ContainsFunc(p.EndOffsets, func(o Offset) bool { return held[Active].Has(o.Task) }) {
		return
	}
	restoring := false
	for _, id := range held[Warmup].Union(held[Standby]) {
		w := watch{task: id, since: now}
		offset, _ := p.Offsets.Of(id)
		end, known := cfg.Ends.Of(id)
		w.least, w.reported = p.Lag(id)
		if !w.reported {
			if !known { // Kafka or the changelog is away, so a lack of progress does not say that a warm-up is done
				continue
			}
			w.least = max(end-offset, 0)
		}
		old := watchOf(before, id)
		if w.reported && known {
			w.plateau = &plateau{lag: w.least, offset: offset, end: end, since: now, restoredAt: now, writtenAt: now}
			if old != nil && old.plateau != nil {
				w.plateau.extend(old.plateau, cfg.AcceptableLag)
			}
		}
		if old != nil && old.reported == w.reported {
			restoring = restoring || w.least < old.least
			w.least, w.since = min(w.least, old.least), old.since
		}
		p.watches = append(p.watches, w)
	}
	// A thread restores one changelog after another, so a task that waits for its turn has not stalled.
	for i := range p.watches {
		w := &p.watches[i]
		if restoring {
			w.since = now
		}
		waited := now.Sub(w.since)
		w.stalled = (!w.reported && waited >= Patience || waited >= gapPatience && w.plateau.isGap(now)) && !plant.EndlessWarmup
	}
}

func watchOf(watches []watch, id ID) *watch {
	if i, ok := slices.BinarySearchFunc(watches, id, func(w watch, id ID) int { return w.task.Compare(id) }); ok {
		return &watches[i]
	}
	return nil
}

// Lag returns how many records of a task's changelogs the member has yet to restore, and false if that is unknown. It prefers the member's
// own report to ends, which are [Config.Ends], because both sums of a report are from the same moment.
func (m *Member) Lag(id ID, ends Offsets) (int64, bool) {
	if lag, ok := m.Progress.Lag(id); ok {
		if _, held := m.Held.RoleOf(id); held { // else the report may be old
			return lag, true
		}
	}
	end, ok := ends.Of(id)
	offset, _ := m.Progress.Offsets.Of(id)
	return max(end-offset, 0), ok
}

// ready reports whether the member's process could take a task over without a long restoration, or whether waiting for that is in vain.
func (m *Member) ready(id ID, cfg *Config) bool {
	if lag, ok := m.Lag(id, cfg.Ends); ok && (lag <= cfg.AcceptableLag || plant.ColdMove) {
		return true
	}
	w := watchOf(m.Progress.watches, id)
	return w != nil && w.stalled && m.Held[Warmup].Has(id)
}

// WarmedUp reports whether a warm-up of the member's target is done. If so, [Assign] ends that warm-up.
func WarmedUp(m *Member, cfg Config) bool {
	return !m.Away && slices.ContainsFunc(m.Target[Warmup], func(id ID) bool { return m.ready(id, &cfg) })
}
