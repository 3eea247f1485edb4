package nodes

import (
	"iter"
	"slices"
)

// Anticipate returns the image that a leader plans once it notices that the given nodes have ended. Daemons that know of the
// same ended nodes get the same result, so they can advertise it before an election is over.
func (im *Image) Anticipate(ended []uint64, brokers []int32, racks Racks) *Image {
	if len(ended) == 0 {
		return im
	}
	members := make([]Member, len(im.Nodes))
	for i := range im.Nodes {
		members[i].ID = im.Nodes[i].ID
		if slices.Contains(ended, members[i].ID) {
			members[i].Presence = Gone
		}
	}
	return im.Plan(members, brokers, racks)
}

// Stale reports whether clients may have cached an address of a broker id that leads to a node that is gone, removed or cut off from the
// broker.
func (im *Image) Stale(broker int32) bool {
	p, _ := im.place(broker)
	current, _ := im.Node(p.Node)
	return slices.ContainsFunc(p.Trail, func(id uint64) bool {
		n, ok := im.Node(id)
		return !ok || (n.Gone || !n.Reaches(broker)) && !n.SameAddresses(&current)
	})
}

// Serving yields the host and port that each serving node has for a broker id.
func (im *Image) Serving(broker int32) iter.Seq2[string, int32] {
	return func(yield func(string, int32) bool) {
		for i := range im.Nodes {
			n := &im.Nodes[i]
			if host, port, ok := n.Address(broker); ok && n.servesBroker(broker) && !yield(host, port) {
				return
			}
		}
	}
}

// Others yields the host and port that the nodes with other addresses than self have for a broker id: those that serve it, or all if
// none does. It is for a node whose image may be outdated.
func (im *Image) Others(self uint64, broker int32) iter.Seq2[string, int32] {
	own, _ := im.Node(self)
	others := slices.DeleteFunc(slices.Clone(im.Nodes), func(n Node) bool { _, _, ok := n.Address(broker); return !ok || n.SameAddresses(&own) })
	all := !slices.ContainsFunc(others, func(n Node) bool { return n.servesBroker(broker) })
	return func(yield func(string, int32) bool) {
		for i := range others {
			n := &others[i]
			if host, port, _ := n.Address(broker); (all || n.servesBroker(broker)) && !yield(host, port) {
				return
			}
		}
	}
}

// AllHave reports whether every node has announced a setting.
func (im *Image) AllHave(key string) bool {
	for i := range im.Nodes {
		if _, ok := im.Nodes[i].findSetting(key); !ok {
			return false
		}
	}
	return true
}
