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
	return fromWire(g.TopologyDescription.Subtopologies, g.TopologyDescription.GlobalStores)
}

// FromUpdate is [FromGroup] for a member's own request.
func FromUpdate(req *kmsg.StreamsGroupTopologyDescriptionUpdateRequest) *Description {
	return fromWire(req.TopologyDescription.Subtopologies, req.TopologyDescription.GlobalStores)
}

func fromWire(subtopologies []kmsg.TopologyDescriptionSubtopology, globalStores []kmsg.TopologyDescriptionGlobalStore) *Description {
	d := new(Description)
	for _, sent := range subtopologies {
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
	for _, store := range globalStores {
		global = append(global, store.Processor.Stores...)
	}
	d.normalize(global)
	return d
}
