package ranges

import (
	"slices"
	"strconv"

	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/group/internal/kind"
	"github.com/coordinatord/coordinatord/group/internal/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/guard"
)

// Findings are the one way in which the daemon's knowledge of an application limits its lanes. Each target collects them anew, so a source
// whose facts have changed must raise Group.structure.

// collectFindings asks all sources, before the target is computed.
func (g *Group) collectFindings() {
	l := g.lanes
	l.former, l.findings = l.findings, nil
	g.findObserved() // it may add to the kept findings
	g.findKept()
	g.findRetries()
	if l.serves() && hasControlGroup(g.Group) {
		g.find(electionFinding(g.Name))
	}
}

// find adds a finding to those of the target that is being computed, and logs it unless the last target had it too.
func (g *Group) find(f lane.Finding) {
	l := g.lanes
	f = g.effective(f)
	same := func(have lane.Finding) bool { return have.Same(&f) }
	if i := slices.IndexFunc(l.findings, same); i >= 0 {
		l.findings[i].Restraint |= f.Restraint
		return
	}
	l.findings = append(l.findings, f)
	if !slices.ContainsFunc(l.former, same) {
		g.Notice(event.NoticeOf(&f, g.Name, g.Generation))
	}
}

// effective applies --force.
func (g *Group) effective(f lane.Finding) lane.Finding {
	if g.LaneOptions(g.Name).Force {
		return f.Forced()
	}
	return f
}

// keep makes a finding stand for as long as the group has members, also under another leader.
func (g *Group) keep(f lane.Finding) {
	if g.lanes.mode.Enabled() {
		g.lanes.guard.Keep(f, guard.WhileMembers)
		g.storeGuard()
	}
}

// findKept finds the kept findings again. A member whose lanes went to others gets them back when the last of those has left: without a
// holder they would be merged at any cost.
func (g *Group) findKept() {
	l := g.lanes
	if !l.serves() && len(l.guard.Undos) == 0 {
		l.guard = guard.Memory{}
		clear(l.splits)
		clear(l.merged)
	}
	l.guard.Drop(func(k *guard.Kept) bool {
		return k.Member != "" && k.Cause == lane.CauseUnfetched && (g.ByID[k.Member] == nil || !g.hasHolder(k.Topic))
	})
	for _, k := range l.guard.Kept {
		g.find(k.Finding)
	}
}

// hasHolder reports whether a subscriber of a topic may hold its lanes.
func (g *Group) hasHolder(topic string) bool {
	return slices.ContainsFunc(g.Members, func(mb *member) bool {
		return mb.noLanes == "" && slices.Contains(mb.topics, topic) && !slices.ContainsFunc(g.lanes.guard.Kept, func(k guard.Kept) bool {
			return k.Member == mb.ID && k.Restraint.Has(lane.NoSplit)
		})
	})
}

// controlSuffix makes the name of the group in which the elected task of an Iceberg sink reads its control topic.
const controlSuffix = "-coord"

func isConnectSink(group string) bool { return !lane.MergesByDefault(group) }

func hasControlGroup(g *kind.Group) bool {
	return isConnectSink(g.Name) && g.Durable.Group(g.Name+controlSuffix) != nil
}

// mayElect reports whether a group could be a sink whose control group appears only once a task holds partition 0.
func (g *Group) mayElect() bool {
	return isConnectSink(g.Name) && !g.LaneOptions(g.Name).Force &&
		!slices.ContainsFunc(g.Image.Ranges.Partitions, func(pi *image.PartitionImage) bool { return !g.Image.Uncommitted(pi) })
}

func electionFinding(group string) lane.Finding {
	return lane.Finding{
		Kind: lane.Withheld, Cause: lane.CauseElection, Restraint: lane.KeepWhole,
		Text: "the group " + strconv.Quote(group+controlSuffix) + " shows a sink, such as Iceberg's, whose tasks elect the holder of the lowest partition; " +
			"with lanes no task would commit; give it a view (coordinatord views create)",
	}
}

// StoredFindings returns the findings that follow from the image alone, for a group of any kind. It does not apply --force.
func StoredFindings(g *kind.Group) (findings []lane.Finding) {
	if hasControlGroup(g) {
		findings = append(findings, electionFinding(g.Name))
	}
	for _, k := range g.Durable.LaneGuard(g.Name).Kept {
		if !k.Ended(g.Wall) && !g.Observed.Clears(&k.Finding) && len(findings) < maxNotes {
			findings = append(findings, k.Finding)
		}
	}
	return findings
}

// restrained returns the text of a finding that puts a limit on any of some partitions; "" if none does.
func (g *Group) restrained(limit lane.Restraint, keys ...layout.Key) string {
	for i := range g.lanes.findings {
		f := &g.lanes.findings[i]
		if f.Member == "" && f.Restraint.Has(limit) && slices.ContainsFunc(keys, func(key layout.Key) bool { return f.Topic == "" || f.Topic == key.Topic }) {
			return f.Text
		}
	}
	return ""
}

// barred returns the text of a finding by which a member holds no lanes of a class; "" if there is none.
func (g *Group) barred(c *class, mb *member) string {
	for i := range g.lanes.findings {
		f := &g.lanes.findings[i]
		if f.Member == mb.ID && f.Restraint.Has(lane.NoSplit) && (f.Topic == "" || slices.Contains(c.laneTopics, f.Topic)) {
			return f.Text
		}
	}
	return ""
}

// mergeDue reports whether a split column is to be merged once that repeats nothing. useful is the planner's own opinion.
func (g *Group) mergeDue(col *column, useful bool) bool {
	if g.lanes.mode != lane.On || g.restrained(lane.StaySplit, col.keys...) != "" {
		return false
	}
	return useful || g.restrained(lane.Merge, col.keys...) != ""
}
