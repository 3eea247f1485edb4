package lanes

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/group/loads"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/balance"
	"github.com/coordinatord/coordinatord/keyrange"
)

// topicSetBalance is the part of a topic set that outlives a target.
type topicSetBalance struct {
	balance.Balancer
	// As of the last target:
	pool      []lane.Member // by worker
	divisible int           // co-partitioned sets that may be split to give each member a share
	grain     lane.Grain    // of the last division by slots
	// announced says that the members have been shown the lanes of that grain for a first split, which would wait for finer ones.
	announced bool
	// reclaims counts how often pieces were taken back from absent members since the last measurement.
	reclaims int
}

// balances reports whether the balancers may measure and decide.
func (pl *Planner) balances() bool { return pl.mode.Enabled() && pl.group.Balances() }

// balanceOf returns the balancer of the former topic set with the same first topic, or a new one.
func (pl *Planner) balanceOf(ts *topicSet, former []*topicSet) *topicSetBalance {
	for _, f := range former {
		if f.topics[0].Name == ts.topics[0].Name && pl.balances() {
			return f.balance
		}
	}
	return new(topicSetBalance)
}

// divideByWork keeps a division by work, and renews it for other members or pieces. It returns false if the topic set is divided by slots.
func (pl *Planner) divideByWork(ts *topicSet, b *budget) bool {
	if !pl.group.Balances() {
		return false
	}
	pool := slices.SortedFunc(slices.Values(ts.pool), func(a, b lane.Member) int { return int(a.Worker) - int(b.Worker) })
	reclaimed := pl.reclaim(ts)
	divisible, orphans := 0, false
	employed := make([]bool, len(pool))
	for _, cp := range ts.copartitions {
		divisible += layout.OneIf(ts.splits && cp.crowded && cp.splittable)
		for _, p := range cp.unparked() {
			i, owned := slices.BinarySearchFunc(pool, p.Owner, func(m lane.Member, w keyrange.Worker) int { return int(m.Worker) - int(w) })
			orphans = orphans || !owned
			if owned {
				employed[i] = true
			}
		}
	}
	sameMembers := ts.balance.pool == nil || slices.EqualFunc(pool, ts.balance.pool, func(a, b lane.Member) bool { return a.Worker == b.Worker })
	// Each first commit of a quiet partition makes it divisible, which is no reason to give up a division by work.
	awaited := ts.balance.State() == balance.BySlots || slices.Contains(employed, false)
	rebalances := !sameMembers || awaited && divisible > ts.balance.divisible
	changed := rebalances || orphans || !slices.Equal(pool, ts.balance.pool)
	ts.balance.pool, ts.balance.divisible = pool, divisible
	if !changed || ts.balance.State() == balance.BySlots && (!rebalances || pl.leader.Now >= pl.group.Loads.UnevenUntil) {
		return ts.balance.State() != balance.BySlots
	}
	d := ts.balance.Redivide(pl.workOf(ts, func() *budget { return b }))
	for i := 0; d != nil && i < len(ts.copartitions); i++ {
		ts.copartitions[i].pieces = b.substitute(ts.copartitions[i], d.Pieces[i])
	}
	if d != nil && reclaimed {
		ts.balance.reclaims++
		pl.offer(ts, d, false)
	}
	return d != nil
}

// balance lets the balancers measure and decide, while the group has its target.
func (pl *Planner) balance() {
	if !pl.balances() || pl.host.ReplanIsDue() || pl.leader.Now < pl.balanceAt || pl.probeImminent() || pl.isRetrying() || pl.group.Image.IsPaused() {
		return
	}
	pl.balanceAt = pl.leader.Now + layout.LookupInterval/4
	for _, ts := range pl.topicSets {
		state := ts.balance.State()
		switch {
		case ts.undecided || ts.unsure || ts.gatherings != nil:
		case pl.untaken(ts) != nil:
			pl.host.Replan()
		case pl.holdsTarget(ts):
			pl.balanceTopicSet(ts)
		}
		returns := state != balance.BySlots && ts.balance.State() == balance.BySlots
		if returns || slices.ContainsFunc(ts.copartitions, func(cp *copartitioned) bool { return !cp.crowded && cp.hot != pl.isHot(ts, cp.keys...) }) {
			pl.host.Replan()
		}
	}
}

// holdsTarget reports whether each piece of a topic set is with its owner, and none is being merged.
func (pl *Planner) holdsTarget(ts *topicSet) bool {
	for _, cp := range ts.copartitions {
		for _, key := range cp.keys {
			pi := pl.partitionOf(key)
			if pi == nil || pl.merger.merges[key] != nil || slices.ContainsFunc(pi.Drains, func(d image.DrainImage) bool {
				mb := pl.host.Owner(d.Worker)
				return mb == nil || mb.offer.pledge == nil // a busy member may keep its pledge for minutes
			}) {
				return false
			}
			if slices.ContainsFunc(cp.pieces, func(p lane.Piece) bool { return pi.SoleOwner(p.Range).Worker != p.Owner }) {
				return false
			}
		}
	}
	return true
}

func (pl *Planner) balanceTopicSet(ts *topicSet) {
	var b *budget
	budget := func() *budget { // most steps need none
		if b == nil {
			b = pl.newBudget(ts)
		}
		return b
	}
	ts.balance.reclaims = 0
	d := ts.balance.Step(pl.workOf(ts, budget))
	if d == nil {
		return
	}
	if d.Cause == balance.Futile {
		pl.undoSplits(ts, d.Undo)
		return
	}
	pl.offer(ts, d, true)
	for i, cp := range ts.copartitions {
		for _, key := range cp.keys {
			pl.remembered[key] = budget().substitute(cp, d.Pieces[i])
		}
	}
	pl.host.Replan()
	loads.NoticeDivision(pl.group, d, pl.host.Owner(d.Worker).ID)
}

