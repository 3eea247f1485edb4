package lanes

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/group/internal/layout"
	"github.com/coordinatord/coordinatord/group/internal/loads"
	"github.com/coordinatord/coordinatord/internal/balance"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

// classBalance is the part of a class that outlives a target.
type classBalance struct {
	balance.Balancer
	// As of the last target:
	pool      []lane.Member // by worker
	divisible int           // columns that may be split to give each member a share
}

// balanceOf returns the balancer of the former class with the same first topic, or a new one.
func (pl *Planner) balanceOf(c *class, former []*class) *classBalance {
	for _, f := range former {
		if f.topics[0].Name == c.topics[0].Name && pl.mode.Enabled() {
			return f.balance
		}
	}
	return new(classBalance)
}

// divideByWork keeps a division by work, and renews it for other members or pieces. It returns false if the class is divided by slots.
func (pl *Planner) divideByWork(c *class, b *budget) bool {
	pool := slices.SortedFunc(slices.Values(c.pool), func(a, b lane.Member) int { return int(a.Worker) - int(b.Worker) })
	divisible, orphans := 0, false
	employed := make([]bool, len(pool))
	for _, col := range c.columns {
		divisible += layout.OneIf(c.splits && col.crowded && col.splittable)
		for _, p := range col.unparked() {
			i, owned := slices.BinarySearchFunc(pool, p.Owner, func(m lane.Member, w keyrange.Worker) int { return int(m.Worker) - int(w) })
			orphans = orphans || !owned
			if owned {
				employed[i] = true
			}
		}
	}
	sameMembers := c.balance.pool == nil || slices.EqualFunc(pool, c.balance.pool, func(a, b lane.Member) bool { return a.Worker == b.Worker })
	// Each first commit of a quiet partition makes it divisible, which is no reason to give up a division by work.
	awaited := c.balance.State() == balance.BySlots || slices.Contains(employed, false)
	rebalances := !sameMembers || awaited && divisible > c.balance.divisible
	changed := rebalances || orphans || !slices.Equal(pool, c.balance.pool)
	c.balance.pool, c.balance.divisible = pool, divisible
	if !changed || c.balance.State() == balance.BySlots && (!rebalances || pl.Now >= pl.Loads.UnevenUntil) {
		return c.balance.State() != balance.BySlots
	}
	d := c.balance.Redivide(pl.workOf(c, func() *budget { return b }))
	for i := 0; d != nil && i < len(c.columns); i++ {
		c.columns[i].pieces = b.substitute(c.columns[i], d.Pieces[i])
	}
	return d != nil
}

// balance lets the balancers measure and decide, while the group has its target.
func (pl *Planner) balance() {
	if !pl.mode.Enabled() || pl.host.ReplanIsDue() || pl.Now < pl.balanceAt || pl.probeImminent() {
		return
	}
	pl.balanceAt = pl.Now + layout.LookupInterval/4
	for _, c := range pl.classes {
		state := c.balance.State()
		if !c.undecided && !c.unsure && pl.holdsTarget(c) {
			pl.balanceClass(c)
		}
		returns := state != balance.BySlots && c.balance.State() == balance.BySlots
		if returns || slices.ContainsFunc(c.columns, func(col *column) bool { return !col.crowded && col.hot != pl.isHot(c, col.keys...) }) {
			pl.host.Replan()
		}
	}
}

// holdsTarget reports whether each piece of a class is with its owner, and none is being merged.
func (pl *Planner) holdsTarget(c *class) bool {
	for _, col := range c.columns {
		for _, key := range col.keys {
			pi := pl.partitionOf(key)
			if pi == nil || pl.merger.merges[key] != nil || len(pi.Drains) > 0 {
				return false
			}
			if slices.ContainsFunc(col.pieces, func(p lane.Piece) bool { return pi.SoleOwner(p.Range).Worker != p.Owner }) {
				return false
			}
		}
	}
	return true
}

func (pl *Planner) balanceClass(c *class) {
	var b *budget
	budget := func() *budget { // most steps need none
		if b == nil {
			b = pl.newBudget(c)
		}
		return b
	}
	d := c.balance.Step(pl.workOf(c, budget))
	if d == nil {
		return
	}
	for i, col := range c.columns {
		for _, key := range col.keys {
			pl.remember(key, budget().substitute(col, d.Pieces[i]))
		}
	}
	pl.host.Replan()
	loads.NoticeDivision(pl.Group, d, pl.host.Owner(d.Worker).ID)
}

