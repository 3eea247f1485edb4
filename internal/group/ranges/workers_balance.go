package ranges

import (
	"cmp"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/assignment"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/group/loads"
	"github.com/coordinatord/coordinatord/internal/lane/balance"
	"github.com/coordinatord/coordinatord/keyrange"
)

// In a group of workers the balancer decides only when to divide anew. Its measurements then become the assignor's loads and weights, since
// that keeps a worker's ranges together, and knows the hot slots that workers report.

const (
	// loadBins is the length of assignment.Partition.Loads.
	loadBins = 64
	// reweighPause is the least time between two sets of loads. The assignor tolerates more than the balancer, and may move nothing.
	reweighPause = 5 * time.Second
	// weightScale gives small declared weights room for a fraction.
	weightScale = 16
)

// workerBalance has the measurements of the last decision. They stay as they are until the next, so that the target does too.
type workerBalance struct {
	balance.Balancer
	loads  map[layout.Key][]uint64     // nil: even
	speeds map[keyrange.Worker]float64 // see balance.Decision.Speeds
	nextAt time.Duration
	use    balance.Use // as of the last measurement
}

// balancesWorkers reports whether a group has only workers, all with the same topics, and is to be divided by work.
func (g *Group) balancesWorkers() bool {
	return g.Leader.Config.Lanes.Enabled && len(g.workers) > 1 && !g.SplitsByCounts() &&
		!slices.ContainsFunc(g.Members, func(mb *member) bool { return mb.Plain || !slices.Equal(mb.Topics, g.Members[0].Topics) })
}

// balanceWorkers measures the workers after a round of lookups, and reports whether the target has to change.
func (g *Group) balanceWorkers() bool {
	b := &g.work
	if g.Leader.Now < b.nextAt {
		return false
	}
	b.nextAt = g.Leader.Now + layout.LookupInterval/2
	if !g.balancesWorkers() {
		weighed := b.loads != nil
		*b = workerBalance{}
		return weighed
	}
	in, keys := g.workOfWorkers()
	if in == nil {
		return false
	}
	d := b.Step(in)
	b.use = cmp.Or(g.useOfHotSlots(in, keys), b.Use())
	if d == nil {
		cooled := b.loads != nil && b.State() == balance.Cooled
		if cooled { // fewer workers in a partition read it less often
			b.loads, b.speeds = nil, nil
		}
		return cooled
	}
	b.loads, b.speeds = make(map[layout.Key][]uint64, len(keys)), make(map[keyrange.Worker]float64, len(in.Members))
	for i, key := range keys {
		b.loads[key] = in.Columns[i].Loads(g.Leader.Now, loadBins)
	}
	for i, m := range in.Members {
		b.speeds[m.Worker] = d.Speeds[i]
	}
	b.nextAt = g.Leader.Now + reweighPause
	loads.NoticeDivision(g.Group, d, g.workers[d.Worker].ID)
	return true
}

// workOfWorkers returns the balancer's input, and the partition of each column; nil while ranges move.
func (g *Group) workOfWorkers() (in *balance.Input, keys []layout.Key) {
	in = &balance.Input{Now: g.Leader.Now, MaxOwners: max(1, g.Leader.Config.MaxOwners), NoSearch: true}
	for _, mb := range g.Members {
		for _, w := range mb.Workers {
			in.Members = append(in.Members, balance.Member{Worker: w.Number, CommittedAt: g.Leader.Now})
		}
	}
	for _, pi := range g.Image.Ranges.Partitions {
		key := layout.KeyOf(pi)
		if !layout.HasTarget(g.target.Of(key)) {
			continue
		}
		c := balance.Column{Logs: []*balance.Log{loads.Of(g.Group, key)}, Splittable: true}
		for r, owner := range pi.Owners.All() {
			if owner.Free() && len(pi.Unparked(r)) == 0 {
				continue
			}
			if owner.Free() || len(pi.Drains) > 0 {
				return nil, nil
			}
			p := balance.Piece{Range: r, Owner: owner.Worker}
			if !g.lanes.Watcher().AddProgress(&p, key, &balance.Member{CommittedAt: g.Leader.Now}) {
				loads.AddProgress(g.Group, &p, key, g.Leader.Now)
			}
			if g.isHotSlot(key, r) { // its worker's weight allows for it
				p.Next[0], p.Delay = c.Logs[0].End(), 0
			}
			c.Pieces = append(c.Pieces, p)
		}
		in.Columns, keys = append(in.Columns, c), append(keys, key)
	}
	return in, keys
}

func (g *Group) isHotSlot(key layout.Key, r keyrange.Range) bool {
	return r.Size() == 1 && g.hot[hotKey{key, r.Lo}] != nil
}

// useOfHotSlots says that no further worker is of use if only hot slots, which the balancer does not see, have a backlog. Else it is zero.
func (g *Group) useOfHotSlots(in *balance.Input, keys []layout.Key) (use balance.Use) {
	for i, c := range in.Columns {
		for _, p := range c.Pieces {
			if p.Delay > balance.LateAfter+balance.OnTime { // balance.OnTime allows for the commit interval
				return balance.Use{}
			}
			if c.Logs[0].Behind() && g.isHotSlot(keys[i], p.Range) {
				use = balance.Use{Limit: balance.Slow, Members: len(in.Members), Log: c.Logs[0], Range: p.Range}
			}
		}
	}
	return use
}

// weigh replaces the even loads and declared weights of the assignor's input by the measured ones.
func (g *Group) weigh(in *assignment.Input, p *layout.Plan) {
	if g.work.loads == nil || !g.balancesWorkers() {
		return
	}
	for i, key := range p.Parts {
		part := &in.Partitions[i]
		part.Load, part.Loads = 0, g.work.loads[key]
		for _, load := range part.Loads {
			part.Load += load
		}
	}
	var declared []uint32
	for _, w := range in.Workers {
		declared = append(declared, w.Weight)
	}
	slices.Sort(declared)
	for i := range in.Workers {
		w := &in.Workers[i]
		weight := float64(w.Weight)
		if speed := g.work.speeds[w.Worker]; speed > 0 && g.hotShareOf(w.Worker) == 0 {
			weight = speed * float64(declared[len(declared)/2])
		}
		w.Weight = uint32(min(max(1, weightScale*weight), 1<<31))
	}
}