// undoSplits has the co-partitioned sets of some logs merged. The merge does not wait for the records that the members are buffering.
func (pl *Planner) undoSplits(ts *topicSet, logs []*balance.Log) {
	for _, cp := range ts.copartitions {
		if pl.mode == lane.On && slices.Contains(logs, loads.Of(pl.group, cp.keys[0])) && !slices.Contains(pl.merger.futile, cp.keys[0]) {
			pl.merger.futile = append(pl.merger.futile, cp.keys[0])
			pl.host.Replan()
			pl.leader.Notice(event.Notice{
				Kind: event.WorkDivided, Group: pl.group.Name, Generation: pl.group.Generation, Subject: cp.keys[0].Subject(),
				Reason: "the split of " + cp.keys[0].String() + " only lengthens the wait for commits, and is undone",
			})
		}
	}
}

// grainOf returns how finely some co-partitioned sets are divided by slots. While the members keep up, a lane each is enough, since the
// balancer divides further as soon as one falls behind. The lowest offset of a split partition does not tell a backlog from records in
// the members' buffers, so there the balancer must have seen it.
func (pl *Planner) grainOf(ts *topicSet, copartitions []*copartitioned) lane.Grain {
	if pl.group.SplitsByCounts() || ts.hasWorkers {
		return lane.Even
	}
	known, grain := ts.balance.grain != lane.Coarse || ts.balance.Use().Limit != balance.NoBacklog, lane.Coarse
	for _, cp := range copartitions {
		for _, key := range cp.keys {
			if known || !pl.hasLanes(key) {
				grain = max(grain, loads.Grain(pl.group, key, pl.host.Log(key)))
			}
		}
	}
	if pl.mode != lane.On { // no merge would undo it
		return min(grain, lane.Even)
	}
	return grain
}

// workOf returns the balancer's input for the pieces of a topic set.
func (pl *Planner) workOf(ts *topicSet, budget func() *budget) *balance.Input {
	in := &balance.Input{Now: pl.leader.Now, MaxOwners: max(1, pl.leader.Config.MaxOwners), Members: make([]balance.Member, len(ts.pool))}
	in.AtRate = pl.group.AtRate()
	in.MaySplit = func(i int, r keyrange.Range) bool {
		may := budget().split(ts.copartitions[i], r)
		ts.copartitions[i].limited = ts.copartitions[i].limited || !may
		return may
	}
	in.Scarce = func(i int, r keyrange.Range) bool { return budget().pooled(ts.copartitions[i], r) }
	members := make(map[keyrange.Worker]*balance.Member, len(ts.pool))
	for i, m := range ts.pool {
		in.Members[i] = balance.Member{Worker: m.Worker, WholeOnly: m.WholeOnly, CommittedAt: pl.commitTimeOf(m.Worker)}
		mb := pl.host.Owner(m.Worker)
		in.Members[i].Patience, in.Members[i].Absent = mb.Rebalance, pl.isAbsent(ts, mb)
		members[m.Worker] = &in.Members[i]
	}
	for _, cp := range ts.copartitions {
		out := balance.Column{Splittable: ts.splits && cp.splittable, Limited: cp.limited || (cp.crowded || cp.hot) && !cp.splittable}
		for _, key := range cp.keys {
			out.Logs = append(out.Logs, loads.Of(pl.group, key))
		}
		for _, p := range cp.unparked() {
			piece, owner := balance.Piece{Range: p.Range, Owner: p.Owner}, members[p.Owner]
			if owner == nil {
				owner = new(balance.Member)
			}
			for _, key := range cp.keys {
				if !pl.watcher.AddProgress(&piece, key, owner) {
					loads.AddProgress(pl.group, &piece, key, owner.CommittedAt)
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
	return pl.leader.Now
}

// AddProgress adds one partition to a piece by the last search for its next record, and reports whether there was one. ws may be nil.
func (ws *Watcher) AddProgress(p *balance.Piece, key layout.Key, owner *balance.Member) (searched bool) {
	w := ws.watchAt(key)
	if w == nil {
		return false
	}
	log, pi := loads.Of(ws.group, key), ws.partitionOf(key)
	b, searched := w.backlogs.find(p.Range)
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
	owner.Unknown = owner.Unknown || ws.isOld(b)
	owner.Overhead = max(owner.Overhead, b.Reading.Overhead)
	if mb := ws.host.Owner(p.Owner); mb != nil && mb.Plain {
		owner.CommittedAt = min(owner.CommittedAt, b.CommittedAt)
	}
	return true
}

// isHot reports whether any of some partitions is divided by its work, or has a backlog for which it may be.
func (pl *Planner) isHot(ts *topicSet, keys ...layout.Key) bool {
	return ts.owners > 1 && !pl.group.SplitsByCounts() && pl.mode.Enabled() && slices.ContainsFunc(keys, func(key layout.Key) bool {
		l := loads.Of(pl.group, key)
		return l.Hot() || l.Behind() && pl.leader.Now < pl.group.Loads.UnevenUntil
	})
}

// HighestUse returns the measurement by which a group of so many owners can use most members, or else the given one. others is the number
// of owners that the measurement leaves out. pl may be nil.
func (pl *Planner) HighestUse(use balance.Use, owners int) (_ balance.Use, others int) {
	for i := 0; pl != nil && i < len(pl.topicSets); i++ {
		ts := pl.topicSets[i]
		if u := ts.balance.Use(); u.Members > 0 && u.Members-ts.owners+owners > use.Members+others {
			use, others = u, owners-ts.owners
		}
	}
	return use, others
}
