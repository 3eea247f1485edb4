package nodes

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Node is one daemon of the cluster.
type Node struct {
	ID          uint64    `json:"id"`
	Run         uint64    `json:"run"` // a random id of the process, which changes at each restart
	Release     string    `json:"release"`
	Host        string    `json:"host"`         // the advertised host, without a port
	Bootstrap   uint16    `json:"bootstrap"`    // port of the bootstrap listener
	FirstPort   uint16    `json:"first_port"`   // the first of the ports for brokers
	LastPort    uint16    `json:"last_port"`    // inclusive
	FirstBroker int32     `json:"first_broker"` // broker id of the first port
	Settings    []Setting `json:"settings"`     // the group settings, sorted by key
	Draining    bool      `json:"draining"`     // it is about to stop, so another daemon is advertised

	// Set by the leader. Gone: the node does not respond. Returning: it has not been back for long enough to get broker ids.
	Gone      bool `json:"gone"`
	Returning bool `json:"returning"`
}

// Report is a daemon's current announcement, with its progress and its probes of the brokers.
type Report struct {
	Node
	Sequence uint64 `json:"sequence"` // the sequence of its newest image of the nodes, by which it advertises addresses
	Views    uint64 `json:"views"`    // the sequence of its newest image of the views
	// Answered has, by broker id, the latest period in which the broker has responded to each probe promptly.
	Answered map[int32]Period `json:"answered,omitempty"`
}

// Setting is a setting that must be the same on all daemons, since each leader applies its own.
type Setting struct {
	Key   string `json:"key"`
	Value string `json:"value"`
}

// SharedPorts is the key of the setting by which a node says that the broker ids beyond its range begin again at its first port.
const SharedPorts = "broker-ports.shared"

// sharesPorts reports whether ids beyond the range begin again at the first port.
func (n *Node) sharesPorts() bool {
	_, ok := n.findSetting(SharedPorts)
	return ok
}

// Port returns the node's port for a broker id; false when it has none.
func (n *Node) Port(broker int32) (uint16, bool) {
	if broker < n.FirstBroker {
		return 0, false
	}
	at := int64(broker) - int64(n.FirstBroker)
	last := int64(n.LastPort) - int64(n.FirstPort)
	if at > last && n.sharesPorts() {
		at %= last + 1
	}
	if at > last {
		return 0, false
	}
	return n.FirstPort + uint16(at), true
}

// Limits of an announcement.
const (
	maxSettings = 256
	maxText     = 1024 // bytes of a name or value
)

// Validate reports why n is no valid announcement.
func (n *Node) Validate() error {
	long := len(n.Host) > maxText || len(n.Release) > maxText || len(n.Settings) > maxSettings
	for i, s := range n.Settings {
		long = long || len(s.Key) > maxText || len(s.Value) > maxText
		if i > 0 && s.Key <= n.Settings[i-1].Key {
			return errors.New("the node's settings are not sorted by key")
		}
	}
	switch {
	case long:
		return errors.New("the node has too many settings, or a string that is too long")
	case n.ID == 0 || n.Host == "" || n.Bootstrap == 0 || n.FirstPort == 0 || n.LastPort < n.FirstPort || n.FirstBroker < 0:
		return errors.New("an id, a host or a port is missing")
	}
	return nil
}

// SameAddresses reports whether clients reach both nodes at the same host and ports, so that it does not matter which one is advertised.
func (n *Node) SameAddresses(o *Node) bool {
	return n.template() == o.template() && (n.template() != "" || n.samePorts(o))
}

func (n *Node) samePorts(o *Node) bool {
	return n.Host == o.Host && n.FirstPort == o.FirstPort && n.LastPort == o.LastPort && n.FirstBroker == o.FirstBroker && n.sharesPorts() == o.sharesPorts()
}

// sameAnnouncement compares two nodes, ignoring the flags that the leader sets.
func (n *Node) sameAnnouncement(o *Node) bool {
	return n.ID == o.ID && n.Run == o.Run && n.Release == o.Release && n.Bootstrap == o.Bootstrap && n.Draining == o.Draining && n.samePorts(o) &&
		slices.Equal(n.Settings, o.Settings)
}

// eligible reports whether the node may get broker ids.
func (n *Node) eligible() bool { return n.serves() && !n.Returning }

// serves reports whether the node serves clients.
func (n *Node) serves() bool { return !n.Draining && !n.Gone }

// servesBroker reports whether the node serves clients on its port of a broker.
func (n *Node) servesBroker(broker int32) bool { return n.serves() && n.Reaches(broker) }

// BrokerNode says which node is advertised for a broker id.
type BrokerNode struct {
	Broker int32
	Node   uint64
	// Trail lists the nodes that were advertised for it before and that clients may still have cached, ascending by id.
	Trail []uint64
}

func (p BrokerNode) same(o BrokerNode) bool {
	return p.Broker == o.Broker && p.Node == o.Node && slices.Equal(p.Trail, o.Trail)
}

// Image is the replicated state of the registry. It is immutable.
type Image struct {
	Sequence  uint64       // one more than that of the image before; 0: nothing was ever written
	Nodes     []Node       // by id
	Placement []BrokerNode // by broker id
}

