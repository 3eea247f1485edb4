package streams

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/streams/description"
	"github.com/coordinatord/coordinatord/internal/streams/release"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

// Members with one topology can have different processors. So each member of an application with a record is asked for its description, by
// each leader. A client sends it between two heartbeats. While one is due, no task is given out and no topic is created, but running
// tasks go on.

// askings is how many responses ask a member before it counts as one that sends no description.
const askings = 3

// An inquiry is the question to one member.
type inquiry struct {
	asked    int
	answered bool
	sent     *description.Description // nil if it sends none
}

func (i *inquiry) due() bool { return i.asked > 0 && !i.answered }

// inquire takes a member's description from its heartbeat, or asks for it.
func (g *Group) inquire(mb *member, h *event.StreamsHeartbeat) {
	if h.Epoch == event.EpochJoin {
		mb.inquiry = inquiry{}
	}
	if g.Leader.Durable.App(g.Name) == nil || mb.inquiry.answered && h.Description == nil {
		return
	}
	if h.Description == nil && h.Describable && mb.inquiry.asked < askings {
		mb.inquiry.asked++
	} else {
		mb.inquiry = inquiry{answered: true, sent: h.Description}
	}
	if i := slices.IndexFunc(g.sent, func(d *description.Description) bool {
		return d != nil && h.Description != nil && d.Equal(h.Description)
	}); i >= 0 {
		mb.inquiry.sent = g.sent[i]
	}
	g.collectDescriptions()
}

// collectDescriptions follows the members' answers.
func (g *Group) collectDescriptions() {
	var sent []*description.Description
	g.inquiring = false
	for _, mb := range g.Members {
		switch i := &mb.inquiry; {
		case mb.state.Away:
		case i.due():
			g.inquiring = true
		case i.answered && !slices.Contains(sent, i.sent):
			sent = append(sent, i.sent)
		}
	}
	if !slices.Equal(sent, g.sent) {
		g.sent, g.resolved = sent, nil
	}
}

// awaitsDescription reports whether a release may yet turn out to be risky.
func (g *Group) awaitsDescription() bool { return g.inquiring && g.Leader.Durable.App(g.Name).Scaled() }

// judge has the tasks of a resolution withheld if the release has a risky addition.
func (g *Group) judge(r *resolution) {
	if !r.app.Scaled() {
		return
	}
	partitions := g.Leader.Durable.PartitionsOf
	r.verdict = r.app.Judge(release.OfStreamsGroup(r.app, g.topology, g.sent, partitions), partitions)
	if r.verdict.Waiting == nil || r.unaccepted {
		return
	}
	r.withheld, r.unaccepted = r.app.WaitsFor(r.verdict.Waiting), true
	if r.plan != nil {
		r.plan.Create = nil
	}
}

// describeRelease adds the release, or why it waits, and reports whether it may run.
func (g *Group) describeRelease(s *scale.Group, r *resolution) bool {
	switch {
	case r.unaccepted:
		s.Withheld, s.Waiting = r.withheld, r.verdict.Waiting
	case r.app.Scaled() && g.sent != nil && !g.inquiring:
		s.Release = &r.verdict
	}
	return s.Release != nil || !r.app.Scaled()
}

// describeStopped adds the last release of an application that v0.5.0 has scaled, before its next start can bring another topology.
func (g *Group) describeStopped(s *scale.Group) {
	app := g.Leader.Durable.App(g.Name)
	if !app.Scaled() || app.Releases.Checked != nil || g.Image.Streams == nil {
		return
	}
	if v := app.Judge(release.OfStreamsGroup(app, g.Image.Streams.Topology, nil, nil), g.Leader.Durable.PartitionsOf); v.Added == nil {
		s.Release = &v
	}
}
