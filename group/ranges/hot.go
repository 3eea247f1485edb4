package ranges

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/assignment"
	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
)

// evenLoad is the load of a partition of which nothing is known; it is spread evenly.
const evenLoad = 1 << 12

// hotKey names a slot of a partition.
type hotKey struct {
	partKey
	slot uint32
}

// hotSlot is a slot of which its worker says that it takes much of its time.
type hotSlot struct {
	member   string
	worker   keyrange.Worker
	perMille uint16        // at the last report
	since    time.Duration // when the first of these came
	at       time.Duration // when the last one came
	known    bool          // it counts as hot
}

const (
	// hotAfter is for how long a slot must be hot, as a short stall of a process is no reason to move anything.
	hotAfter = 150 * time.Millisecond
	// hotLasts is how long a slot counts as hot of which its worker says nothing more.
	hotLasts = 3 * time.Second
)

// noteLoads takes a member's report of a partition, which may be empty. A slot that is hot in all reports of a while, two
// at least, gets a range of its own with its owner's next sync, so that its neighbours can go elsewhere and it alone stays.
func (g *Group) noteLoads(mb *member, key partKey, loads []keyrange.SlotLoad) {
	pi := g.Image.Ranges.Partition(key.topic, key.id, key.partition)
	if g.Config.HotSlotPerMille <= 0 || pi == nil {
		return
	}
	cooled := func(slot uint32) bool { // well below what makes it hot, or it would be that again with the next report
		return !slices.ContainsFunc(loads, func(l keyrange.SlotLoad) bool {
			return l.Slot == slot && 3*int(l.PerMille) > 2*g.Config.HotSlotPerMille
		})
	}
	for hot, h := range g.hot { // the order is not seen
		silent := len(loads) == 0 && g.Now-h.at < hotLasts // it is not said in each commit
		if hot.partKey == key && h.member == mb.ID && !silent && cooled(hot.slot) {
			delete(g.hot, hot)
			if h.known {
				g.structure++
				g.version++
			}
		}
	}
	const most = 4096 // of hot slots of a group; more are no exception that a range of its own would help
	for _, l := range loads {
		h := g.hot[hotKey{key, l.Slot}]
		if int(l.PerMille) <= g.Config.HotSlotPerMille && (h == nil || h.member != mb.ID || !h.known) || h == nil && len(g.hot) >= most {
			continue
		}
		_, owner := pi.Owners.At(l.Slot)
		if g.workers[owner.Worker] != mb {
			continue
		}
		if h == nil || h.member != mb.ID {
			h = &hotSlot{member: mb.ID, since: g.Now}
			g.hot[hotKey{key, l.Slot}] = h
		}
		full := g.takenBy(owner.Worker) >= allHot
		h.worker, h.perMille, h.at = owner.Worker, l.PerMille, g.Now
		switch {
		case h.known && full != (g.takenBy(owner.Worker) >= allHot):
			g.structure++
			g.version++
		case !h.known && g.Now >= h.since+hotAfter:
			h.known = true
			g.carves[key] = append(g.carves[key], l.Slot)
			g.structure++
			g.version++
			g.Notice(event.Notice{
				Kind: event.SlotIsHot, Group: g.Name, Generation: g.Generation, Member: mb.ID, Count: int(l.PerMille),
				Reason: partText(key) + ": slot " + keyrange.Range{Lo: l.Slot, Hi: l.Slot}.String() + " gets a range of its own",
			})
		}
	}
}

// takenBy is how much of a worker's time its hot slots take, as it said last.
func (g *Group) takenBy(w keyrange.Worker) int {
	sum := 0
	for _, h := range g.hot { // the order is not seen
		if h.known && h.worker == w {
			sum += int(h.perMille)
		}
	}
	return sum
}

// capacity is what a worker has left for slots that are not hot, as a weight for the assignor: the neighbours of a hot slot
// go elsewhere, it stays.
func (g *Group) capacity(weight uint32, busy map[keyrange.Worker]uint64, w keyrange.Worker) uint32 {
	left := 1000 - min(busy[w], allHot)
	return max(1, uint32(uint64(max(1, weight))*left/1000))
}

// allHot is the part of a worker's time, in thousandths, from which on its hot slots leave it nothing for others: a slot
// hangs, or might as well. It gets nothing else then, as whatever it had would hang with it.
const allHot = 950

// eligibleTopics are the topics for which the worker is to be reckoned with: none if its hot slots take all its time, unless a
// topic has no other worker.
func (g *Group) eligibleTopics(mb *member, busy map[keyrange.Worker]uint64, w keyrange.Worker, topics, free []int) []int {
	if busy[w] < allHot || mb.plain {
		return topics
	}
	for _, t := range topics {
		if free[t] == 0 {
			return topics
		}
	}
	return nil
}

