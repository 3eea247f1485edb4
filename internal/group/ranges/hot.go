package ranges

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/assignment"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/keyrange"
)

// evenLoad is the default load of a partition; it is spread evenly over the slots.
const evenLoad = 1 << 12

// hotKey names a slot of a partition.
type hotKey struct {
	layout.Key
	slot uint32
}

// hotSlot is a slot that, by its worker's reports, takes much of that worker's time.
type hotSlot struct {
	member     string
	worker     keyrange.Worker
	perMille   uint16        // at the last report
	since      time.Duration // time of the first report
	reportedAt time.Duration // time of the last report
	isHot      bool          // the slot is treated as hot
}

const (
	// hotAfter is for how long a slot must be hot, as a short stall of a process is no reason to move anything.
	hotAfter = 150 * time.Millisecond
	// hotLasts is how long a slot is still treated as hot without a further report.
	hotLasts = 3 * time.Second
)

// noteLoads records a member's load report for a partition, which may be empty. A slot that is hot in all reports for hotAfter, and in
// at least two, gets a range of its own at its owner's next SyncGroup, so that its neighbours can move to other workers.
func (g *Group) noteLoads(mb *member, key layout.Key, loads []keyrange.SlotLoad) {
	pi := g.partitionOf(key)
	if g.Leader.Config.HotSlotPerMille <= 0 || pi == nil || g.lanes.Splits(key, pi) {
		return
	}
	cooled := func(slot uint32) bool { // well below the threshold, or the next report would make it hot again
		return !slices.ContainsFunc(loads, func(l keyrange.SlotLoad) bool {
			return l.Slot == slot && 3*int(l.PerMille) > 2*g.Leader.Config.HotSlotPerMille
		})
	}
	for hot, h := range g.hot { // the order is not seen
		silent := len(loads) == 0 && g.Leader.Now-h.reportedAt < hotLasts // not every commit carries loads
		if hot.Key == key && h.member == mb.ID && !silent && cooled(hot.slot) {
			delete(g.hot, hot)
			if h.isHot {
				g.structure++
				g.version++
			}
		}
	}
	const most = 4096 // hot slots per group; with more, isolating them does not help
	for _, l := range loads {
		h := g.hot[hotKey{key, l.Slot}]
		if int(l.PerMille) <= g.Leader.Config.HotSlotPerMille && (h == nil || h.member != mb.ID || !h.isHot) || h == nil && len(g.hot) >= most {
			continue
		}
		_, owner := pi.Owners.At(l.Slot)
		if g.workers[owner.Worker] != mb {
			continue
		}
		if h == nil || h.member != mb.ID {
			h = &hotSlot{member: mb.ID, since: g.Leader.Now}
			g.hot[hotKey{key, l.Slot}] = h
		}
		full := g.hotShareOf(owner.Worker) >= saturated
		h.worker, h.perMille, h.reportedAt = owner.Worker, l.PerMille, g.Leader.Now
		switch {
		case h.isHot && full != (g.hotShareOf(owner.Worker) >= saturated):
			g.structure++
			g.version++
		case !h.isHot && g.Leader.Now >= h.since+hotAfter:
			h.isHot = true
			g.carves[key] = append(g.carves[key], l.Slot)
			g.structure++
			g.version++
			g.Leader.Notice(event.Notice{
				Kind: event.SlotIsHot, Group: g.Name, Generation: g.Generation, Member: mb.ID, Count: int(l.PerMille), Subject: key.Subject().InSlot(l.Slot),
				Reason: key.String() + ": slot " + keyrange.Range{Lo: l.Slot, Hi: l.Slot}.String() + " gets a range of its own",
			})
		}
	}
}

// hotShareOf returns the share of a worker's time, in thousandths, that its hot slots took in their last reports.
func (g *Group) hotShareOf(w keyrange.Worker) int {
	sum := 0
	for _, h := range g.hot { // the order is not seen
		if h.isHot && h.worker == w {
			sum += int(h.perMille)
		}
	}
	return sum
}

