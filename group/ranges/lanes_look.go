package ranges

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/internal/layout"
	"github.com/coordinatord/coordinatord/group/internal/observe"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// This file is the look before a split: it applies the facts of package observe, and those of the log's format.

const (
	// hurryFor is how long a split that awaits facts asks for extra rounds.
	hurryFor = time.Second
	// refusedPatience is how long a lane waits at a refused batch for the other lanes, so that the merge repeats nothing.
	refusedPatience = 30 * time.Second
)

// lookState has the facts that the last target was computed from.
type lookState struct {
	observed    []lane.Finding
	oldFetchers []*member

	openings   map[layout.Key]*opening
	hurriedAt  time.Duration // when an opening last asked for a round
	seeksToEnd bool          // a member has begun a whole partition at the log end, so it skips on Kafka too
}

// look is the part of a [watch] that can keep its partition whole.
type look struct {
	wantedAt      time.Duration // when the split began to await facts; 0: not yet
	looked        bool          // it awaits none; this stays, since members rejoin for the split itself
	refusal       *refusal
	awaitedCommit bool // the split had to wait for the first commit
}

// refusal is a batch in the backlog that cannot be divided.
type refusal struct {
	lane.Finding
	offset  int64
	since   time.Duration
	blocked bool // the lanes have to be merged now
}

// Interest returns how much depends on the inspections of the group.
func (g *Group) Interest() observe.Interest {
	if g.lanes == nil || len(g.lanes.watches) == 0 {
		return observe.Unsplit
	}
	for _, w := range g.lanes.watches { // the order is not seen
		for _, b := range w.backlogs { // the order is not seen
			if !b.atEnd {
				return observe.Backlog
			}
		}
	}
	return observe.Split
}

// Inspected plans again if an inspection has brought news.
func (g *Group) Inspected(accessChanged bool) {
	if !g.active || g.lanes == nil || !g.Image.IsRange() {
		return
	}
	news := g.reviewFacts()
	for _, w := range g.lanes.watches { // the order is not seen
		if !w.looked && w.wantedAt > 0 && g.Now < w.wantedAt+hurryFor {
			g.Effects.Lanes.BacklogsDue = true
		}
	}
	if g.Observed.ExpectsFirstFetch(g.Now) {
		g.Effects.Lanes.BacklogsDue = true
	}
	if news || accessChanged || g.openingsDue() {
		g.LanesChanged()
	}
}

// reviewFacts reports whether the facts about the members call for a new target.
func (g *Group) reviewFacts() (news bool) {
	l := g.lanes
	if l == nil || !g.Config.Lanes.Inspects || !l.serves() {
		return false
	}
	before := g.structure
	g.takeSkips()
	g.rememberHabits()
	news = g.endLooks() || !slices.Equal(l.observed, g.Observed.Findings()) || !slices.Equal(l.oldFetchers, g.oldFetchers()) ||
		g.structure != before
	if news {
		g.structure++
	}
	return news
}

// endLooks ends the wait of all partitions at once, so that joined ones are split together. It reports whether it has.
func (g *Group) endLooks() bool {
	var waiting []*watch
	var until time.Duration
	patience := make(map[string]time.Duration)
	for key, w := range g.lanes.watches { // the order is not seen
		if w.looked || g.hasLanes(key) {
			continue
		}
		if w.wantedAt == 0 {
			w.wantedAt = g.Now
		}
		if _, known := patience[key.Topic]; !known {
			patience[key.Topic] = g.Observed.Patience(key.Topic)
		}
		waiting = append(waiting, w)
		until = max(until, w.wantedAt+patience[key.Topic])
	}
	ended := g.Now >= until || g.LaneOptions(g.Name).Force
	for _, w := range waiting {
		w.looked = ended
	}
	return ended && len(waiting) > 0
}

// findObserved is a source of [Group.collectFindings].
func (g *Group) findObserved() {
	l := g.lanes
	if !l.serves() {
		return
	}
	g.rememberHabits()
	l.observed, l.oldFetchers = g.Observed.Findings(), g.oldFetchers()
	for _, f := range l.observed {
		if !observe.IsHabit(f.Cause) {
			g.find(f)
		}
	}
	for _, key := range layout.SortedKeys(l.watches) {
		if r := l.watches[key].refusal; r != nil {
			g.find(r.Finding)
		}
	}
}

func (g *Group) rememberHabits() {
	g.Observed.Remember(&g.lanes.guard, layout.HasSplit(g.Image))
	g.storeGuard()
}

// oldFetchers returns the members that hold whole partitions only, because of their Fetch version.
func (g *Group) oldFetchers() (members []*member) {
	for _, mb := range g.Members {
		if g.Observed.OldFetch(mb.ID) && !g.LaneOptions(g.Name).Force {
			members = append(members, mb)
		}
	}
	return members
}

// takeRefusal notes a batch that cannot be divided, until the whole partition is committed beyond it.
func (g *Group) takeRefusal(w *watch, b *event.Backlog) (news bool) {
	i := slices.IndexFunc(b.Ranges, func(r event.RangeBacklog) bool { return r.Refused != "" })
	switch {
	case i >= 0:
		r := &b.Ranges[i]
		if w.refusal == nil {
			w.refusal = &refusal{Finding: lane.Indivisible(b.Topic, b.Partition, r.Next.Offset, r.Refused), since: g.Now}
			news = true
		}
		level := !slices.ContainsFunc(b.Ranges, func(r event.RangeBacklog) bool { return r.Refused == "" })
		if !w.refusal.blocked && (level || g.Now >= w.refusal.since+refusedPatience) {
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
		g.structure++
	}
	return news
}

// refusalAt returns the refusal that limits a partition, or nil.
func (g *Group) refusalAt(key layout.Key) *refusal {
	if w := g.watchAt(key); w != nil && !g.LaneOptions(g.Name).Force {
		return w.refusal
	}
	return nil
}

// looksFit reports whether the facts allow a partition, or a lane of it, to be halved.
func (g *Group) looksFit(c *class, key layout.Key) bool {
	switch w := g.watchAt(key); {
	case g.refusalAt(key) != nil:
		return false
	case !g.Config.Lanes.Inspects || g.hasLanes(key):
		return true
	case w == nil || !w.looked || len(w.ends) == 0:
		return false
	case g.Observed.Unguarded():
		return true
	}
	readers, others := 0, 0
	for _, mb := range c.members {
		if allowed, _ := g.Observed.MayRead(mb.ID, key.Topic); allowed {
			readers += len(mb.workers)
		} else {
			others++
		}
	}
	return others == 0 || readers > int(g.Durable.Topic(key.Topic).Partitions) || readers > 1 && !c.crowded
}

// keptOut reports whether a plain member must stay out of the scope of its class's topics, and whether that is so only until its
// permissions are known. Until then a client that is in the scope already goes on, and nothing is split further.
func (g *Group) keptOut(c *class, mb *member) (out, unchecked bool) {
	if !g.Config.Lanes.Inspects || !g.lanes.serves() {
		return false, false
	}
	for _, topic := range c.laneTopics {
		switch allowed, known := g.Observed.MayRead(mb.ID, topic); {
		case slices.Contains(g.lanes.oldFetchers, mb):
			mb.noLanes = "its Fetch version is too old for lanes"
			return true, false
		case !known:
			unchecked = true
			out = out || g.Tables.Of(topic).Table().CountOf(g.LaneClient(mb.Client)) == 0
		case !allowed:
			mb.noLanes = "it lacks READ on topic " + topic
			return true, false
		}
	}
	return out, unchecked
}
