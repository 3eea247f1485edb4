package image

import (
	"math"
	"slices"

	"github.com/coordinatord/coordinatord/keyrange"
)

// cellCount is the number of slots of the model: the last stands for all slots that follow.
const cellCount = 16

type modelCell struct {
	at                  keyrange.Position
	owner               keyrange.Owner
	draining, returning bool
	since, until        int64
}

// modelPart is a partition slot by slot; all of it is said in the dumbest way.
type modelPart struct {
	cells    [cellCount]modelCell
	next     keyrange.Lease // the lowest lease that may be given
	lowSince int64
	plainAt  int64
}

type modelView struct {
	offset     int64
	metadata   string
	commitTime int64
}

type modelMember struct {
	id      string
	plain   bool
	epoch   int32
	applied keyrange.Lease
	workers []WorkerImage
}

// modelGroup is what a group should be after some records.
type modelGroup struct {
	exists, active    bool
	sequence          uint64
	epoch, generation int32
	clock             keyrange.Lease
	next              keyrange.Worker
	members           []*modelMember
	parts             map[int32]*modelPart
	views             map[int32]modelView
}

func (p *modelPart) low() int64 {
	low := int64(math.MaxInt64)
	for _, c := range p.cells {
		low = min(low, c.at.Offset)
	}
	return low
}

func (p *modelPart) uniform() bool {
	return !slices.ContainsFunc(p.cells[:], func(c modelCell) bool { return c.at != p.cells[0].at })
}

// each calls f for the cells of a range.
func (p *modelPart) each(r keyrange.Range, f func(c *modelCell)) {
	for i := range p.cells {
		if r.Has(uint32(i)) {
			f(&p.cells[i])
		}
	}
}

func (p *modelPart) first(is func(c *modelCell) bool) int {
	for i := range p.cells {
		if is(&p.cells[i]) {
			return i
		}
	}
	return -1
}

func (p *modelPart) release(c *modelCell) {
	p.next = max(p.next, c.owner.Lease+1)
	*c = modelCell{at: c.at}
}

func raise(c *modelCell, to keyrange.Position) {
	if c.at.Less(to) {
		c.at = to
	}
}

func (g *modelGroup) member(id string) *modelMember {
	for _, mb := range g.members {
		if mb.id == id {
			return mb
		}
	}
	return nil
}

func (mb *modelMember) number(id string) keyrange.Worker {
	for _, w := range mb.workers {
		if w.ID == id {
			return w.Number
		}
	}
	return 0
}

func (mb *modelMember) has(w keyrange.Worker) bool {
	return slices.ContainsFunc(mb.workers, func(o WorkerImage) bool { return o.Number == w })
}

func (g *modelGroup) known(w keyrange.Worker) bool {
	return slices.ContainsFunc(g.members, func(mb *modelMember) bool { return mb.has(w) })
}

// evict frees what workers hold that nobody declares.
func (g *modelGroup) evict() {
	for _, p := range g.parts {
		for i := range p.cells {
			if c := &p.cells[i]; !c.owner.Free() && !g.known(c.owner.Worker) {
				p.release(c)
			}
		}
	}
}

func (g *modelGroup) show(n int32, now int64, metadata string) {
	p := g.parts[n]
	if before, ok := g.views[n]; !ok || before.offset != p.low() {
		p.lowSince = now
	}
	g.views[n] = modelView{p.low(), metadata, now}
}

func (g *modelGroup) shared(index uint64, r *RangeUpdate) Outcome {
	if r.Sequence != g.sequence+1 || !r.Begin && !g.active {
		return Outcome{Code: CoordinatorNotAvailable, Stale: true}
	}
	g.exists, g.sequence = true, r.Sequence
	if !g.active {
		g.active, g.members, g.epoch = true, nil, max(g.epoch, g.generation)
	}
	for _, id := range r.Removed {
		g.members = slices.DeleteFunc(g.members, func(mb *modelMember) bool { return mb.id == id })
	}
	g.evict()
	for i := range r.Members {
		g.put(&r.Members[i])
	}
	g.epoch = max(g.epoch, r.Generation)
	g.generation = g.epoch
	lease, given := max(keyrange.Lease(index), g.clock+1), false
	for i := range r.Changes {
		given = g.change(&r.Changes[i], lease, r.Time) || given
	}
	if given {
		g.clock = lease
	}
	for _, id := range r.Applied {
		if mb := g.member(id); mb != nil {
			mb.applied = g.clock
		}
	}
	if r.End || len(g.members) == 0 {
		g.end()
	}
	return Outcome{}
}

