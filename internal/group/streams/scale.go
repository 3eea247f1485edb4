package streams

import (
	"fmt"
	"slices"

	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/streams/parts"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/internal/streams/tasks"
	"github.com/coordinatord/coordinatord/internal/streams/topology"
)

// This file adapts the group to an application that is scaled in place. The future owner of each stateful task holds it as a warm-up:
// a new task from the phase Warming on, and an old one during the pause. So stores stay open, and follow the command's writes.

// shownCount returns the partitions that a topic has for an application, which may be nil; 0 if it does not exist. The record counts,
// since a changelog grows before its tasks exist, and a broker may not know of that growth yet.
func shownCount(r *kind.LeaderState, app *scale.App, name string) int32 {
	t := r.Durable.Topic(name)
	if !t.Exists() {
		return 0
	}
	if in := app.Divided(name); in != nil && !in.ReplacedWhole(t.ID, t.Partitions) {
		return in.Tasks(app.Factor)
	}
	if c := app.Changelog(name); c != nil && c.ID == t.ID && c.Explains(t.Partitions, app.Target) {
		return c.Tasks(app.Factor)
	}
	return t.Partitions
}

// resolveFor resolves a topology for a record, which may be nil.
func resolveFor(r *kind.LeaderState, app *scale.App, t *topology.Topology) *resolution {
	if !app.Scaled() {
		return resolveWith(r, app, t, nil)
	}
	sources := t.Sources()
	isNew := func(name string) bool { return app.Input(name) == nil && !slices.Contains(sources, name) }
	if hasParts(app, t) {
		return resolveWith(r, app, t, slices.DeleteFunc(t.Inputs(), isNew))
	}
	// The sizes that new repartition topics must be shown with follow from the other topics.
	sized, _ := t.Resolve(func(name string) topology.Topic {
		if isNew(name) {
			return topology.Topic{}
		}
		return shownTopic(r, app, name, sources)
	})
	return resolveWith(r, app, t, slices.DeleteFunc(t.Inputs(), func(name string) bool {
		switch found := r.Durable.PartitionsOf(name); {
		case !isNew(name):
			return false
		case found == 0:
			return createsWhole(app, name) || t.StatesSize(name)
		default:
			return sized == nil || sized.Partitions[name] != found*app.Factor
		}
	}))
}

// createsWhole reports whether a missing repartition topic gets a real partition for each task, as from a classic group leader. Its
// producers may then choose any task: a foreign-key join responds to the number of the task that has asked.
func createsWhole(app *scale.App, name string) bool {
	return scale.IsRepartitionTopic(app.Name, name)
}

// shownTopic gives the factor to the inputs in scaled, which is sorted, even before the record lists them.
func shownTopic(r *kind.LeaderState, app *scale.App, name string, scaled []string) topology.Topic {
	count := shownCount(r, app, name)
	if _, ok := slices.BinarySearch(scaled, name); ok && app.Input(name) == nil {
		count *= app.Factor
	}
	return topology.Topic{Partitions: count, Layout: layoutOf(r, name)}
}

// resolveWith resolves a topology of which the inputs in scaled, which is sorted, need the factor.
func resolveWith(r *kind.LeaderState, app *scale.App, t *topology.Topology, scaled []string) *resolution {
	res := &resolution{app: app, scaled: scaled, withheld: r.Durable.Withheld(app, scaled)}
	if hasParts(app, t) {
		res.resolveParts(r, t)
	} else {
		res.plan, res.refusal = t.Resolve(func(name string) topology.Topic { return shownTopic(r, app, name, scaled) })
	}
	for i := 0; app != nil && app.Parted && i < len(t.Subtopologies); i++ {
		res.kept = append(res.kept, parts.Kept(app, &t.Subtopologies[i]))
	}
	if res.plan != nil && res.withheld != "" && slices.ContainsFunc(t.Sources(), func(name string) bool { return r.Durable.Unfit(app, name) }) {
		res.plan.Create = nil // their sizes are about to change
	}
	for i := 0; res.plan != nil && i < len(res.plan.Create); i++ {
		missing := &res.plan.Create[i]
		if _, ok := slices.BinarySearch(scaled, missing.Name); ok && !app.Parted && !createsWhole(app, missing.Name) {
			missing.Partitions = max(missing.Partitions/app.Factor, 1)
		} else {
			missing.Partitions = app.SizeToCreate(missing.Name, missing.Partitions)
		}
	}
	return res
}

