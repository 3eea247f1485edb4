package nodes

import (
	"cmp"
	"slices"
)

// Presence is what the leader knows of a node.
type Presence uint8

// What a leader can know of a node.
const (
	Unsure  Presence = iota // it has not answered this leader yet, or not for a moment
	Gone                    // it is silent for too long to be told to clients
	Back                    // it answers, but not for long enough to be relied on after it was away
	Settled                 // it answers
)

// Member is a node of the cluster as the leader sees it.
type Member struct {
	ID       uint64
	Presence Presence
}

// Plan returns the image as it should be: without nodes that are no members any more, with those that have gone noted as such,
// and with every broker id advertised by a node that is there and not about to stop, evenly. Brokers are the ids that
// Kafka lists, ascending. An id that Kafka does not list for a while keeps its place, and its part in the balance, until
// something else has to move; a broker that restarts moves nothing. The first placement waits until everybody who is there has said
// so, or is there for long: until then [Image.Advertiser] does without.
func (im *Image) Plan(members []Member, brokers []int32) *Image {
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
		n.Returning = n.Gone || n.Returning && p != Settled
		next.Nodes = append(next.Nodes, n)
	}
	if !slices.ContainsFunc(next.Nodes, func(n Node) bool { return n.takes() }) || slices.ContainsFunc(im.Placement, next.homeless) {
		// What has to move anyway goes to those who have just come back, too: in a rolling restart the last one would have all.
		for i := range next.Nodes {
			next.Nodes[i].Returning = next.Nodes[i].Gone
		}
	}
	if im.Placement == nil && slices.ContainsFunc(members, func(m Member) bool {
		_, said := next.Node(m.ID)
		return !said && (m.Presence == Unsure || m.Presence == Back)
	}) {
		return next
	}
	next.rebalance(im, brokers)
	return next
}

// homeless tells whether a broker id is placed on a node that does not serve any more.
func (im *Image) homeless(p Place) bool {
	n, ok := im.Node(p.Node)
	return !ok || !n.serves()
}

// Forget returns the image without some nodes of the trail of a broker id: clients know better by now.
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
func (im *Image) rebalance(before *Image, brokers []int32) {
	var takers []uint64
	for i := range im.Nodes {
		if im.Nodes[i].takes() {
			takers = append(takers, im.Nodes[i].ID)
		}
	}
	if len(takers) == 0 {
		im.Placement = slices.DeleteFunc(slices.Clone(before.Placement), func(p Place) bool { _, ok := im.Node(p.Node); return !ok })
		return
	}
	all := slices.Clone(brokers)
	for _, p := range before.Placement {
		all = append(all, p.Broker)
	}
	slices.Sort(all)
	all = slices.Compact(all)
	im.Placement = spread(all, takers, before.held)
	if len(brokers) > 0 && !slices.EqualFunc(im.Placement, before.Placement, Place.same) {
		im.Placement = spread(brokers, takers, before.held)
	}
}

// held returns where a broker id is placed, or would be looked for without a place; then its node may be 0.
func (im *Image) held(broker int32) Place {
	p, ok := im.place(broker)
	if !ok {
		n, _ := im.Advertiser(broker)
		p.Node = n.ID
	}
	return p
}

// spread gives each broker id to one of the nodes, and each node as many as any other, or one more. As few ids as that allows
// leave the node that has them now, and where there is a choice they go back to one that had them before.
func spread(brokers []int32, among []uint64, held func(broker int32) Place) []Place {
	out := make([]Place, len(brokers))
	has := make(map[uint64]int, len(among))
	for i, b := range brokers {
		out[i] = held(b)
		has[out[i].Node]++
	}
	// Where the ids do not go up evenly, those that have most keep one more.
	order := slices.Clone(among)
	slices.SortFunc(order, func(a, b uint64) int { return cmp.Or(cmp.Compare(has[b], has[a]), cmp.Compare(a, b)) })
	room := make(map[uint64]int, len(among))
	for i, n := range order {
		room[n] = len(brokers) / len(among)
		if i < len(brokers)%len(among) {
			room[n]++
		}
	}
	var short []uint64 // nodes that will get some
	for _, n := range order {
		if has[n] < room[n] {
			short = append(short, n)
		}
	}
	// The last to stay are those that one of them had before.
	wanted := func(p *Place) bool {
		return slices.ContainsFunc(p.Trail, func(n uint64) bool { return slices.Contains(short, n) })
	}
	moves := make([]bool, len(out))
	for _, last := range []bool{false, true} {
		for i := range out {
			if n := out[i].Node; wanted(&out[i]) == last {
				moves[i] = room[n] == 0
				if !moves[i] {
					room[n]--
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
				if room[n] > 0 && (!back || slices.Contains(out[i].Trail, n)) {
					out[i].move(n)
					room[n]--
					moves[i] = false
					break
				}
			}
		}
	}
	return out
}

// move puts a broker id on another node.
func (p *Place) move(to uint64) {
	trail := slices.DeleteFunc(slices.Clone(p.Trail), func(n uint64) bool { return n == to })
	if i, ok := slices.BinarySearch(trail, p.Node); !ok && p.Node != 0 {
		trail = slices.Insert(trail, i, p.Node)
	}
	p.Node, p.Trail = to, trail
}
