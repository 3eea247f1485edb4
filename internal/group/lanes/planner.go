package lanes

import (
	"maps"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/order"
	"github.com/coordinatord/coordinatord/internal/lane/trust"
)

// Planner is the leader's state of a group whose plain members may hold lanes. It decides the target, and drives the other parts.
type Planner struct {
	*common
	watcher  *Watcher
	watchdog *Watchdog
	merger   *merger

	since time.Duration
	notes []string
	waits []string // notes of the ordinary course, which are not logged

	// The facts that the last target was computed from.
	order        order.Rule
	observed     []lane.Finding
	oldFetchers  []*Member
	silent       bool   // see [observe.Group.IsSilent]
	plannedProbe uint64 // the version of the probe

	unsplit    map[layout.Key]int // the number of pieces in the target of each partition that was whole when that was computed
	challenges challenges
	suspects   suspects
	hurriedAt  time.Duration // when a challenge last asked for a round

	postponed bool          // the target of a co-partitioned set is not its pieces yet
	replanAt  time.Duration // when the target expires; 0: never
	balanceAt time.Duration // the earliest time for the next measurement
	tickAt    time.Duration
	idleTicks int // since the last reconciliation for an event
}

// NewPlanner begins with the stored findings of a range group.
func NewPlanner(g *kind.Group, host Host, doubts Doubts) *Planner {
	c := &common{group: g, leader: g.Leader, lanes: g.LaneState, host: host, doubts: doubts, remembered: make(map[layout.Key][]lane.Piece)}
	pl := &Planner{common: c, tickAt: g.Leader.Now, since: g.Leader.Now, unsplit: make(map[layout.Key]int)}
	pl.watcher = &Watcher{common: c, watches: make(map[layout.Key]*watch), denied: make(map[topicKey]bool), placements: make(map[topicKey]lane.Placement)}
	pl.watchdog = &Watchdog{common: c, watcher: pl.watcher, merging: pl.Merges}
	pl.merger = &merger{common: c, watcher: pl.watcher, watchdog: pl.watchdog, merges: make(map[layout.Key]*merge)}
	pl.watchdog.loadMemory()
	pl.inheritChallenges()
	return pl
}

// Watcher returns the part that takes lookups. pl may be nil.
func (pl *Planner) Watcher() *Watcher {
	if pl == nil {
		return nil
	}
	return pl.watcher
}

// Watchdog returns the part that takes commits. pl may be nil.
func (pl *Planner) Watchdog() *Watchdog {
	if pl == nil {
		return nil
	}
	return pl.watchdog
}

// Prepare reads the switch, the findings and the probe, before a target is computed.
func (pl *Planner) Prepare() {
	pl.mode, pl.levels = pl.lanes.Mode(pl.group.Name), pl.lanes.Levels(pl.group.Name)
	pl.reorders = pl.lanes.OrderStep(pl.group.Name) != kind.OrderHolds
	if pl.order != pl.group.Image.Order {
		pl.order = pl.group.Image.Order
		for _, w := range pl.watcher.watches { // the order is not seen
			w.forgetLanes()
		}
	}
	pl.collectFindings()
	pl.readProbe()
}

// BeginReconcile takes the steps that may withdraw the lanes of a partition, before the partitions are reconciled.
func (pl *Planner) BeginReconcile() {
	pl.watchLanes()
	pl.noticeSplits()
	pl.watchdog.undoSkips()
	pl.reconcileChallenges()
	pl.merger.reconcileMerges()
	pl.settled = !pl.postponed
}

// FinishReconcile adds the changes that follow from the lookups, and takes merges and the balance by load a step further. Until
// promptUntil, owners may be told to rejoin for a first commit.
func (pl *Planner) FinishReconcile(promptUntil time.Duration) {
	pl.scheduleTick(pl.leader.Now)
	for _, pi := range pl.group.Image.Ranges.Partitions {
		key := layout.KeyOf(pi)
		w := pl.watcher.watches[key]
		if w == nil || pi.Lanes == nil || pl.group.Image.Uncommitted(pi) {
			continue
		}
		if pl.host.LogVerified(key, pi) && pl.merger.merges[key] == nil && pl.watchdog.UndoOf(key) == nil {
			pl.watcher.advanceLanes(key, pi, w)
		}
	}
	pl.stepTurns()
	pl.watchdog.endFetchWarnings()
	pl.watchdog.step()
	pl.promptCommits(promptUntil)
	pl.balance()
	pl.provideLanes()
}

// scheduleTick sets the time of the next reconciliation that no event causes. Retries and the steps of merges depend on it.
func (pl *Planner) scheduleTick(now time.Duration) {
	switch {
	case now < pl.tickAt:
		pl.idleTicks, pl.tickAt = 0, min(pl.tickAt, now+layout.LookupInterval)
	case pl.idleTicks < ticksUntilIdle || !pl.settled || len(pl.merger.merges) > 0 || now < pl.merger.mergeAt:
		pl.idleTicks++
		pl.tickAt = now + layout.LookupInterval
	default:
		pl.tickAt = now + idleInterval
	}
}