// Node returns a node; false when there is no such node.
func (im *Image) Node(id uint64) (Node, bool) {
	i, ok := slices.BinarySearchFunc(im.Nodes, id, func(n Node, id uint64) int { return cmp.Compare(n.ID, id) })
	if !ok {
		return Node{}, false
	}
	return im.Nodes[i], true
}

// HasAnnouncement reports whether the image has this announcement of a node.
func (im *Image) HasAnnouncement(n *Node) bool {
	have, ok := im.Node(n.ID)
	return ok && have.sameAnnouncement(n)
}

// place returns where a broker id is placed.
func (im *Image) place(broker int32) (p BrokerNode, ok bool) {
	i, ok := slices.BinarySearchFunc(im.Placement, broker, func(p BrokerNode, id int32) int { return cmp.Compare(p.Broker, id) })
	if !ok {
		return BrokerNode{Broker: broker}, false
	}
	return im.Placement[i], true
}

// hasPort reports whether a node has a port for a broker id, and no lower id has it.
func (im *Image) hasPort(n *Node, broker int32) bool {
	port, ok := n.Port(broker)
	if !ok || int64(broker)-int64(n.FirstBroker) <= int64(n.LastPort)-int64(n.FirstPort) {
		return ok
	}
	for _, p := range im.Placement {
		if p.Broker >= broker {
			break
		}
		if other, ok := n.Port(p.Broker); ok && other == port {
			return false
		}
	}
	return true
}

// Advertiser returns the node that is advertised for a broker id. The placement names it; for an id without a place, or whose
// node has no address for it, the choice depends on the image alone. It returns false if no node has one for the id.
func (im *Image) Advertiser(broker int32) (Node, bool) {
	if p, ok := im.place(broker); ok {
		if n, ok := im.Node(p.Node); ok {
			if im.hasAddress(&n, broker) {
				return n, true
			}
		}
	}
	// Eligible nodes come first.
	var others Node
	found := false
	start := 0
	if broker > 0 && len(im.Nodes) > 0 {
		start = int(broker) % len(im.Nodes)
	}
	for i := range im.Nodes {
		n := im.Nodes[(start+i)%len(im.Nodes)]
		switch {
		case !im.hasAddress(&n, broker):
		case n.eligible() && n.Reaches(broker):
			return n, true
		case !found:
			others, found = n, true
		}
	}
	return others, found
}

// Brokers lists the broker ids that are placed on a node.
func (im *Image) Brokers(node uint64) (brokers []int32) {
	for _, p := range im.Placement {
		if p.Node == node {
			brokers = append(brokers, p.Broker)
		}
	}
	return brokers
}

// Reachable reports whether every address that a client may have cached for a broker id leads to a serving node. Some clients ignore the
// address in a FindCoordinator response, and use the one that they know for its id.
func (im *Image) Reachable(broker int32) bool {
	p, ok := im.place(broker)
	if !ok {
		return false
	}
	for _, id := range append([]uint64{p.Node}, p.Trail...) {
		if n, ok := im.Node(id); !ok || !n.servesBroker(broker) {
			return false
		}
	}
	return true
}

// With returns the image with a node's announcement. A node that had stopped or gone is marked as returning until it is [Stable].
func (im *Image) With(n Node) *Image {
	next := *im
	i, known := slices.BinarySearchFunc(im.Nodes, n.ID, func(o Node, id uint64) int { return cmp.Compare(o.ID, id) })
	n.Gone, n.Returning = false, false
	next.Nodes = slices.Clone(im.Nodes)
	if !known {
		next.Nodes = slices.Insert(next.Nodes, i, n)
		return &next
	}
	before := &next.Nodes[i]
	n.Returning = before.Gone || before.Returning || before.Draining
	next.Nodes[i] = n
	return &next
}

// Follows reports whether im is the direct successor of before. Any other record is stale or repeated, and is ignored.
func (im *Image) Follows(before *Image) bool { return im.Sequence == before.Sequence+1 }

// Same reports whether two images are equal, apart from their sequence numbers.
func (im *Image) Same(o *Image) bool {
	return slices.EqualFunc(im.Placement, o.Placement, BrokerNode.same) &&
		slices.EqualFunc(im.Nodes, o.Nodes, func(a, b Node) bool { return a.Gone == b.Gone && a.Returning == b.Returning && a.sameAnnouncement(&b) })
}

// Differences describes the settings on which two nodes disagree; it is empty if they agree. A setting that only one of them has belongs
// to a newer release, and does not count.
func Differences(here, there *Node) string {
	var out []string
	for _, a := range here.Settings {
		i, ok := there.findSetting(a.Key)
		if ok && there.Settings[i].Value != a.Value && !mayDiffer(a.Key) {
			out = append(out, fmt.Sprintf("%s is %s on node %d and %s on node %d", a.Key, a.Value, here.ID, there.Settings[i].Value, there.ID))
		}
	}
	return strings.Join(out, ", ")
}

// mayDiffer reports whether the leader's value of a setting applies. Workers rely on those of key ranges across elections.
func mayDiffer(key string) bool {
	return strings.HasPrefix(key, "offset") || strings.HasPrefix(key, "group.") && !strings.HasPrefix(key, "group.keyrange.")
}
