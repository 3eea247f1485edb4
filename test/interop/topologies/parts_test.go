package topologies

import (
	"slices"
	"strings"
)

// This file says from the operators alone which tasks a scaling must divide. A part is a sub-topology.

// parts returns the part of each node by its id. A part has the id of one of its nodes.
func parts(release []node) map[int]int {
	part := map[int]int{}
	for _, n := range release {
		part[n.ID] = part[n.From]
		if n.isSource() || n.beginsPart {
			part[n.ID] = n.ID
		}
		if n.With == 0 || n.isForeignKeyJoin() || n.is("joinGlobal") {
			continue
		}
		joined := part[n.With]
		for id := range part {
			if part[id] == joined {
				part[id] = part[n.ID]
			}
		}
	}
	return part
}

// wholeParts returns the parts that keep their tasks: those with an obstacle, also if only the first release had it.
func (s *scenario) wholeParts(release []node) map[int]bool {
	part, whole := parts(release), s.obstructed(release)
	formerPart, kept := parts(s.releases[0]), s.obstructed(s.releases[0])
	for _, n := range release {
		if former, ok := formerPart[n.ID]; ok && kept[former] {
			whole[part[n.ID]] = true
		}
	}
	return whole
}

func (s *scenario) obstructed(release []node) map[int]bool {
	part, whole := parts(release), map[int]bool{}
	if s.spaced() || s.trait == lateRecords {
		whole[part[0]] = true
	}
	for _, n := range release {
		if n.isObstacle() {
			whole[part[n.ID]] = true
		}
	}
	return whole
}

// mustScale reports whether a refusal is a failure. The classic protocol does not show the parts, so there any obstacle excuses one.
func (s *scenario) mustScale(release []node) bool {
	part, whole := parts(release), s.wholeParts(release)
	if s.protocol == "classic" {
		return len(whole) == 0
	}
	return slices.ContainsFunc(release, func(n node) bool { return !n.is("globalTable") && !whole[part[n.ID]] })
}

// sharesPart reports whether the part of a node has another one with some property.
func sharesPart(release []node, n node, property func(node) bool) bool {
	part := parts(release)
	return slices.ContainsFunc(release, func(other node) bool { return property(other) && part[other.ID] == part[n.ID] })
}

// reader returns the part that reads an input or a repartition topic.
func (s *scenario) reader(release []node, topic string) int {
	n := s.nodes[nodeID(topic)]
	switch {
	case strings.Contains(strings.ToLower(topic), "subscription-registration"):
		n = s.nodes[n.With]
	case n.rekeyed: // the topic of a join is named after the operator before it
		n = release[slices.IndexFunc(release, func(next node) bool { return next.ID > n.ID && next.beginsPart })]
	}
	return parts(release)[n.ID]
}
