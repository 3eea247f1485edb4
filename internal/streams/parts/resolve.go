package parts

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/internal/streams/topology"
)

// Resolution is a topology resolved for a record with [scale.App.Parted]. Exactly one of Plan and Refusal is set.
type Resolution struct {
	Plan    *topology.Plan
	Refusal *topology.Refusal
	// NewSources are those that the record lacks, with the Base or Kept of their sub-topologies.
	NewSources map[string]scale.Input
	// Conflict says why the release cannot run with the factors of its topics, and what helps; "" if it can.
	Conflict string
}

// Resolve gives each sub-topology the tasks of the topics that it has had before. A new one has the application's factor, unless it
// [Begins] whole, or without a source the tasks of its writer. shown returns a topic with its partitions for the record.
func Resolve(app *scale.App, t *topology.Topology, shown func(name string) topology.Topic) Resolution {
	s := sizer{app: app, topics: map[string]topology.Topic{}}
	for _, name := range t.Topics() {
		s.topics[name] = shown(name)
	}
	r := Resolution{NewSources: map[string]scale.Input{}}
	for i := range t.Subtopologies {
		sub := &t.Subtopologies[i]
		r.Conflict = cmp.Or(r.Conflict, s.conflict(sub))
		tasks := s.tasks(sub)
		for _, name := range sub.Sources {
			if _, sized := r.NewSources[name]; !sized && app.Input(name) == nil {
				r.NewSources[name] = s.addSource(sub, name, tasks)
			}
		}
		s.pin(sub, tasks)
	}
	// New repartition topics of one sub-topology can have writers with different factors, and a task waits for a partition that one lacks.
	if derived, _ := t.Resolve(s.lookup); derived != nil {
		for i, sub := range derived.Subtopologies {
			s.pin(&t.Subtopologies[i], sub.Tasks)
		}
	}
	r.Plan, r.Refusal = t.Resolve(s.lookup)
	return r
}

type sizer struct {
	app    *scale.App
	topics map[string]topology.Topic
}

func (s sizer) lookup(name string) topology.Topic { return s.topics[name] }

// tasks returns 0 for a sub-topology of which no topic is known. After a reset only the record has the sizes of the internal topics.
func (s sizer) tasks(sub *topology.Subtopology) int32 {
	var bySources, stated, existing, recorded int32
	for _, name := range sub.Sources {
		if s.app.Input(name) != nil {
			bySources = max(bySources, s.topics[name].Partitions)
		}
	}
	for _, t := range slices.Concat(sub.RepartitionSources, sub.Changelogs) {
		stated = max(stated, t.Partitions)
		existing = max(existing, s.topics[t.Name].Partitions)
		recorded = max(recorded, s.app.TasksOf(t.Name))
	}
	return cmp.Or(bySources, stated, existing, recorded)
}

// pin fixes the sizes of the repartition topics that a sub-topology reads: the present one, or else tasks unless that is 0.
func (s sizer) pin(sub *topology.Subtopology, tasks int32) {
	for _, source := range sub.RepartitionSources {
		t := s.topics[source.Name]
		t.Pinned = cmp.Or(source.Partitions, t.Partitions, tasks)
		s.topics[source.Name] = t
	}
}

// addSource gives a new source the factor of its sub-topology.
func (s sizer) addSource(sub *topology.Subtopology, name string, tasks int32) scale.Input {
	t, factor := s.topics[name], int32(1)
	switch i := slices.IndexFunc(sub.Sources, func(other string) bool { return s.app.Input(other) != nil }); {
	case i >= 0:
		factor = s.app.Input(sub.Sources[i]).Factor(s.app.Factor)
	case tasks == 0:
		factor = s.app.Factor
	case t.Partitions > 0 && tasks%t.Partitions == 0 && s.app.Factor%(tasks/t.Partitions) == 0:
		factor = tasks / t.Partitions
	}
	t.Partitions *= factor
	s.topics[name] = t
	return scale.Input{Kept: factor}.Keeping(Kept(s.app, sub) || fixed(sub), s.app.Factor)
}

// conflict finds two topics of a sub-topology that scalings have given different numbers of tasks.
func (s sizer) conflict(sub *topology.Subtopology) string {
	known := slices.DeleteFunc(sub.Inputs(), func(name string) bool { return s.app.Input(name) == nil || s.topics[name].Partitions == 0 })
	for _, name := range known {
		a, b := s.app.Input(known[0]), s.app.Input(name)
		tasksA, tasksB := s.topics[a.Topic].Partitions, s.topics[b.Topic].Partitions
		if tasksA != tasksB && ((a.Kept > 0) != (b.Kept > 0) || a.Partitions == b.Partitions && a.Factor(s.app.Factor) != b.Factor(s.app.Factor)) {
			return fmt.Sprintf("this release reads %s with %d tasks and %s with %d in one sub-topology, and a scaling has kept only one of them; "+
				"roll it back, and then put a repartition() behind one, or stop the application and run %s",
				a.Topic, tasksA, b.Topic, tasksB, s.app.UndoCommand())
		}
	}
	return ""
}

// Kept reports whether a record keeps a sub-topology.
func Kept(app *scale.App, sub *topology.Subtopology) bool {
	return slices.ContainsFunc(sub.Inputs(), app.Keeps) ||
		slices.ContainsFunc(sub.Changelogs, func(t topology.InternalTopic) bool { return app.Keeps(t.Name) })
}

// Underived says why Kafka would refuse the sizes of an application's internal topics once each input has a partition for each task; "" if
// it would not. t is nil for the classic protocol, whose leader derives the same sizes anywhere.
func Underived(app *scale.App, t *topology.Topology, partitions func(topic string) int32) string {
	for _, c := range app.Changelogs {
		if n := partitions(c.Topic); c.Grown > 0 && n > c.Tasks(app.Factor) {
			return fmt.Sprintf("%s has %d partitions for %d tasks", c.Topic, n, c.Tasks(app.Factor))
		}
	}
	if t == nil {
		return ""
	}
	plan, _ := t.Resolve(func(name string) topology.Topic {
		if in := app.Divided(name); in != nil {
			return topology.Topic{Partitions: in.Tasks(app.Factor)}
		}
		return topology.Topic{Partitions: partitions(name)}
	})
	if plan == nil || plan.Status != topology.IncorrectlyPartitioned {
		return ""
	}
	return plan.Detail
}

// Begins reports whether a release has a sub-topology with only new sources that must not get the application's factor, since its size is fixed.
func Begins(app *scale.App, t *topology.Topology) bool {
	return slices.ContainsFunc(t.Subtopologies, func(sub topology.Subtopology) bool { return fixed(&sub) && hasOnlyNewSources(app, &sub) })
}

func hasOnlyNewSources(app *scale.App, sub *topology.Subtopology) bool {
	return len(sub.Sources) > 0 && !slices.ContainsFunc(sub.Sources, func(name string) bool { return app.Input(name) != nil })
}

func fixed(sub *topology.Subtopology) bool {
	return slices.ContainsFunc(sub.RepartitionSources, func(t topology.InternalTopic) bool { return t.Partitions > 0 })
}
