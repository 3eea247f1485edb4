package ranges

import (
	"slices"

	"github.com/coordinatord/coordinatord/assignment"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/keyrange"
)

// plan recomputes the target if its inputs have changed. It adopts the target for revoking ranges from live workers at most once per
// RebalancePause, so a burst of joins moves a slot a bounded number of times.
func (g *Group) plan() {
	g.followPause()
	if g.topics != g.Leader.Durable.TopicChanges() {
		if !slices.Equal(g.knownTopics(), g.targetTopics) {
			g.structure++
			if g.target != nil {
				g.securing.NoteRebalance(g.Leader.Now)
			}
		}
		g.topics = g.Leader.Durable.TopicChanges()
	}
	if parks := g.Image.Ranges.ParkChanges(); g.lanes.TargetExpired() || g.parks != parks {
		g.parks = parks
		g.structure++
	}
	if step := g.LaneState.OrderStep(g.Name); g.orderStep != step {
		g.orderStep = step
		g.structure++
	}
	if g.target == nil || g.planned != g.structure {
		g.planned = g.structure
		g.targetTopics = g.knownTopics()
		g.updateLaneState()
		in, p := g.planInput()
		p.Pieces = g.divide(in)
		g.pinHot(p)
		g.lanes.Plan(p)
		g.withholdParks(p)
		g.withholdAll(p)
		g.target = p
		g.version++
	}
	if g.orderStep == kind.OrderAdopts {
		g.LaneState.AdoptOrder(g.Name)
	}
	if g.adopted != g.target && g.Leader.Now >= g.roundAt {
		if g.takesFromLiveWorker(g.target) {
			g.roundAt = g.Leader.Now + g.Leader.Config.RebalancePause
		}
		g.adopted = g.target
		g.version++
	}
}

// pinHot keeps hot slots where they are, except in partitions that go to a plain member as a whole.
func (g *Group) pinHot(p *layout.Plan) {
	if len(g.hot) == 0 {
		return
	}
	yields := g.yielding(g.Image)
	for i, key := range p.Parts {
		pi := g.partitionOf(key)
		if pi == nil || len(p.Pieces[i]) == 0 {
			continue
		}
		if mb := g.workers[p.Pieces[i][0].Worker]; mb != nil && mb.Plain {
			continue
		}
		p.Pieces[i] = g.pin(key, pi, p.Pieces[i], yields)
	}
}

// divide calls the assignor. Without one (key ranges were disabled after the group was created), all ranges stay where they are.
func (g *Group) divide(in *assignment.Input) [][]assignment.Piece {
	if g.Leader.Config.Assign != nil {
		return g.Leader.Config.Assign(in).Partitions
	}
	out := make([][]assignment.Piece, len(in.Partitions))
	for i := range in.Partitions {
		out[i] = in.Partitions[i].Now
	}
	return out
}

// takesFromLiveWorker reports whether a plan revokes from a live worker a range that is not draining yet.
func (g *Group) takesFromLiveWorker(p *layout.Plan) bool {
	for i, key := range p.Parts {
		pi := g.partitionOf(key)
		if pi == nil {
			continue
		}
		found := false
		layout.Overlay(pi, p.Pieces[i], func(r keyrange.Range, owner keyrange.Owner, target keyrange.Worker) {
			if !found && !owner.Free() && owner.Worker != target {
				g.undrained(key, pi, r, func(keyrange.Range) { found = true })
			}
		})
		if found {
			return true
		}
	}
	return false
}

