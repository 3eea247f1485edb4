// Package description reads what Kafka Streams says of its own topology: each node, with its stores, topics and successors. It comes as
// the text of Topology.describe(), or from a member of a streams group (KIP-1331).
//
// A description has no code, sizes, partitioners or serdes. It shows the kind of a node only by its generated name.
package description

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

// Description has the sub-topologies that have tasks. Those of global stores are left out, since each instance has all their entries.
type Description struct {
	Subtopologies []Subtopology
}

// Subtopology is a graph of nodes that run in one task.
type Subtopology struct {
	ID    string
	Nodes []Node
}

// Role is the place of a node in its graph.
type Role int8

// The roles have the numbers of the protocol.
const (
	Source Role = 1 + iota
	Processor
	Sink
)

// Node is a step of a sub-topology. Its lists are sorted.
type Node struct {
	Name string
	Role Role
	// Topics are those of a source or a sink. A source by pattern has none, nor has a sink that chooses a topic for each record.
	Topics     []string
	Stores     []string
	Successors []string
}

// normalize gives equal topologies equal descriptions.
func (d *Description) normalize(globalStores []string) {
	for _, sub := range d.Subtopologies {
		for i := range sub.Nodes {
			n := &sub.Nodes[i]
			n.Topics, n.Successors = sorted(n.Topics), sorted(n.Successors)
			n.Stores = sorted(slices.DeleteFunc(n.Stores, func(store string) bool { return slices.Contains(globalStores, store) }))
		}
		slices.SortFunc(sub.Nodes, func(a, b Node) int { return strings.Compare(a.Name, b.Name) })
	}
	slices.SortFunc(d.Subtopologies, func(a, b Subtopology) int {
		return cmp.Or(cmp.Compare(len(a.ID), len(b.ID)), strings.Compare(a.ID, b.ID))
	})
}

func sorted(names []string) []string { return slices.Compact(slices.Sorted(slices.Values(names))) }

// Equal reports whether both have the same graphs.
func (d *Description) Equal(other *Description) bool {
	return slices.EqualFunc(d.Subtopologies, other.Subtopologies, func(a, b Subtopology) bool {
		return a.ID == b.ID && slices.EqualFunc(a.Nodes, b.Nodes, func(a, b Node) bool {
			return a.Name == b.Name && a.Role == b.Role && slices.Equal(a.Topics, b.Topics) && slices.Equal(a.Stores, b.Stores) && slices.Equal(a.Successors, b.Successors)
		})
	})
}

// Renamed returns a copy with other names for its topics. A description has those of repartition topics without the application's id.
func (d *Description) Renamed(rename func(topic string) string) *Description {
	out := &Description{slices.Clone(d.Subtopologies)}
	for i := range out.Subtopologies {
		nodes := slices.Clone(out.Subtopologies[i].Nodes)
		for j := range nodes {
			nodes[j].Topics = slices.Clone(nodes[j].Topics)
			for k, topic := range nodes[j].Topics {
				nodes[j].Topics[k] = rename(topic)
			}
		}
		out.Subtopologies[i].Nodes = nodes
	}
	out.normalize(nil)
	return out
}

func (d *Description) collect(of func(*Subtopology) []string) (names []string) {
	for i := range d.Subtopologies {
		names = append(names, of(&d.Subtopologies[i])...)
	}
	return sorted(names)
}

// Inputs returns the topics that tasks read, sorted.
func (d *Description) Inputs() []string { return d.collect((*Subtopology).Inputs) }

// Outputs returns the topics that tasks write, sorted.
func (d *Description) Outputs() []string {
	return d.collect(func(s *Subtopology) []string { return topicsOf(s.Nodes, Sink) })
}

// Stores returns the stores of the tasks, sorted.
func (d *Description) Stores() []string { return d.collect((*Subtopology).Stores) }

// Unnamed returns the sources or sinks whose topics it does not name.
func (d *Description) Unnamed(role Role) []string {
	return d.collect(func(s *Subtopology) []string {
		return namesOf(s.where(func(n *Node) bool { return n.Role == role && len(n.Topics) == 0 }))
	})
}

// Inputs returns the topics that the sub-topology reads, sorted.
func (s *Subtopology) Inputs() []string { return topicsOf(s.Nodes, Source) }

// Stores returns the stores of the sub-topology, sorted.
func (s *Subtopology) Stores() (stores []string) {
	for i := range s.Nodes {
		stores = append(stores, s.Nodes[i].Stores...)
	}
	return sorted(stores)
}

func topicsOf(nodes []Node, role Role) (topics []string) {
	for i := range nodes {
		if nodes[i].Role == role {
			topics = append(topics, nodes[i].Topics...)
		}
	}
	return sorted(topics)
}

func namesOf(nodes []Node) (names []string) {
	for i := range nodes {
		names = append(names, nodes[i].Name)
	}
	return names
}

func (s *Subtopology) where(holds func(*Node) bool) (nodes []Node) {
	for i := range s.Nodes {
		if holds(&s.Nodes[i]) {
			nodes = append(nodes, s.Nodes[i])
		}
	}
	return nodes
}

func (s *Subtopology) users(store string) []Node {
	return s.where(func(n *Node) bool { return slices.Contains(n.Stores, store) })
}