func hasParts(app *scale.App, t *topology.Topology) bool {
	return app.Scaled() && (app.Parted || parts.Begins(app, t))
}

// resolveParts sets the plan of an application whose sub-topologies have factors of their own.
func (r *resolution) resolveParts(leader *kind.LeaderState, t *topology.Topology) {
	sized := parts.Resolve(r.app, t, func(name string) topology.Topic { return shownTopic(leader, r.app, name, nil) })
	r.plan, r.refusal = sized.Plan, sized.Refusal
	r.newSources = sized.NewSources
	if sized.Conflict != "" && r.plan != nil {
		r.plan = &topology.Plan{Status: topology.IncorrectlyPartitioned, Detail: sized.Conflict}
		r.withheld = sized.Conflict
		r.unaccepted = true
	}
}

// paused reports whether no task may be active.
func (r *resolution) paused() bool { return r.app.Paused() || r.withheld != "" || r.byOperator }

// preparing reports whether members restore the tasks of the record's target.
func (r *resolution) preparing() bool { return r.app != nil && r.app.Phase >= scale.Warming }

// stage differs between two records if their targets do. It is empty if a record changes nothing.
func (r *resolution) stage() string {
	switch {
	case r.preparing():
		return fmt.Sprint("to", r.app.Target, r.paused(), r.ready())
	case r.app.Scaled():
		return fmt.Sprint("at", r.app.Factor, r.paused(), r.ready()) + r.growths()
	case r.app != nil && r.app.Target > 1:
		return "grown"
	}
	return ""
}

// growths differs after each growth that the application has followed.
func (r *resolution) growths() (text string) {
	for _, in := range r.app.Inputs {
		if in.Growths > 0 {
			text += fmt.Sprint(in.Topic, in.Growths)
		}
	}
	return text
}

// future returns the sub-topologies of a ready plan with the tasks that members prepare for.
func (r *resolution) future() []tasks.Subtopology {
	if !r.preparing() {
		return r.plan.Subtopologies
	}
	future := slices.Clone(r.plan.Subtopologies)
	for i := range future {
		if r.kept == nil || !r.kept[i] {
			future[i].Tasks *= r.app.Target / r.app.Factor
		}
	}
	return future
}

// runs reports whether a task is to be active at some member.
func (r *resolution) runs(id tasks.ID) bool {
	if !r.ready() || r.paused() {
		return false
	}
	n, _ := r.plan.Tasks(id.Subtopology)
	return id.Partition < n
}

// restorable reports whether a task has changelogs, and they all have its partition.
func (g *Group) restorable(id tasks.ID) bool {
	changelogs := g.topology.Subtopology(id.Subtopology).Changelogs
	return len(changelogs) > 0 && !slices.ContainsFunc(changelogs, func(t topology.InternalTopic) bool {
		return id.Partition >= g.Leader.Durable.PartitionsOf(t.Name)
	})
}

// assign returns the targets for a ready plan.
func (g *Group) assign(r *resolution, members []tasks.Member) []tasks.Roles {
	targets, cfg := make([]tasks.Roles, len(members)), g.assignorConfig()
	var active tasks.Set
	for i := 0; r.app != nil && i < len(members); i++ {
		active = active.Union(members[i].Target[tasks.Active])
	}
	if !r.paused() {
		present := members
		if r.app != nil && len(active) == 0 { // the pause has ended
			present = promoted(members, nil)
		}
		targets = tasks.Assign(r.plan.Subtopologies, present, cfg)
	}
	if !r.paused() && !r.preparing() {
		return targets
	}
	if !r.paused() { // there is still time to restore a future task elsewhere
		cfg.Warmups = 0
	}
	for i, future := range tasks.Assign(r.future(), promoted(members, active), cfg) {
		waiting := future[tasks.Active].Filter(func(id tasks.ID) bool { return !r.runs(id) && g.restorable(id) })
		targets[i][tasks.Warmup] = targets[i][tasks.Warmup].Union(waiting)
		if r.paused() { // new standbys would slow the warm-ups down
			targets[i][tasks.Standby] = future[tasks.Standby].Intersect(members[i].Held.All())
		}
	}
	return targets
}