func (g *modelGroup) end() {
	g.active = false
	for n, p := range g.parts {
		if p.uniform() {
			delete(g.parts, n)
			continue
		}
		for i := range p.cells {
			p.cells[i] = modelCell{at: p.cells[i].at}
		}
		p.next, p.plainAt = 0, -1
	}
}

func (g *modelGroup) put(from *RangeMember) {
	mb, replaced := g.member(from.Member.MemberID), g.member(from.Replaces)
	if mb != nil && replaced != nil && mb != replaced {
		g.members = slices.DeleteFunc(g.members, func(o *modelMember) bool { return o == replaced })
	}
	if mb == nil {
		mb = replaced
	}
	if mb == nil {
		mb = &modelMember{}
		g.members = append(g.members, mb)
	}
	old := mb.workers
	mb.id, mb.plain, mb.epoch, mb.applied, mb.workers = from.Member.MemberID, from.Plain, from.Generation, min(from.Applied, g.clock), nil
	g.epoch = max(g.epoch, from.Generation)
	for _, w := range from.Workers {
		w.Number = 0
		for _, o := range old {
			if o.ID == w.ID {
				w.Number = o.Number
			}
		}
		mb.workers = append(mb.workers, w)
	}
	for i := range mb.workers {
		if mb.workers[i].Number == 0 {
			g.next = max(g.next, 1)
			mb.workers[i].Number = g.next
			g.next++
		}
	}
	g.evict()
}

func (g *modelGroup) change(c *RangeChange, lease keyrange.Lease, now int64) bool {
	p := g.parts[c.Partition]
	if c.Kind == ChangeOpen {
		if p == nil && c.Partition >= 0 {
			g.open(c, now)
		}
		return false
	}
	if p == nil {
		return false
	}
	given := false
	mine := func(cell *modelCell) bool {
		return c.Worker != 0 && cell.owner.Worker == c.Worker && (c.Lease == 0 || cell.owner.Lease == c.Lease)
	}
	if c.Kind == ChangeCarve {
		return p.carve(c, lease)
	}
	if c.Kind == ChangeClose {
		delete(g.parts, c.Partition)
		delete(g.views, c.Partition)
		return false
	}
	moved := false
	next := p.next
	p.each(c.Range, func(cell *modelCell) {
		before := cell.at
		switch {
		case c.Kind == ChangeGrant && cell.owner.Free() && g.known(c.Worker) && lease >= next:
			cell.owner, p.next, given, p.plainAt = keyrange.Owner{Worker: c.Worker, Lease: lease}, max(p.next, lease), true, -1
		case c.Kind == ChangeLower && c.Position.Less(cell.at), c.Kind == ChangeRaise && cell.at.Less(c.Position):
			cell.at = c.Position
		case !mine(cell):
		case c.Kind == ChangeDrain && cell.draining:
			cell.until, cell.returning = c.Until, false
		case c.Kind == ChangeDrain:
			cell.draining, cell.since, cell.until = true, now, c.Until
		case c.Kind == ChangeReturn:
			cell.returning = cell.draining
		case c.Kind == ChangeRelet && (cell.owner.Lease == lease || lease >= p.next):
			given = given || cell.owner.Lease != lease
			*cell = modelCell{at: cell.at, owner: keyrange.Owner{Worker: c.Worker, Lease: lease}}
			p.next = max(p.next, lease)
		case c.Kind == ChangeFree:
			p.release(cell)
		}
		moved = moved || cell.at != before
	})
	if moved {
		g.show(c.Partition, now, "")
	}
	return given
}

func (p *modelPart) carve(c *RangeChange, lease keyrange.Lease) bool {
	if c.Range.Empty() || lease < p.next {
		return false
	}
	whole, owner := true, p.cells[c.Range.Lo].owner
	p.each(c.Range, func(cell *modelCell) { whole = whole && cell.owner == owner })
	if !whole || owner.Free() || owner.Worker != c.Worker || c.Lease != 0 && c.Lease != owner.Lease || owner.Lease == lease {
		return false
	}
	p.each(c.Range, func(cell *modelCell) { cell.owner.Lease = lease })
	p.next = max(p.next, lease)
	return true
}

func (g *modelGroup) open(c *RangeChange, now int64) {
	p := &modelPart{plainAt: -1, lowSince: now}
	at := c.Position
	if v, ok := g.views[c.Partition]; ok {
		at = keyrange.Position{Offset: v.offset, LeaderEpoch: keyrange.NoLeaderEpoch}
		p.lowSince = v.commitTime
	}
	for i := range p.cells {
		p.cells[i].at = at
	}
	g.parts[c.Partition] = p
	if _, ok := g.views[c.Partition]; !ok {
		g.show(c.Partition, now, "")
	}
}
