package classic

import (
	"cmp"
	"maps"
	"slices"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/streams/release"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

// A classic group shows a release of a scaled application in three steps, and waits at the first that has a risky addition:
//
//  1. The subscriptions show its inputs, and by their names a foreign-key join.
//  2. The group leader creates its changelogs, which shows windows. The record has those: see [scale.App.RefusedWindows].
//  3. The assignment shows which topics one task reads. Such an assignment is refused, so no member gets it.

// judge compares the release of the subscriptions and of an assignment, which may be nil, with the record of a scaled application.
func (g *Group) judge(app *scale.App, assignment []image.MemberImage) scale.Verdict {
	partitions := g.Leader.Durable.PartitionsOf
	return app.Judge(release.OfClassicGroup(app, g.subscribedTopics(), subtopologies(assignment), partitions), partitions)
}

// subtopologies returns the sorted inputs of each sub-topology in an assignment.
func subtopologies(members []image.MemberImage) (all [][]string) {
	byID := map[int32][]string{}
	for i := range members {
		for id, inputs := range consumerproto.StreamsInputs(members[i].Assignment) { // the order is not seen: each id has its own list
			byID[id] = slices.Compact(slices.Sorted(slices.Values(append(byID[id], inputs...))))
		}
	}
	for _, id := range slices.Sorted(maps.Keys(byID)) {
		all = append(all, byID[id])
	}
	return all
}

// describeRelease adds the release and why it waits, and returns the inputs that need the factor. A release that waits gets no new ones, so
// that the operator can still keep them.
func (g *Group) describeRelease(s *scale.Group) []string {
	app := g.Leader.Durable.App(g.Name)
	inputs := g.scaledInputs(app)
	if !app.Scaled() || len(g.Members) == 0 {
		return inputs
	}
	var assignment []image.MemberImage
	if s.Assigned {
		assignment = g.Image.Members
	}
	v := g.judge(app, assignment)
	s.Waiting = v.Waiting
	if g.ByID[app.Releases.RefusedBy] != nil {
		s.Waiting = s.Waiting.With(app.RefusedWindows()...)
	}
	refused := g.refusal.reason(g)
	if refused != "" {
		s.Waiting = s.Waiting.With(g.refusal.waiting...)
	}
	s.Withheld = cmp.Or(refused, app.WaitsFor(s.Waiting))
	if s.Withheld == "" {
		s.Release = &v
		return inputs
	}
	return slices.DeleteFunc(inputs, func(name string) bool { return app.Input(name) == nil })
}

// A refusal of an assignment pauses the group, since its leader would only repeat it. The next Raft leader asks once more.
type refusal struct {
	why, leader string
	app         *scale.App
	waiting     scale.Traits
}

// reason returns "" once that member has gone, as in a rollback, or the record has changed.
func (r refusal) reason(g *Group) string {
	if g.ByID[r.leader] == nil || r.app != g.Leader.Durable.App(g.Name) {
		return ""
	}
	return r.why
}

// refuseRelease returns the zero value unless a sub-topology of an assignment is [scale.App.Misaligned], or is a risky addition.
func (g *Group) refuseRelease(members []image.MemberImage) refusal {
	app := g.Leader.Durable.App(g.Name)
	if !app.Scaled() {
		return refusal{}
	}
	counts := assignedCounts(members)
	for _, inputs := range subtopologies(members) {
		if why := app.Misaligned(inputs, counts); why != "" && app.Parted {
			return refusal{why: why, leader: g.leaderID, app: app}
		}
	}
	waiting := g.judge(app, members).Waiting
	return refusal{app.WaitsFor(waiting), g.leaderID, app, waiting}
}

// lacksChangelogs says why the assignment of this generation cannot run, even if its windows have been checked meanwhile; "" if it can.
func (g *Group) lacksChangelogs() string {
	if app := g.Leader.Durable.App(g.Name); app.Scaled() && app.Releases.RefusedBy != "" && app.Releases.RefusedIn == g.Generation {
		return "the changelogs that the group leader has asked for were not created"
	}
	return ""
}
