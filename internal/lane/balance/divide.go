package balance

import (
	"cmp"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

const (
	// A division is level once no member's time exceeds the mean by more than a tolerance, or is below levelBelow of it. Near the members'
	// capacity a few percent decide whether one catches up, so the tolerance is then the fine one.
	tolerance     = 0.08
	fineTolerance = 0.025
	nearCapacity  = 0.75
	levelBelow    = 0.75
	// grain is the multiple of the tolerated excess below which a piece is not halved.
	grain = 1.25
	// oneKey is the part of a piece's records above which its heaviest key counts as the only one.
	oneKey = 0.999
)

// item is a piece in a division. Its Owner is the one before the division.
type item struct {
	Piece
	column int
	load   float64 // records that are pending, or arrive within the horizon
	final  bool    // it is known that it cannot be halved
}

// holder is a member in a division.
type holder struct {
	Member
	*member
	speed float64 // the assumed rate; positive
	items []*item
	load  float64

	// Before the division:
	pending, arriving float64
	before            float64 // its time
}

// time returns the seconds of work that the holder has within the horizon.
func (h *holder) time() float64 { return h.load / h.speed }

func byTime(a, b *holder) int { return cmp.Compare(a.time(), b.time()) }

func heavierFirst(a, b *item) int { return cmp.Compare(b.load, a.load) }

// division is a new assignment in the making. It does not change its input.
type division struct {
	*Input
	horizon   time.Duration
	tolerance float64
	holders   []*holder
	free      []*item
	owners    []map[*holder]int // by column: the items of each holder that has any
}

func (d *division) give(h *holder, it *item) {
	h.items = append(h.items, it)
	h.load += it.load
	d.owners[it.column][h]++
}

func (d *division) take(h *holder, it *item) *item {
	i := slices.Index(h.items, it)
	h.items = slices.Delete(h.items, i, i+1)
	h.load = max(0, h.load-it.load)
	owners := d.owners[it.column]
	owners[h]--
	if owners[h] == 0 {
		delete(owners, h)
	}
	return it
}

func (d *division) accepts(h *holder, it *item) bool {
	return it.Range == keyrange.Whole() || d.acceptsPart(h, it.column)
}

func (d *division) acceptsPart(h *holder, column int) bool {
	return !h.WholeOnly && (d.owners[column][h] > 0 || len(d.owners[column]) < d.MaxOwners)
}

func (d *division) placeOf(it *item) place { return place{d.Columns[it.column].Logs[0], it.Range} }

// deal gives the free items, the heaviest first, to the holders that finish them first. It goes beyond the pool only for an item that
// would have no owner.
func (d *division) deal(pool []*holder) {
	slices.SortStableFunc(d.free, heavierFirst)
	d.free = slices.DeleteFunc(d.free, func(it *item) bool {
		best := d.firstToFinish(pool, it)
		if best == nil {
			best = d.firstToFinish(d.holders, it)
		}
		if best != nil {
			d.give(best, it)
		}
		return best != nil
	})
}

func (d *division) firstToFinish(pool []*holder, it *item) (best *holder) {
	cost := func(h *holder) float64 {
		if it.load == 0 { // quiet partitions may wake up together
			return float64(len(h.items))
		}
		return (h.load + it.load) / h.speed
	}
	for _, h := range pool {
		if d.accepts(h, it) && (best == nil || cost(h) < cost(best)) {
			best = h
		}
	}
	return best
}

// level moves work from the busiest holder to the least busy one that can take any. Each move narrows the gap between the two, so it ends.
func (d *division) level(pool []*holder) {
	pool = slices.Clone(pool)
	limited := false // the busiest holder cannot be relieved further, so only a strained one gains by a move
	for len(pool) > 1 && (!limited || slices.ContainsFunc(pool, d.strained)) {
		var load, speed float64
		for _, h := range pool {
			load += h.load
			speed += h.speed
		}
		mean := load / speed
		from := slices.MaxFunc(pool, byTime)
		least := slices.MinFunc(pool, byTime)
		if from.time() <= (1+d.tolerance)*mean && least.time() >= levelBelow*mean {
			return
		}
		// With more members than may share a partition, the mean is out of reach. Aiming at it would cut the partition into crumbs.
		aim := max(mean, d.leastTime(pool, from))
		finest := max(1, grain*d.tolerance*aim*min(speed/float64(len(pool)), 2*from.speed))
		done := aim > mean && from.time() <= (1+d.tolerance)*aim || limited && !d.strained(from)
		if done || !d.move(from, least, aim, finest) && !d.move(from, d.partner(pool, from), aim, finest) {
			pool = slices.DeleteFunc(pool, func(h *holder) bool { return h == from })
			limited = true
		}
	}
}

// leastTime estimates the mean time of the owners of a holder's heaviest column, once that has as many as it may; 0 if all may have a part.
func (d *division) leastTime(pool []*holder, from *holder) float64 {
	if len(d.holders) <= d.MaxOwners || len(from.items) == 0 {
		return 0
	}
	owners := d.owners[slices.MinFunc(from.items, heavierFirst).column]
	var load, speed, all float64
	for _, h := range pool {
		all += h.speed
		if owners[h] > 0 {
			load += h.load
			speed += h.speed
		}
	}
	return load / (speed + float64(d.MaxOwners-len(owners))*all/float64(len(pool)))
}

// strained reports whether a holder has a backlog, or arrivals for more than half of its time.
func (d *division) strained(h *holder) bool {
	return 2*h.time() > d.horizon.Seconds() ||
		slices.ContainsFunc(h.items, func(it *item) bool { return it.Delay > LateAfter || d.Columns[it.column].behind() })
}

// partner returns the holder that would first finish the heaviest item of another, and may have a part of it; the other itself if none may.
func (d *division) partner(pool []*holder, from *holder) *holder {
	best := from
	for _, h := range pool {
		if len(from.items) > 0 && d.acceptsPart(h, from.items[0].column) &&
			(h.load+from.items[0].load)/h.speed < (best.load+from.items[0].load)/best.speed {
			best = h
		}
	}
	return best
}

// move gives away the heaviest item that fits, or else halves one, or else gives away any that narrows the gap. It leaves the items of
// from sorted if it fails.
func (d *division) move(from, to *holder, mean, finest float64) bool {
	slices.SortStableFunc(from.items, heavierFirst)
	gap := (0.99*from.time() - to.time()) * to.speed // a smaller load leaves the receiver less busy than the giver was
	room := min((1+d.tolerance)*mean*to.speed-to.load, from.load-mean*from.speed+finest)
	movable := func(it *item) bool { return it.load > finest/16 && it.load < gap && d.accepts(to, it) }
	if i := slices.IndexFunc(from.items, func(it *item) bool { return movable(it) && it.load <= room }); i >= 0 {
		d.give(to, d.take(from, from.items[i]))
		return true
	}
	if gap > finest/2 && !from.WholeOnly && d.halveAny(from, to, finest) {
		return true
	}
	for _, it := range slices.Backward(from.items) {
		if movable(it) {
			d.give(to, d.take(from, it))
			return true
		}
	}
	return from.WholeOnly && d.passWhole(from, to)
}

// halveAny halves the lightest item above finest. It prefers a partition that is split already, and halves with fixed numbers.
func (d *division) halveAny(from, to *holder, finest float64) bool {
	rank := func(it *item) float64 {
		switch {
		case it.Range == keyrange.Whole():
			return 2 + 1/it.load // the hottest
		case d.Scarce != nil && d.Scarce(it.column, it.Range):
			return 1
		}
		return 0
	}
	var candidates []*item
	for _, it := range slices.Backward(from.items) {
		if it.load > finest && !it.final && d.acceptsPart(to, it.column) {
			candidates = append(candidates, it)
		}
	}
	slices.SortStableFunc(candidates, func(a, b *item) int { return cmp.Compare(rank(a), rank(b)) })
	return slices.ContainsFunc(candidates, func(it *item) bool { return d.halve(from, it, finest/2) })
}

// passWhole gives the heaviest item of a holder that can have no lanes to one that can, halved.
func (d *division) passWhole(from, to *holder) bool {
	if to.WholeOnly || len(from.items) == 0 || from.time() < 2*to.time() {
		return false
	}
	it := from.items[0]
	d.give(to, d.take(from, it))
	if d.halve(to, it, it.load/2) {
		return true
	}
	d.give(from, d.take(to, it))
	return false
}

// divisible reports whether an item has more than so many records beside those of its heaviest key, and its column may be cut further.
func (d *division) divisible(it *item, least float64) bool {
	if it.final || !d.cuttable(it) {
		return false
	}
	heaviest := d.Columns[it.column].heaviest(&it.Piece, d.Now, d.horizon)
	return heaviest < oneKey && (1-heaviest)*it.load > least
}

func (d *division) cuttable(it *item) bool {
	return d.Columns[it.column].Splittable && !it.KeepCut && lane.Halvable(it.Range)
}

// halve cuts an item if it is divisible.
func (d *division) halve(h *holder, it *item, least float64) bool {
	it.final = !d.divisible(it, least) || !d.cut(h, it)
	return !it.final
}

// cut replaces an item by its halves, unless a limit forbids that.
func (d *division) cut(h *holder, it *item) bool {
	if !d.cuttable(it) || d.MaySplit != nil && !d.MaySplit(it.column, it.Range) {
		return false
	}
	low, high := *it, *it
	low.Range, high.Range = lane.Halves(it.Range)
	records := func(it *item) float64 {
		pending, arriving := d.Columns[it.column].records(&it.Piece, d.Now, d.horizon)
		return pending + arriving
	}
	if it.load > 0 {
		low.load *= records(&low) / records(it)
	}
	high.load = max(0, it.load-low.load)
	d.take(h, it)
	d.give(h, &low)
	d.give(h, &high)
	return true
}

// employ gives each holder without a piece the lightest one of the holder with the most: a member has a share also without load.
func (d *division) employ(pool []*holder) {
	for _, h := range pool {
		if len(h.items) > 0 {
			continue
		}
		donors := slices.Clone(pool)
		slices.SortStableFunc(donors, func(a, b *holder) int { return cmp.Compare(len(b.items), len(a.items)) })
		for _, from := range donors {
			if it := d.spare(from, h); it != nil {
				d.give(h, d.take(from, it))
				break
			}
		}
	}
}

// spare returns the lightest item that a holder can give to another, and halves its only one for that; nil if there is none.
func (d *division) spare(from, to *holder) *item {
	if len(from.items) == 1 && !from.WholeOnly && d.acceptsPart(to, from.items[0].column) {
		d.cut(from, from.items[0])
	}
	slices.SortStableFunc(from.items, heavierFirst)
	for i, it := range slices.Backward(from.items) {
		if i > 0 && d.accepts(to, it) {
			return it
		}
	}
	return nil
}

// pieces returns the result, by column.
func (d *division) pieces() [][]lane.Piece {
	out := make([][]lane.Piece, len(d.Columns))
	put := func(items []*item, owner keyrange.Worker) {
		for _, it := range items {
			out[it.column] = append(out[it.column], lane.Piece{Range: it.Range, Owner: owner})
		}
	}
	put(d.free, 0)
	for _, h := range d.holders {
		put(h.items, h.Worker)
	}
	for _, pieces := range out {
		slices.SortFunc(pieces, func(a, b lane.Piece) int { return cmp.Compare(a.Range.Lo, b.Range.Lo) })
	}
	return out
}

// received reports whether a holder has an item that was not its own.
func (h *holder) received() bool {
	return slices.ContainsFunc(h.items, func(it *item) bool { return it.Owner != h.Worker })
}

// where returns the holders that a function accepts.
func (d *division) where(accept func(*holder) bool) []*holder {
	return slices.DeleteFunc(slices.Clone(d.holders), func(h *holder) bool { return !accept(h) })
}

// sharing returns the holders among which work is levelled.
func (d *division) sharing() []*holder {
	return d.where(func(h *holder) bool { return !h.role.apart() && !h.stalled(d.Now) && !h.Absent && !h.fragile() })
}

// fragile reports whether a holder's polls may take so long that a rebalance would remove it, and repeat its records.
func (h *holder) fragile() bool { return h.Patience > 0 && h.busy.span > 0 && h.lastSpan > h.Patience }