// planInput builds the assignor's input.
func (g *Group) planInput() (*assignment.Input, *layout.Plan) {
	im := g.Image
	in := &assignment.Input{MaxOwners: max(1, g.Leader.Config.MaxOwners), Take: g.Leader.Config.PlainJoin == kind.PlainTake}
	in.Topics = g.planTopics()
	in.Workers = make([]assignment.Worker, 0, len(g.workers))
	busy := g.hotLoads(im)
	subscribed := make([][]int, len(g.Members))
	free := make([]int, len(in.Topics)) // unsaturated workers, by topic
	for k, mb := range g.Members {
		for _, name := range mb.Topics {
			if i, ok := slices.BinarySearch(in.Topics, name); ok && !g.AwaitsOrder(mb.Plain) {
				subscribed[k] = append(subscribed[k], i)
			}
		}
		for _, w := range mb.Workers {
			if busy[w.Number] < saturated && !mb.Plain {
				for _, t := range subscribed[k] {
					free[t]++
				}
			}
		}
	}
	for k, mb := range g.Members {
		for _, w := range mb.Workers {
			name := w.ID
			if mb.Plain {
				name = mb.ID
			}
			in.Workers = append(in.Workers, assignment.Worker{
				Worker: w.Number, Name: name, Weight: g.capacity(w.Weight, busy, w.Number), Whole: mb.Plain,
				Topics: g.eligibleTopics(mb, busy, w.Number, subscribed[k], free),
			})
		}
	}
	p, holdings := &layout.Plan{}, g.Holdings()
	for i, name := range in.Topics {
		t := g.Leader.Durable.Topic(name)
		g.notePartitionCount(t, im)
		in.Partitions, p.Parts = slices.Grow(in.Partitions, int(t.Partitions)), slices.Grow(p.Parts, int(t.Partitions))
		for n := range t.Partitions {
			key := layout.NewKey(t.Name, t.ID, n)
			if !holdings.Has(t.Name, t.ID, n) && !inUse(im.Ranges.Partition(t.Name, t.ID, n)) {
				continue // a member at Kafka may have it
			}
			if s := g.starts[key]; s != nil && s.none && im.Ranges.Partition(t.Name, t.ID, n) == nil {
				if _, ok := g.startOf(key); !ok {
					continue // it has no start offset, and the reset policy is none
				}
			}
			_, backingOff := g.backoff[key]
			part := assignment.Partition{Topic: i, Partition: n, Shared: backingOff, Load: evenLoad}
			if pi := im.Ranges.Partition(t.Name, t.ID, n); pi != nil {
				part.Now = currentPieces(pi)
				g.fillParks(&part, pi)
			}
			in.Partitions = append(in.Partitions, part)
			p.Parts = append(p.Parts, key)
		}
	}
	p.Index = make(map[layout.Key]int, len(p.Parts))
	for i, key := range p.Parts {
		p.Index[key] = i
	}
	g.weigh(in, p)
	g.keepForEager(in, p)
	return in, p
}

// inUse reports whether a partition has an owner, lanes or parked keys. pi may be nil.
func inUse(pi *image.PartitionImage) bool {
	return pi != nil && (pi.Owners.Len() > 0 || pi.Lanes != nil || pi.HasParks())
}

// HoldingsChanged plans again if the target lacks a partition that may now be assigned. On Kafka it would have caused a rebalance too.
func (g *Group) HoldingsChanged() {
	if g.target == nil {
		return
	}
	holdings := g.Holdings()
	for _, t := range g.targetTopics {
		for n := range t.partitions {
			if _, planned := g.target.Index[layout.NewKey(t.name, t.id, n)]; !planned && holdings.Has(t.name, t.id, n) {
				g.structure++
				g.securing.NoteRebalance(g.Leader.Now)
				g.Proceed()
				return
			}
		}
	}
}

// knownTopic is the topic metadata on which the target depends.
type knownTopic struct {
	name       string
	id         image.TopicID
	partitions int32
}

// knownTopics returns the metadata of the group's topics.
func (g *Group) knownTopics() []knownTopic {
	names := g.planTopics()
	out := make([]knownTopic, len(names))
	for i, name := range names {
		t := g.Leader.Durable.Topic(name)
		out[i] = knownTopic{name: t.Name, id: t.ID, partitions: t.Partitions}
	}
	return out
}

