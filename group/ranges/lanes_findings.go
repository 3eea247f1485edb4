package ranges

import (
	"slices"

	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// Findings are the one way in which the daemon's knowledge of an application limits its lanes. Each target collects them anew, so a source
// whose facts have changed must raise Group.structure.

// collectFindings asks all sources, before the target is computed.
func (g *Group) collectFindings() {
	l := g.lanes
	l.former, l.findings = l.findings, nil
	for _, f := range l.kept {
		g.find(f)
	}
}

// find adds a finding to those of the target that is being computed, and logs it unless the last target had it too.
func (g *Group) find(f lane.Finding) {
	l := g.lanes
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

// keep makes a finding stand for as long as the group has members.
func (g *Group) keep(f lane.Finding) {
	l := g.lanes
	if !slices.ContainsFunc(l.kept, func(have lane.Finding) bool { return have.Same(&f) }) {
		l.kept = append(l.kept, f)
		g.structure++
	}
}

// restrained returns the text of a finding that puts a limit on any of some partitions; "" if none does.
func (g *Group) restrained(limit lane.Restraint, keys ...partKey) string {
	for i := range g.lanes.findings {
		f := &g.lanes.findings[i]
		if f.Member == "" && f.Restraint.Has(limit) && slices.ContainsFunc(keys, func(key partKey) bool { return f.Topic == "" || f.Topic == key.topic }) {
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