// hotLoads sums up, by worker, how much of its time its hot slots take.
func (g *Group) hotLoads(im *image.Group) map[keyrange.Worker]uint64 {
	if len(g.hot) == 0 {
		return nil
	}
	out := make(map[keyrange.Worker]uint64)
	for hot, h := range g.hot { // the order is not seen
		if pi := im.Ranges.Partition(hot.topic, hot.id, hot.partition); pi != nil && h.known {
			if _, owner := pi.Owners.At(hot.slot); !owner.Free() {
				out[owner.Worker] += uint64(h.perMille)
			}
		}
	}
	return out
}

// yielding are the hot slots that go where the assignor says. If those of a worker take all its time together, the one that
// has been hot for longest stays and the others go: they would hold up each other as long as there is something to do.
func (g *Group) yielding(im *image.Group) map[hotKey]bool {
	busy := g.hotLoads(im)
	first := make(map[keyrange.Worker]hotKey)
	out := make(map[hotKey]bool)
	for hot, h := range g.hot { // the order is not seen: earlier orders all of them
		pi := im.Ranges.Partition(hot.topic, hot.id, hot.partition)
		if pi == nil || !h.known {
			continue
		}
		_, owner := pi.Owners.At(hot.slot)
		if owner.Free() || busy[owner.Worker] < allHot {
			continue
		}
		stays, some := first[owner.Worker]
		switch {
		case !some:
			first[owner.Worker] = hot
		case g.earlier(hot, stays):
			first[owner.Worker] = hot
			out[stays] = true
		default:
			out[hot] = true
		}
	}
	return out
}

// earlier orders hot slots by when they became so.
func (g *Group) earlier(a, b hotKey) bool {
	return cmp.Or(
		cmp.Compare(g.hot[a].since, g.hot[b].since), strings.Compare(a.topic, b.topic), slices.Compare(a.id[:], b.id[:]),
		cmp.Compare(a.partition, b.partition), cmp.Compare(a.slot, b.slot),
	) < 0
}

// pin keeps the hot slots of a partition where they are, but for those that yield, whatever the assignor has said of the
// ranges around them.
func (g *Group) pin(key partKey, pi *image.PartitionImage, pieces []assignment.Piece, yields map[hotKey]bool) []assignment.Piece {
	for hot, h := range g.hot { // the order is not seen
		if hot.partKey != key || !h.known || yields[hot] {
			continue
		}
		_, owner := pi.Owners.At(hot.slot)
		if mb := g.workers[owner.Worker]; mb == nil || mb.plain || !slices.Contains(mb.topics, key.topic) {
			continue
		}
		pieces = withSlot(pieces, hot.slot, owner.Worker)
	}
	return pieces
}

// withSlot gives one slot to a worker.
func withSlot(pieces []assignment.Piece, slot uint32, w keyrange.Worker) []assignment.Piece {
	out := make([]assignment.Piece, 0, len(pieces)+2)
	add := func(p assignment.Piece) {
		if n := len(out); n > 0 && out[n-1].Worker == p.Worker {
			out[n-1].Range.Hi = p.Range.Hi
			return
		}
		out = append(out, p)
	}
	for _, p := range pieces {
		if !p.Range.Has(slot) || p.Worker == w {
			add(p)
			continue
		}
		if p.Range.Lo < slot {
			add(assignment.Piece{Range: keyrange.Range{Lo: p.Range.Lo, Hi: slot - 1}, Worker: p.Worker})
		}
		add(assignment.Piece{Range: keyrange.Range{Lo: slot, Hi: slot}, Worker: w})
		if p.Range.Hi > slot {
			add(assignment.Piece{Range: keyrange.Range{Lo: slot + 1, Hi: p.Range.Hi}, Worker: p.Worker})
		}
	}
	return out
}

// scheduleCarves finds who has to sync so that a hot slot gets a range of its own.
func (g *Group) scheduleCarves() {
	for key, slots := range g.carves { // the order is not seen
		pi := g.Image.Ranges.Partition(key.topic, key.id, key.partition)
		slots = slices.DeleteFunc(slots, func(slot uint32) bool {
			if pi == nil || pi.Owners.Len()+2 > g.Config.MaxRanges {
				return true
			}
			r, owner := pi.Owners.At(slot)
			mb := g.workers[owner.Worker]
			if mb == nil || r.Size() == 1 || mb.plain {
				return true // it has one already, or nobody has it
			}
			mb.get = true
			return false
		})
		if len(slots) == 0 {
			delete(g.carves, key)
		} else {
			g.carves[key] = slots
		}
	}
}

// carve gives hot slots of the members that sync a range of their own.
func (c *composer) carve(by map[keyrange.Worker]*syncState, key partKey, pi *image.PartitionImage) {
	room := c.g.Config.MaxRanges - pi.Owners.Len()
	for _, slot := range c.g.carves[key] {
		r, owner := pi.Owners.At(slot)
		st := by[owner.Worker]
		if st == nil || r.Size() == 1 || room < 2 {
			continue
		}
		room -= 2
		c.r.Changes = append(c.r.Changes, changeOf(image.ChangeCarve, key, keyrange.Range{Lo: slot, Hi: slot}, owner.Worker, 0))
		st.changed, st.leased = true, true
	}
}