// reach returns some nodes, and all that are linked to one of the result.
func (s *Subtopology) reach(nodes []Node, linked func(candidate, reached *Node) bool) []Node {
	reached := map[string]bool{}
	for i := range nodes {
		reached[nodes[i].Name] = true
	}
	for i := 0; i < len(nodes); i++ {
		for j := range s.Nodes {
			if n := &s.Nodes[j]; !reached[n.Name] && linked(n, &nodes[i]) {
				reached[n.Name] = true
				nodes = append(nodes, *n)
			}
		}
	}
	return nodes
}

func precedes(n, next *Node) bool { return slices.Contains(n.Successors, next.Name) }

// Before returns the topics whose records pass through a node with this store, and so advance its time.
func (d *Description) Before(store string) []string {
	return d.collect(func(s *Subtopology) []string { return topicsOf(s.reach(s.users(store), precedes), Source) })
}

// Meeting returns the topics whose keys must agree with those of a store: the ones before it, and before each store that their records use.
func (d *Description) Meeting(store string) []string {
	linked := func(n, reached *Node) bool {
		return precedes(n, reached) || slices.ContainsFunc(n.Stores, func(store string) bool { return slices.Contains(reached.Stores, store) })
	}
	return d.collect(func(s *Subtopology) []string { return topicsOf(s.reach(s.users(store), linked), Source) })
}

// Shared reports whether several nodes use a store, as in a join.
func (d *Description) Shared(store string) bool {
	return slices.ContainsFunc(d.Subtopologies, func(s Subtopology) bool { return len(s.users(store)) > 1 })
}

// Upstream returns the topics whose records the application passes on to this one, also by way of others. In a loop it is among them.
func (d *Description) Upstream(topic string) (all []string) {
	for written := []string{topic}; len(written) > 0; written = written[1:] {
		writes := func(n *Node) bool { return n.Role == Sink && slices.Contains(n.Topics, written[0]) }
		for _, read := range d.collect(func(s *Subtopology) []string { return topicsOf(s.reach(s.where(writes), precedes), Source) }) {
			if !slices.Contains(all, read) {
				all, written = append(all, read), append(written, read)
			}
		}
	}
	return sorted(all)
}

// keyedOperator matches the generated names of the DSL's operators that use only the state of their record's key. An operator that a
// later Kafka Streams adds is unknown until it is listed. The number of a branch is followed by its index or its name.
var keyedOperator = regexp.MustCompile(`^(?:KSTREAM-BRANCH-\d{10}.*|(?:` +
	`KSTREAM-(?:AGGREGATE|BRANCHCHILD|FILTER|FLATMAP|FLATMAPVALUES|FOREACH|JOIN|JOINOTHER|JOINTHIS|KEY-SELECT|LEFTJOIN|MAP|MAPVALUES|MERGE|` +
	`OUTEROTHER|OUTERTHIS|PEEK|PRINTER|REDUCE|TOTABLE|WINDOWED)|` +
	`KTABLE-(?:AGGREGATE|FILTER|FK-JOIN-[A-Z-]+|JOINOTHER|JOINTHIS|MAPVALUES|MERGE|REDUCE|SELECT|SOURCE|SUPPRESS|TOSTREAM)|` +
	`COGROUPKSTREAM-(?:AGGREGATE|MERGE))-\d{10})$`)

// Unknown returns the processors that may use more than the state of their record's key: the application's own, and those whose kind a
// given name hides.
func (s *Subtopology) Unknown() []string { return namesOf(s.where(unknown)) }

func unknown(n *Node) bool {
	// The DSL names the filter before a repartition topic after that topic, and so after a store that has a name.
	topic, filters := strings.CutSuffix(n.Name, "-repartition-filter")
	filters = filters && len(n.Stores) == 0 && slices.Equal(n.Successors, []string{topic + "-repartition-sink"})
	return n.Role == Processor && !filters && !keyedOperator.MatchString(n.Name)
}

// Keyed reports whether it has a store, and only the DSL's keyed operators use that.
func (d *Description) Keyed(store string) bool {
	return slices.ContainsFunc(d.Subtopologies, func(s Subtopology) bool {
		users := s.users(store)
		return len(users) > 0 && !slices.ContainsFunc(users, func(n Node) bool { return unknown(&n) })
	})
}

var windowingOperator = regexp.MustCompile(`^(?:COGROUP)?KSTREAM-(?:AGGREGATE|REDUCE|WINDOWED|JOINTHIS|JOINOTHER|OUTERTHIS|OUTEROTHER)-`)

// MayHaveWindows reports whether an operator that can have windows uses a store.
func (s *Subtopology) MayHaveWindows(store string) bool {
	return slices.ContainsFunc(s.users(store), func(n Node) bool { return unknown(&n) || windowingOperator.MatchString(n.Name) })
}

// MayRestoreFrom returns an input that may serve as the changelog of a store, as for a table with topology.optimization; "" if none can.
// The node that fills such a store is the only one behind its source.
func (s *Subtopology) MayRestoreFrom(store string) string {
	for _, user := range s.users(store) {
		sources := s.where(func(n *Node) bool {
			return n.Role == Source && len(n.Topics) == 1 && slices.Equal(n.Successors, []string{user.Name})
		})
		if len(sources) > 0 && !strings.HasPrefix(user.Name, "KSTREAM-") {
			return sources[0].Topics[0]
		}
	}
	return ""
}
