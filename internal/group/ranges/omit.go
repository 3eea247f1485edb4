package ranges

import (
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/plant"
	"github.com/coordinatord/coordinatord/keyrange"
)

// rejoining is a join of a member that holds ranges in the image.
type rejoining struct {
	in     *joining
	before *image.RangeMember
}

// omissions frees the ranges that rejoining members no longer list, but only under leases that they knew: a delayed frame must not
// free a range that a later response granted.
func (c *composer) omissions() {
	if len(c.rejoins) == 0 {
		return
	}
	by := make(map[keyrange.Worker]*rejoining)
	for i := range c.rejoins {
		for _, w := range c.rejoins[i].before.Workers {
			by[w.Number] = &c.rejoins[i]
		}
	}
	for _, pi := range c.im.Ranges.Partitions {
		if pi.Lanes != nil {
			c.omittedLanes(by, pi)
		}
		for r, owner := range pi.Owners.All() {
			if re := by[owner.Worker]; re != nil && !owner.Free() && (pi.Lanes == nil || !re.before.Plain) {
				c.omitted(re, pi, r, owner)
			}
		}
	}
}

// omitted frees the parts of a range that its holder does not list.
func (c *composer) omitted(re *rejoining, pi *image.PartitionImage, r keyrange.Range, owner keyrange.Owner) {
	in, key := re.in, layout.KeyOf(pi)
	free := func(r keyrange.Range) {
		c.r.Changes = append(c.r.Changes, layout.ChangeOf(image.ChangeFree, key, r, owner.Worker, owner.Lease))
		c.omittedBy[in.id]++
	}
	switch {
	case re.before.Plain && in.consumer:
		if len(pi.Drains) > 0 && in.released.Find(key.Topic, key.Partition) != nil {
			free(r)
		}
	case re.before.Plain && in.Range == nil && !in.Subscription.Cooperative:
		free(r) // an eager member gives up all that it had
		c.gaveUp[in.id] = append(c.gaveUp[in.id], key)
	case re.before.Plain && in.Range == nil:
		if owner.Lease <= re.before.Applied && !owns(in.Subscription.Owned, key) {
			free(r)
		}
	case re.before.Plain || in.Range == nil: // it has changed between plain and range member, and has other workers
	case owner.Lease <= min(in.Range.Applied, re.before.Applied) || plant.DelayedOmission: // it cannot have applied more than it was told
		if in.held == nil {
			in.held = make(map[heldKey][]event.HeldRange, len(in.Range.Held))
			for _, h := range in.Range.Held {
				k := heldKey{h.Topic, h.Partition}
				in.held[k] = append(in.held[k], h)
			}
		}
		unlisted(in.held[heldKey{key.Topic, key.Partition}], r, owner.Lease, free)
	case c.im.Undecided(key.Topic, key.Partition, r) && !listsAny(in.Range.Held, key, r):
		// The member has missed the new lease and dropped the range. Its sync would start it below the position that its transaction
		// may commit. If the frame was only delayed, the loss of the lease fences the member's next transaction.
		free(r)
	}
}

// noteListed remembers the ranges or lanes that a member has listed in its join. It gets none of them anew until it has joined without them.
func (g *Group) noteListed(in *joining) {
	mb := g.ByID[in.id]
	if mb == nil {
		return
	}
	mb.listed, mb.listedNumbers = nil, nil
	if in.Range == nil {
		for i := 0; !in.consumer && in.Subscription.Cooperative && i < len(in.Subscription.Owned); i++ {
			set := &in.Subscription.Owned[i]
			mb.listedNumbers = append(mb.listedNumbers, image.PartitionSet{Topic: strings.Clone(set.Topic), Partitions: slices.Clone(set.Partitions)})
		}
		return
	}
	mb.listed = make(map[heldKey][]event.HeldRange)
	for _, h := range in.Range.Held {
		if i, subscribes := slices.BinarySearch(mb.Topics, h.Topic); subscribes {
			h.Topic = mb.Topics[i] // not the request's memory
			key := heldKey{h.Topic, h.Partition}
			mb.listed[key] = append(mb.listed[key], h)
		}
	}
}

// listsAny reports whether any slot of r is held, under whichever lease.
func listsAny(held []event.HeldRange, key layout.Key, r keyrange.Range) bool {
	return slices.ContainsFunc(held, func(h event.HeldRange) bool {
		return h.Partition == key.Partition && h.Topic == key.Topic && !h.Range.Overlap(r).Empty()
	})
}

// unlisted calls f for the parts of r that are not held under the lease; the ranges are ascending.
func unlisted(held []event.HeldRange, r keyrange.Range, lease keyrange.Lease, f func(keyrange.Range)) {
	at := uint64(r.Lo)
	for i := range held {
		o := held[i].Range.Overlap(r)
		if held[i].Lease != lease || o.Empty() || uint64(o.Hi) < at {
			continue
		}
		if uint64(o.Lo) > at {
			f(keyrange.Range{Lo: uint32(at), Hi: o.Lo - 1})
		}
		at = uint64(o.Hi) + 1
	}
	if at <= uint64(r.Hi) {
		f(keyrange.Range{Lo: uint32(at), Hi: r.Hi})
	}
}

func owns(owned []image.PartitionSet, key layout.Key) bool {
	return slices.ContainsFunc(owned, func(s image.PartitionSet) bool {
		return s.Topic == key.Topic && slices.Contains(s.Partitions, key.Partition)
	})
}
