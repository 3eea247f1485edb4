package description

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// FromGroup returns the description that a member has sent; nil if there is none, or it has a node of an unknown role.
func FromGroup(g *kmsg.StreamsGroupDescribeResponseGroup) *Description {
	if g.TopologyDescription == nil {
		return nil
	}
	d := new(Description)
	for _, sent := range g.TopologyDescription.Subtopologies {
		sub := Subtopology{ID: sent.SubtopologyID}
		for _, n := range sent.Nodes {
			node := Node{Name: n.Name, Role: Role(n.NodeType), Topics: slices.Clone(n.SourceTopics), Stores: slices.Clone(n.Stores), Successors: n.Successors}
			if node.Role < Source || node.Role > Sink {
				return nil
			}
			if n.SinkTopic != nil {
				node.Topics = append(node.Topics, *n.SinkTopic)
			}
			sub.Nodes = append(sub.Nodes, node)
		}
		d.Subtopologies = append(d.Subtopologies, sub)
	}
	var global []string
	for _, store := range g.TopologyDescription.GlobalStores {
		global = append(global, store.Processor.Stores...)
	}
	d.normalize(global)
	return d
}
