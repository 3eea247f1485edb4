package lanes

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/group/observe"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// This file checks whether a partition is safe to split, by the facts of package observe and the format of the log.

// refusedPatience is how long a lane waits at a refused batch for the other lanes, so that the merge repeats nothing.
const refusedPatience = 30 * time.Second

// refusal is a batch in the backlog that cannot be divided.
type refusal struct {
	lane.Finding
	offset  int64
	since   time.Duration
	blocked bool // the lanes have to be merged now
}

// Interest returns how much depends on the inspections of the group. pl may be nil.
func (pl *Planner) Interest() observe.Interest {
	switch {
	case pl == nil:
		return observe.Unsplit
	case len(pl.watcher.watches) > 0 && len(pl.challenges.running) > 0:
		return observe.Probing
	case slices.ContainsFunc(pl.host.Members(), pl.isSilent): // its connections show whether it is alive
		return observe.Backlog
	case len(pl.watcher.watches) == 0:
		return observe.Unsplit
	}
	for _, w := range pl.watcher.watches { // the order is not seen
		for _, b := range w.backlogs { // the order is not seen
			if !b.atEnd {
				return observe.Backlog
			}
		}
	}
	return observe.Split
}

// Inspected takes the result of an inspection, and reports whether the group has to plan again.
func (pl *Planner) Inspected() (news bool) {
	news = pl.ReviewFacts()
	if pl.group.Observed.ExpectsFirstFetch(pl.leader.Now) {
		pl.leader.Effects.Lanes.BacklogsDue = true
	}
	return news || pl.challengesDue()
}

// ReviewFacts reports whether the facts about the members call for a new target. pl may be nil.
func (pl *Planner) ReviewFacts() (news bool) {
	if pl == nil || !pl.leader.Config.Lanes.Inspects || !pl.serves() {
		return false
	}
	before := pl.host.Replans()
	pl.rememberHabits()
	news = !slices.Equal(pl.observed, pl.group.Observed.Findings()) || !slices.Equal(pl.oldFetchers, pl.findOldFetchers()) ||
		pl.silent != pl.group.Observed.IsSilent() || pl.host.Replans() != before
	if news {
		pl.host.Replan()
	}
	return news
}

// findObserved is a source of [Planner.collectFindings].
func (pl *Planner) findObserved() {
	if !pl.serves() {
		return
	}
	pl.rememberHabits()
	pl.observed, pl.oldFetchers = pl.group.Observed.Findings(), pl.findOldFetchers()
	pl.silent = pl.group.Observed.IsSilent()
	for _, f := range pl.observed {
		pl.watchdog.find(f)
	}
	for _, key := range layout.SortedKeys(pl.watcher.watches) {
		if r := pl.watcher.watches[key].refusal; r != nil {
			pl.watchdog.find(r.Finding)
		}
	}
}

// findOldFetchers returns the members that hold whole partitions only, because of their Fetch version.
func (pl *Planner) findOldFetchers() (members []*Member) {
	for _, mb := range pl.host.Members() {
		if pl.group.Observed.OldFetch(mb.ID) && !pl.lanes.Options(pl.group.Name).Force {
			members = append(members, mb)
		}
	}
	return members
}

// takeRefusal notes a batch that cannot be divided, until the whole partition is committed beyond it.
func (ws *Watcher) takeRefusal(w *watch, b *event.Backlog) (news bool) {
	i := slices.IndexFunc(b.Ranges, func(r event.RangeBacklog) bool { return r.Refused != "" })
	switch {
	case i >= 0:
		r := &b.Ranges[i]
		if w.refusal == nil {
			w.refusal = &refusal{Finding: lane.Indivisible(b.Topic, b.Partition, r.Next.Offset, r.Refused), since: ws.leader.Now}
			news = true
		}
		level := !slices.ContainsFunc(b.Ranges, func(r event.RangeBacklog) bool { return r.Refused == "" })
		if !w.refusal.blocked && (level || ws.leader.Now >= w.refusal.since+refusedPatience) {
			w.refusal.blocked = true
			news = true
		}
		w.refusal.offset = r.Next.Offset
	case w.refusal != nil && !slices.ContainsFunc(b.Ranges, func(r event.RangeBacklog) bool {
		return r.Next.Offset <= w.refusal.offset || !r.Pending && r.Next.Offset < b.Limit
	}):
		w.refusal = nil
		news = true
	}
	if news {
		ws.host.Replan()
	}
	return news
}

// refusalAt returns the refusal that limits a partition, or nil.
func (ws *Watcher) refusalAt(key layout.Key) *refusal {
	if w := ws.watchAt(key); w != nil && !ws.lanes.Options(ws.group.Name).Force {
		return w.refusal
	}
	return nil
}

// isSafeToSplit reports whether the facts allow a partition, or a lane of it, to be halved.
func (ws *Watcher) isSafeToSplit(ts *topicSet, key layout.Key) bool {
	switch w := ws.watchAt(key); {
	case ws.refusalAt(key) != nil:
		return false
	case !ws.leader.Config.Lanes.Inspects || ws.hasLanes(key):
		return true
	case w == nil || len(w.ends) == 0 || ws.awaitsPlacement(key):
		return false
	case ws.group.Observed.Unguarded():
		return true
	}
	readers, others := 0, 0
	for _, mb := range ts.members {
		if allowed, _ := ws.group.Observed.MayRead(mb.ID, key.Topic); allowed {
			readers += len(mb.Workers)
		} else {
			others++
		}
	}
	return others == 0 || readers > int(ws.leader.Durable.Topic(key.Topic).Partitions) || readers > 1 && !ts.crowded
}

// keptOut reports whether a plain member must stay out of the scope of its topic set's topics, and whether that is so only until its
// permissions are known. Until then a client that is in the scope already goes on, and nothing is split further.
func (pl *Planner) keptOut(ts *topicSet, mb *Member) (out, unchecked bool) {
	if !pl.leader.Config.Lanes.Inspects || !pl.serves() {
		return false, false
	}
	for _, topic := range ts.laneTopics {
		switch allowed, known := pl.group.Observed.MayRead(mb.ID, topic); {
		case slices.Contains(pl.oldFetchers, mb):
			mb.noLanes = "its Fetch version is too old for lanes"
			return true, false
		case !known:
			unchecked = true
			out = out || pl.lanes.Tables.Of(topic).Table().CountOf(pl.lanes.Client(mb.Client)) == 0
		case !allowed:
			mb.noLanes = "it lacks READ on topic " + topic
			return true, false
		}
	}
	return out, unchecked
}