// planTopics lists the known topics that a member subscribes to or that have a frontier.
func (g *Group) planTopics() []string {
	var names []string
	add := func(name string) {
		if n := len(names); n > 0 && names[n-1] == name {
			return
		}
		if t := g.Leader.Durable.Topic(name); t.Exists() {
			names = append(names, t.Name)
		}
	}
	for _, mb := range g.Members {
		for _, name := range mb.Topics {
			add(name)
		}
	}
	last := ""
	for _, pi := range g.Image.Ranges.Partitions {
		if pi.Topic != last {
			last = pi.Topic
			add(pi.Topic)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// currentPieces converts a partition's ownership to the assignor's input. Draining ranges count as unassigned, so that the target
// completes the moves in progress instead of cancelling them half way.
func currentPieces(pi *image.PartitionImage) []assignment.Piece {
	var out []assignment.Piece
	add := func(r keyrange.Range, w keyrange.Worker) {
		if n := len(out); n > 0 && out[n-1].Worker == w {
			out[n-1].Range.Hi = r.Hi // the assignor does not care about leases
			return
		}
		out = append(out, assignment.Piece{Range: r, Worker: w})
	}
	drains := pi.Drains
	for r, owner := range pi.Owners.All() {
		from := uint64(r.Lo)
		for len(drains) > 0 && drains[0].Range.Lo <= r.Hi {
			d, returning := drains[0].Range, drains[0].Returning
			drains = drains[1:]
			if returning {
				continue // it stays with its owner
			}
			if from < uint64(d.Lo) {
				add(keyrange.Range{Lo: uint32(from), Hi: d.Lo - 1}, owner.Worker)
			}
			add(d, 0)
			from = uint64(d.Hi) + 1
		}
		if from <= uint64(r.Hi) {
			add(keyrange.Range{Lo: uint32(from), Hi: r.Hi}, owner.Worker)
		}
	}
	return out
}

// keepForEager treats the partitions that an eager member gave up with its join as still its own until it syncs, so that it gets them
// back unless they are to move.
func (g *Group) keepForEager(in *assignment.Input, p *layout.Plan) {
	for _, mb := range g.Members {
		if len(mb.gaveUp) == 0 || len(mb.Workers) != 1 {
			continue
		}
		for _, key := range mb.gaveUp {
			i, ok := p.Index[key]
			if ok && (len(in.Partitions[i].Now) == 0 || len(in.Partitions[i].Now) == 1 && in.Partitions[i].Now[0].Worker == 0) {
				in.Partitions[i].Now = []assignment.Piece{{Range: keyrange.Whole(), Worker: mb.Workers[0].Number}}
			}
		}
	}
}

// firstDrain returns the first drain of a partition that ends at the slot or above.
func firstDrain(pi *image.PartitionImage, slot uint32) int {
	i, _ := slices.BinarySearchFunc(pi.Drains, slot, func(d image.DrainImage, slot uint32) int {
		if d.Range.Hi < slot {
			return -1
		}
		return 1
	})
	return i
}

// undrained calls f for the parts of r that are not draining yet, or drain to an outdated offset. A returning range is not draining.
func (g *Group) undrained(key layout.Key, pi *image.PartitionImage, r keyrange.Range, f func(keyrange.Range)) {
	h := g.handovers[key]
	at := uint64(r.Lo)
	for i := firstDrain(pi, r.Lo); i < len(pi.Drains) && pi.Drains[i].Range.Lo <= r.Hi; i++ {
		d := &pi.Drains[i]
		if d.Returning || h.outdates(d) {
			continue
		}
		o := d.Range.Overlap(r)
		if uint64(o.Lo) > at {
			f(keyrange.Range{Lo: uint32(at), Hi: o.Lo - 1})
		}
		at = uint64(o.Hi) + 1
	}
	if at <= uint64(r.Hi) {
		f(keyrange.Range{Lo: uint32(at), Hi: r.Hi})
	}
}
