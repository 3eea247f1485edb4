package parts

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/streams/topology"
)

// A Part has the topics that keep their tasks together, or are scaled together.
type Part struct {
	// IDs are those of its sub-topologies. Only with the classic protocol are there several, or none that is known.
	IDs        []string
	Inputs     []string // sources and repartition topics, sorted
	Changelogs []string
	Tasks      int32 // before the scaling
	Kept       bool

	joins [][]string
}

func (p *Part) topics() []string { return slices.Concat(p.Inputs, p.Changelogs) }

// JoinedWith returns an input, and then those that joins connect with it.
func (p *Part) JoinedWith(input string) []string {
	all := []string{input}
	for i := 0; i < len(all); i++ {
		for _, join := range p.joins {
			if slices.Contains(join, all[i]) {
				all = append(all, without(join, all)...)
			}
		}
	}
	return all
}

func without[S ~[]T, T comparable](all, omitted S) S {
	return slices.DeleteFunc(slices.Clone(all), func(t T) bool { return slices.Contains(omitted, t) })
}

func overlap(a, b []string) bool { return len(without(a, b)) < len(a) }

// A Layout is a list of parts.
type Layout []*Part

// OfTopology returns a part for each sub-topology. tasks returns the present tasks of an input.
func OfTopology(t *topology.Topology, tasks func(input string) int32) (l Layout) {
	for i := range t.Subtopologies {
		sub := &t.Subtopologies[i]
		p := &Part{IDs: []string{sub.ID}, Inputs: slices.Sorted(slices.Values(sub.Inputs()))}
		for _, name := range p.Inputs {
			p.Tasks = max(p.Tasks, tasks(name))
		}
		for _, log := range sub.Changelogs {
			p.Changelogs = append(p.Changelogs, log.Name)
		}
		for _, c := range sub.Copartitions {
			p.joins = append(p.joins, slices.Concat(sub.Joined(c)))
		}
		l = append(l, p)
	}
	return l
}

// Of returns the part with an input or a changelog, or nil.
func (l Layout) Of(topic string) *Part {
	for _, p := range l {
		if slices.Contains(p.Inputs, topic) || slices.Contains(p.Changelogs, topic) {
			return p
		}
	}
	return nil
}

// Keeps reports whether a topic is in a kept part.
func (l Layout) Keeps(topic string) bool {
	p := l.Of(topic)
	return p != nil && p.Kept
}

// Scaled returns the parts that are neither kept nor among further ones.
func (l Layout) Scaled(further ...*Part) Layout {
	return slices.DeleteFunc(without(l, further), func(p *Part) bool { return p.Kept })
}

// Choose keeps each part with a topic in keep, and each with a remembered topic unless such a topic is in release. Any other
// topic may only share its size, or be declared by an operator who has forgotten the keep.
func (l Layout) Choose(keep, release []string, remembered func(topic string) bool) {
	release = slices.DeleteFunc(slices.Clone(release), func(topic string) bool { return !remembered(topic) })
	for _, p := range l {
		topics := p.topics()
		p.Kept = overlap(topics, keep) || slices.ContainsFunc(topics, remembered) && !overlap(topics, release)
	}
}

// OtherSides returns the inputs that are joined with one in keep, and are missing there. A store stands for all inputs of its part.
func (l Layout) OtherSides(input string, keep []string) []string {
	p := l.Of(input)
	if p == nil || overlap(p.Changelogs, keep) {
		return nil
	}
	return without(p.JoinedWith(input), keep)
}