// Describe adds the reasons why lanes are withheld, or not merged. pl may be nil.
func (pl *Planner) Describe(d *event.LaneDescription) {
	if pl == nil {
		return
	}
	for _, f := range pl.watchdog.findings[:min(len(pl.watchdog.findings), maxNotes)] {
		d.Add(f)
	}
	d.Limits = slices.Concat(pl.notes, pl.doubts.DoubtNotes())
	d.Notes = slices.Concat(d.Notes, pl.notes, pl.waits, pl.doubts.DoubtNotes())
	pl.merger.describeLevelling(d)
	for _, ts := range pl.topicSets {
		for _, cp := range ts.copartitions {
			if cp.wantsMerge && !cp.levels && len(d.Notes) < maxNotes && pl.group.Image.IsRange() && !pl.isMerged(cp.keys, cp) {
				if why := pl.merger.whyNotMerged(cp); why != "" {
					d.Notes = append(d.Notes, why)
				}
			}
		}
	}
}

// NextDeadline returns when the group has to be reconciled at the latest.
func (pl *Planner) NextDeadline() time.Duration {
	if pl.replanAt > pl.leader.Now {
		return min(pl.tickAt, pl.replanAt)
	}
	return pl.tickAt
}

// Truncated forgets the lookups of a watched partition whose log was truncated.
func (pl *Planner) Truncated(key layout.Key, split bool) {
	w := pl.watcher.watchAt(key)
	w.ends = nil
	w.forgetLanes()
	if split { // at a daemon of v0.4.0, a lane that moves would get no records until then
		pl.balanceAt = pl.leader.Now + lane.WithholdFor
	}
}

// NoteTransaction notes that a plain member has committed in a transaction, and reports whether it is the first.
func (pl *Planner) NoteTransaction() (first bool) {
	first = !pl.transacts
	pl.transacts = true
	return first
}

// FirstNote returns a reason why lanes are withheld, or "".
func (pl *Planner) FirstNote() string {
	if len(pl.notes) == 0 {
		return ""
	}
	return pl.notes[0]
}

// Enabled reports whether lanes were switched on at the last target. pl may be nil.
func (pl *Planner) Enabled() bool { return pl != nil && pl.mode.Enabled() }

// Levelling reports whether the group goes back to whole partitions, and waits for its slowest lanes. pl may be nil.
func (pl *Planner) Levelling() bool { return pl != nil && pl.levels }

// Merges reports whether a partition is being merged.
func (pl *Planner) Merges(key layout.Key) bool { return pl.merger.merges[key] != nil }

// MergesAny reports whether any partition is being merged. pl may be nil.
func (pl *Planner) MergesAny() bool { return pl != nil && len(pl.merger.merges) > 0 }

// RevokesUrgently reports whether the group falls back, or is probed. pl may be nil.
func (pl *Planner) RevokesUrgently() bool {
	return pl != nil && (pl.watchdog.memory.State == trust.FallingBack || pl.isProbing())
}

// collectFindings asks all sources, before the target is computed.
func (pl *Planner) collectFindings() {
	pl.watchdog.former, pl.watchdog.findings = pl.watchdog.findings, nil
	pl.findObserved() // it may add to the kept findings
	pl.watchdog.findKept()
	pl.watchdog.findRetries()
	pl.reviewPlacements()
	if pl.serves() && hasControlGroup(pl.group) {
		pl.watchdog.find(electionFinding(pl.group.Name))
	}
}

// watchLanes keeps a watch for each partition that has a subscriber, and is split, is to be, or was until lately.
func (pl *Planner) watchLanes() {
	maps.DeleteFunc(pl.watcher.watches, func(key layout.Key, _ *watch) bool { return pl.partitionOf(key) == nil })
	for _, pi := range pl.group.Image.Ranges.Partitions {
		key := layout.KeyOf(pi)
		switch cp := pl.copartitions[key]; {
		case pi.Lanes == nil && (cp == nil || !pl.watched(cp) && pl.watchdog.splits[key] == nil && pl.watchdog.merged[key] == nil),
			cp == nil && pi.Owners.Len() == 0 && !layout.HasTarget(pl.host.Target().Of(key)):
			if w := pl.watcher.watches[key]; w != nil && w.retrying { // its finding would keep the other partitions from merging
				pl.host.Replan()
			}
			delete(pl.watcher.watches, key)
		case len(pl.watcher.watchOf(key).ends) == 0 || !pl.host.Log(key).Judged:
			pl.host.WantLookup(key)
		}
	}
}

// watched reports whether a co-partitioned set is split, or is to be.
func (g *common) watched(cp *copartitioned) bool {
	return cp.crowded || cp.hot || cp.detached || cp.forced || slices.ContainsFunc(cp.keys, g.hasLanes)
}