// capacity returns a worker's remaining capacity for slots that are not hot, as a weight for the assignor. The neighbours of a hot
// slot thus move away, while the slot stays.
func (g *Group) capacity(weight uint32, busy map[keyrange.Worker]uint64, w keyrange.Worker) uint32 {
	left := 1000 - min(busy[w], saturated)
	return max(1, uint32(uint64(max(1, weight))*left/1000))
}

// saturated is the share of a worker's time, in thousandths, at which its hot slots saturate it, as when a handler hangs. The worker then
// gets no other slots, as they would hang too.
const saturated = 950

// eligibleTopics returns the topics that the assignor may give the worker: none if its hot slots saturate it, unless a topic has no
// other worker.
func (g *Group) eligibleTopics(mb *member, busy map[keyrange.Worker]uint64, w keyrange.Worker, topics, free []int) []int {
	if busy[w] < saturated || mb.Plain {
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
		if pi := im.Ranges.Partition(hot.Topic, hot.ID, hot.Partition); pi != nil && h.isHot {
			if _, owner := pi.Owners.At(hot.slot); !owner.Free() {
				out[owner.Worker] += uint64(h.perMille)
			}
		}
	}
	return out
}

// yielding returns the hot slots that the assignor may move. If a worker's hot slots together saturate it, the one that has been hot
// for longest stays and the others move: they would otherwise delay each other as long as they have records.
func (g *Group) yielding(im *image.Group) map[hotKey]bool {
	busy := g.hotLoads(im)
	first := make(map[keyrange.Worker]hotKey)
	out := make(map[hotKey]bool)
	for hot, h := range g.hot { // the order is not seen: earlier is a total order
		pi := im.Ranges.Partition(hot.Topic, hot.ID, hot.Partition)
		if pi == nil || !h.isHot {
			continue
		}
		_, owner := pi.Owners.At(hot.slot)
		if owner.Free() || busy[owner.Worker] < saturated {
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

// earlier orders hot slots by when they became hot.
func (g *Group) earlier(a, b hotKey) bool {
	return cmp.Or(
		cmp.Compare(g.hot[a].since, g.hot[b].since), strings.Compare(a.Topic, b.Topic), slices.Compare(a.ID[:], b.ID[:]),
		cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.slot, b.slot),
	) < 0
}

// pin keeps the hot slots of a partition with their owners, except those that yield, however the assignor has placed the ranges around
// them.
func (g *Group) pin(key layout.Key, pi *image.PartitionImage, pieces []assignment.Piece, yields map[hotKey]bool) []assignment.Piece {
	for hot, h := range g.hot { // the order is not seen
		if hot.Key != key || !h.isHot || yields[hot] {
			continue
		}
		_, owner := pi.Owners.At(hot.slot)
		if mb := g.workers[owner.Worker]; mb == nil || mb.Plain || !slices.Contains(mb.Topics, key.Topic) {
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

// scheduleCarves marks the members that must sync so that a hot slot gets a range of its own.
func (g *Group) scheduleCarves() {
	for key, slots := range g.carves { // the order is not seen
		pi := g.partitionOf(key)
		slots = slices.DeleteFunc(slots, func(slot uint32) bool {
			if pi == nil || pi.Owners.Len()+2 > g.Leader.Config.MaxRanges {
				return true
			}
			r, owner := pi.Owners.At(slot)
			mb := g.workers[owner.Worker]
			if mb == nil || r.Size() == 1 || mb.Plain {
				return true // it has its own range already, or is unassigned
			}
			mb.CanAcquire = true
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
func (c *composer) carve(by map[keyrange.Worker]*syncState, key layout.Key, pi *image.PartitionImage) {
	spare := c.g.Leader.Config.MaxRanges - pi.Owners.Len()
	for _, slot := range c.g.carves[key] {
		r, owner := pi.Owners.At(slot)
		st := by[owner.Worker]
		if st == nil || r.Size() == 1 || spare < 2 {
			continue
		}
		spare -= 2
		c.r.Changes = append(c.r.Changes, layout.ChangeOf(image.ChangeCarve, key, keyrange.Range{Lo: slot, Hi: slot}, owner.Worker, 0))
		st.changed, st.leased = true, true
	}
}