// promoted returns members in whose previous targets each warm-up is active, unless its task is among those that were active already.
func promoted(members []tasks.Member, active tasks.Set) []tasks.Member {
	members = slices.Clone(members)
	for i := range members {
		t := &members[i].Target
		t[tasks.Active] = t[tasks.Active].Union(t[tasks.Warmup].Minus(active))
		t[tasks.Warmup] = t[tasks.Warmup].Intersect(active)
	}
	return members
}

// releaseAway takes the tasks of the static members that are away, which cannot revoke them.
func (g *Group) releaseAway() {
	for _, mb := range g.Members {
		if m := mb.state; m.Away {
			setTasks(&m, tasks.Roles{}, tasks.Roles{})
			g.put(&m)
		}
	}
}

// DescribeScaling adds the state that is not in the image, and returns the inputs that need the factor.
func (g *Group) DescribeScaling(s *scale.Group) []string {
	if len(g.Members) == 0 {
		g.describeStopped(s)
		return nil
	}
	if s.Undrained == "" && slices.ContainsFunc(g.Members, func(mb *member) bool { return mb.state.MayProcess() }) {
		s.Undrained = "an assignment is being stored"
	}
	r := g.resolve()
	s.Internal = []string{}
	for i := range g.topology.Subtopologies {
		sub, first := &g.topology.Subtopologies[i], len(s.Internal)
		for _, t := range slices.Concat(sub.Changelogs, sub.RepartitionSources) {
			s.Internal = append(s.Internal, t.Name)
		}
		if parts.Kept(r.app, sub) {
			s.Kept = slices.Concat(s.Kept, sub.Sources, s.Internal[first:])
		}
	}
	s.NewSources = r.newSources
	mayRun := g.describeRelease(s, r)
	if r.preparing() && !r.paused() && g.present > 0 {
		s.ColdTasks = g.coldTasks(r)
	}
	if !r.ready() || !mayRun { // a new input may still be kept, or replaced by one that fits
		return slices.DeleteFunc(slices.Clone(r.scaled), func(name string) bool { return r.app.Input(name) == nil })
	}
	return r.scaled
}

// coldTasks counts the new stateful tasks with which their future owners have not caught up.
func (g *Group) coldTasks(r *resolution) (cold int) {
	g.eachStatefulTask(func(id tasks.ID, _ []changelogPartition) {
		if !r.runs(id) {
			cold++
		}
	})
	for _, mb := range g.Members {
		m := mb.forAssignor()
		for _, id := range mb.state.Target[tasks.Warmup].Intersect(mb.state.Assigned[tasks.Warmup]) {
			m.Target[tasks.Warmup] = tasks.Set{id}
			if !r.runs(id) && tasks.WarmedUp(&m, g.assignorConfig()) {
				cold--
			}
		}
	}
	return max(cold, 0)
}

// CheckScaling returns why the topology would not fit its topics under the application's next record, once that has its target.
func (g *Group) CheckScaling(next *scale.App) error {
	plan, refusal := g.Image.Streams.Topology.Resolve(func(name string) (t topology.Topic) {
		if in := next.Input(name); in != nil {
			t.Partitions = in.Tasks(next.Target)
		} else if c := next.Changelog(name); c != nil {
			t.Partitions = c.Tasks(next.Target)
		} else {
			t.Partitions = g.Leader.Durable.PartitionsOf(name)
		}
		if next.Parted {
			t.Pinned = t.Partitions
		}
		return t
	})
	switch {
	case refusal != nil:
		return scale.Refusef("the application would not start with the factor %d: %s", next.Target, refusal.Message)
	case plan.Status == topology.IncorrectlyPartitioned:
		return scale.Refusef("the application would not start with the factor %d: %s", next.Target, plan.Detail)
	}
	return nil
}
