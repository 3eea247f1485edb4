package nodes

import (
	"cmp"
	"slices"
)

// Presence is a node's liveness, as the leader sees it.
type Presence uint8

// The values of Presence.
const (
	Unsure Presence = iota // it has not responded to this leader yet, or has been silent briefly
	Gone                   // it has been silent for too long to be advertised
	Back                   // it responds, but for less than the return delay
	Stable                 // it has responded for at least the return delay
)

// Member is a node of the cluster as the leader sees it.
type Member struct {
	ID       uint64
	Presence Presence
}

// Plan returns the next image. It drops former members, marks silent nodes as gone, and spreads the broker ids evenly over the nodes
// that serve and reach them, within a broker's rack where that has such nodes.
//
// Brokers are the ids that Kafka lists, ascending. An unlisted id keeps its place until another id has to move, so a
// broker's restart moves nothing. The first placement waits until each member has announced itself, or is stable or gone;
// [Image.Advertiser] works without a placement.
func (im *Image) Plan(members []Member, brokers []int32, racks Racks) *Image {
	next := &Image{Sequence: im.Sequence}
	presence := func(id uint64) (Presence, bool) {
		for _, m := range members {
			if m.ID == id {
				return m.Presence, true
			}
		}
		return Gone, false
	}
	for _, n := range im.Nodes {
		p, member := presence(n.ID)
		if !member {
			continue
		}
		n.Gone = p == Gone || n.Gone && p == Unsure
		n.Returning = n.Gone || n.Returning && p != Stable
		next.Nodes = append(next.Nodes, n)
	}
	if !slices.ContainsFunc(next.Nodes, func(n Node) bool { return n.eligible() }) || slices.ContainsFunc(im.Placement, next.orphaned) {
		// Returning nodes also get ids that must move anyway. Otherwise the last node of a rolling restart would hold all ids.
		for i := range next.Nodes {
			next.Nodes[i].Returning = next.Nodes[i].Gone
		}
	}
	if im.Placement == nil && slices.ContainsFunc(members, func(m Member) bool {
		_, announced := next.Node(m.ID)
		return !announced && (m.Presence == Unsure || m.Presence == Back)
	}) {
		return next
	}
	next.rebalance(im, brokers, racks)
	return next
}

// orphaned reports whether a broker id is placed on a node that does not serve it any more.
func (im *Image) orphaned(p BrokerNode) bool {
	n, ok := im.Node(p.Node)
	return !ok || !n.servesBroker(p.Broker)
}

// Forget returns the image with the given nodes removed from the trail of a broker id.
func (im *Image) Forget(broker int32, nodes ...uint64) *Image {
	next := *im
	next.Placement = slices.Clone(im.Placement)
	for i := range next.Placement {
		if p := &next.Placement[i]; p.Broker == broker {
			p.Trail = slices.DeleteFunc(slices.Clone(p.Trail), func(id uint64) bool { return slices.Contains(nodes, id) })
		}
	}
	return &next
}

// rebalance fills in the placement.
func (im *Image) rebalance(before *Image, brokers []int32, racks Racks) {
	var eligible []uint64
	for i := range im.Nodes {
		if im.Nodes[i].eligible() {
			eligible = append(eligible, im.Nodes[i].ID)
		}
	}
	if len(eligible) == 0 {
		im.Placement = slices.DeleteFunc(slices.Clone(before.Placement), func(p BrokerNode) bool { _, ok := im.Node(p.Node); return !ok })
		return
	}
	all := slices.Clone(brokers)
	for _, p := range before.Placement {
		all = append(all, p.Broker)
	}
	slices.Sort(all)
	all = slices.Compact(all)
	im.Placement = im.spreadReachable(all, racks, eligible, before.placeOrDefault)
	if len(brokers) > 0 && !slices.EqualFunc(im.Placement, before.Placement, BrokerNode.same) {
		im.Placement = im.spreadReachable(brokers, racks, eligible, before.placeOrDefault)
	}
}

// placeOrDefault returns the place of a broker id, or the default of [Image.Advertiser] if it has none; the node may then be 0.
func (im *Image) placeOrDefault(broker int32) BrokerNode {
	p, ok := im.place(broker)
	if !ok {
		n, _ := im.Advertiser(broker)
		p.Node = n.ID
	}
	return p
}

// spread divides the broker ids evenly among the nodes and moves as few as possible. A moved id prefers a node of its trail.
func spread(brokers []int32, among []uint64, held func(broker int32) BrokerNode) []BrokerNode {
	out := make([]BrokerNode, len(brokers))
	has := make(map[uint64]int, len(among))
	for i, b := range brokers {
		out[i] = held(b)
		has[out[i].Node]++
	}
	// The remainder of the division stays with the nodes that hold the most ids.
	order := slices.Clone(among)
	slices.SortFunc(order, func(a, b uint64) int { return cmp.Or(cmp.Compare(has[b], has[a]), cmp.Compare(a, b)) })
	quota := make(map[uint64]int, len(among))
	for i, n := range order {
		quota[n] = len(brokers) / len(among)
		if i < len(brokers)%len(among) {
			quota[n]++
		}
	}
	var short []uint64 // nodes below their quota
	for _, n := range order {
		if has[n] < quota[n] {
			short = append(short, n)
		}
	}
	// An id is the first to move if a node that needs ids had it before: clients may still know that address.
	wanted := func(p *BrokerNode) bool {
		return slices.ContainsFunc(p.Trail, func(n uint64) bool { return slices.Contains(short, n) })
	}
	moves := make([]bool, len(out))
	for _, last := range []bool{false, true} {
		for i := range out {
			if n := out[i].Node; wanted(&out[i]) == last {
				moves[i] = quota[n] == 0
				if !moves[i] {
					quota[n]--
				}
			}
		}
	}
	for _, back := range []bool{true, false} {
		for i := range out {
			if !moves[i] {
				continue
			}
			for _, n := range order {
				if quota[n] > 0 && (!back || slices.Contains(out[i].Trail, n)) {
					out[i].move(n)
					quota[n]--
					moves[i] = false
					break
				}
			}
		}
	}
	return out
}

// move puts a broker id on another node.
func (p *BrokerNode) move(to uint64) {
	trail := slices.DeleteFunc(slices.Clone(p.Trail), func(n uint64) bool { return n == to })
	if i, ok := slices.BinarySearch(trail, p.Node); !ok && p.Node != 0 {
		trail = slices.Insert(trail, i, p.Node)
	}
	p.Node, p.Trail = to, trail
}
