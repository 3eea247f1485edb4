package group

import (
	"cmp"
	"slices"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

// scalable is a kind of group that a Kafka Streams application can have.
type scalable interface {
	// DescribeScaling adds the kind's own knowledge, and returns the inputs of the members that need the factor.
	DescribeScaling(*scale.Group) []string
	// CheckScaling returns why the group forbids the next record; the error wraps [scale.ErrRefused].
	CheckScaling(next *scale.App) error
}

// ScaleStatus describes the group of a Kafka Streams application, on the leader.
func (m *Machine) ScaleStatus(group string) scale.Group {
	im, app := m.image.Group(group), m.image.App(group)
	if im == nil {
		return scale.Group{}
	}
	s := scale.Group{Members: len(im.Members), Undrained: im.Undrained(), Inputs: im.KnownInputs(), ClientIDs: m.clientIDs(im)}
	k, ok := m.reader(im).(scalable)
	if !ok {
		return s
	}
	inputs := k.DescribeScaling(&s)
	s.Withheld = cmp.Or(m.image.Withheld(app, inputs), s.Withheld)
	if s.Withheld != "" && s.Undrained == "" {
		s.Unlisted = m.unlisted(app, inputs, s.NewSources)
	}
	if app.Scaled() && s.Members > 0 {
		m.compareInputs(&s, im, app)
	}
	return s
}

// compareInputs finds the inputs of a record that have changed, or are no longer read.
func (m *Machine) compareInputs(s *scale.Group, im *image.Group, app *scale.App) {
	for _, in := range app.Inputs {
		switch t, read := m.image.Topic(in.Topic), slices.Contains(s.Inputs, in.Topic); {
		case !read && im.PlainOffsets(in.Topic, in.ID) == nil:
			s.Unused = append(s.Unused, in.Topic)
		case read && t.Exists() && (in.Levelling() || m.image.Unfit(app, in.Topic)):
			s.Changed = append(s.Changed, scale.Input{Topic: in.Topic, ID: t.ID, Partitions: t.Partitions, Repartition: in.Repartition})
		}
	}
}

// unlisted returns the existing topics among inputs that a record lacks.
func (m *Machine) unlisted(app *scale.App, inputs []string, factors map[string]scale.Input) (list []scale.Input) {
	layout := m.leader.Config.Streams.Layout
	for _, name := range inputs {
		if t := m.image.Topic(name); app.Input(name) == nil && t.Exists() && (layout == nil || layout(name) == "") {
			list = append(list, scale.Input{
				Topic: t.Name, ID: t.ID, Partitions: t.Partitions, Repartition: scale.IsRepartitionTopic(app.Name, name),
				Base: factors[name].Base, Kept: factors[name].Kept, Ordered: app.HasOrdered(),
			})
		}
	}
	return list
}

// CheckScale returns why the groups forbid an application's next record, up to the cutover. The error wraps [scale.ErrRefused].
func (m *Machine) CheckScale(next *scale.App) error {
	if im := m.image.Group(next.Name); im != nil {
		if err := m.checkOwnGroup(im, next); err != nil {
			return err
		}
	}
	for _, im := range m.image.Groups() {
		for _, id := range m.clientIDs(im) {
			if why := outOfPlace(next, im.Name, id); why != "" {
				return scale.Refusef("%s", why)
			}
		}
	}
	return nil
}

func (m *Machine) checkOwnGroup(im *image.Group, next *scale.App) error {
	reader := m.reader(im)
	if reader == nil {
		reader = newKind(new(m.newGroup(im.Name)))
	}
	k, ok := reader.(scalable)
	if !ok {
		return scale.Refusef("the group is not that of a Kafka Streams application")
	}
	if err := k.CheckScaling(next); err != nil {
		return err
	}
	divides := next.Target != next.Factor // otherwise the leader lists new sources afterwards
	for _, topic := range im.Subscribed().Topics() {
		if next.Input(topic) == nil && divides {
			return scale.Refusef("the application also reads %q, which the scaling does not cover", topic)
		}
	}
	return nil
}

// clientIDs returns those of a group's members, also of the ones that wait for their first generation.
func (m *Machine) clientIDs(im *image.Group) (ids []string) {
	for i := range im.Members {
		ids = append(ids, im.Members[i].Client.ID)
	}
	if m.stateOf(im) == kind.StatePreparing {
		for _, mb := range m.described(im.Name, reportsMissing).Members {
			ids = append(ids, mb.Client.ID)
		}
	}
	return ids
}