// workOf returns the balancer's input for the pieces of a class.
func (pl *Planner) workOf(c *class, budget func() *budget) *balance.Input {
	in := &balance.Input{Now: pl.Now, MaxOwners: max(1, pl.Config.MaxOwners), Members: make([]balance.Member, len(c.pool))}
	in.MaySplit = func(i int, r keyrange.Range) bool {
		may := budget().split(c.columns[i], r)
		c.columns[i].limited = c.columns[i].limited || !may
		return may
	}
	in.Scarce = func(i int, r keyrange.Range) bool { return budget().pooled(c.columns[i], r) }
	members := make(map[keyrange.Worker]*balance.Member, len(c.pool))
	for i, m := range c.pool {
		in.Members[i] = balance.Member{Worker: m.Worker, WholeOnly: m.WholeOnly, CommittedAt: pl.commitTimeOf(m.Worker)}
		in.Members[i].Patience = pl.host.Owner(m.Worker).Rebalance
		members[m.Worker] = &in.Members[i]
	}
	for _, col := range c.columns {
		out := balance.Column{Splittable: c.splits && col.splittable, Limited: col.limited || (col.crowded || col.hot) && !col.splittable}
		for _, key := range col.keys {
			out.Logs = append(out.Logs, loads.Of(pl.Group, key))
		}
		for _, p := range col.unparked() {
			piece, owner := balance.Piece{Range: p.Range, Owner: p.Owner}, members[p.Owner]
			if owner == nil {
				owner = new(balance.Member)
			}
			for _, key := range col.keys {
				if !pl.watcher.AddProgress(&piece, key, owner) {
					loads.AddProgress(pl.Group, &piece, key, owner.CommittedAt)
				}
			}
			out.Pieces = append(out.Pieces, piece)
		}
		in.Columns = append(in.Columns, out)
	}
	return in
}

// commitTimeOf returns when an owner has last committed. Workers commit all the time.
func (pl *Planner) commitTimeOf(w keyrange.Worker) time.Duration {
	if mb := pl.host.Owner(w); mb != nil && mb.Plain {
		return mb.CommittedAt
	}
	return pl.Now
}

// AddProgress adds one partition to a piece by the last search for its next record, and reports whether there was one.
func (ws *Watcher) AddProgress(p *balance.Piece, key layout.Key, owner *balance.Member) (searched bool) {
	w := ws.watchAt(key)
	if w == nil {
		return false
	}
	log, pi := loads.Of(ws.Group, key), ws.partitionOf(key)
	b, searched := w.backlogs[p.Range]
	if !searched || pi == nil || !ws.hasCommit(key) {
		return false
	}
	next := b.Next.Offset
	if b.atEnd || b.WantsAgeAfter && b.AgeAfter == 0 && next == b.From { // some clients have processed the record at their offset
		next = max(next, log.End())
	}
	p.KeepCut = p.KeepCut || ws.mayNoteProgress(pi, p.Range) // the halves would repeat the records that its metadata notes
	delay, _ := ws.Lateness(key, p.Range)
	p.Next = append(p.Next, next)
	p.Delay = max(p.Delay, delay)
	p.ManyKeys = p.ManyKeys || b.ManyKeys
	owner.Unknown = owner.Unknown || ws.isOld(&b)
	if mb := ws.host.Owner(p.Owner); mb != nil && mb.Plain {
		owner.CommittedAt = min(owner.CommittedAt, b.CommittedAt)
	}
	return true
}

// isHot reports whether any of some partitions is divided by its work, or has a backlog for which it may be.
func (pl *Planner) isHot(c *class, keys ...layout.Key) bool {
	return c.owners > 1 && !pl.Config.SplitByCounts && pl.mode.Enabled() && slices.ContainsFunc(keys, func(key layout.Key) bool {
		l := loads.Of(pl.Group, key)
		return l.Hot() || l.Behind() && pl.Now < pl.Loads.UnevenUntil
	})
}

// HighestUse returns the measurement by which a group of so many owners can use most members, or else the given one. others is the number
// of owners that the measurement leaves out. pl may be nil.
func (pl *Planner) HighestUse(use balance.Use, owners int) (_ balance.Use, others int) {
	for i := 0; pl != nil && i < len(pl.classes); i++ {
		c := pl.classes[i]
		if u := c.balance.Use(); u.Members > 0 && u.Members-c.owners+owners > use.Members+others {
			use, others = u, owners-c.owners
		}
	}
	return use, others
}
