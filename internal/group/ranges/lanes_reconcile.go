package ranges

import (
	"slices"

	"github.com/coordinatord/coordinatord/assignment"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/lanes"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/keyrange"
)

// awaitsStart reports whether a partition has no commit although a worker subscribes to it, which needs a start offset.
func (g *Group) awaitsStart(key layout.Key, pi *image.PartitionImage) bool {
	return g.Image.Uncommitted(pi) && !g.lanes.OpensUncommitted(key) && slices.ContainsFunc(g.Members, func(mb *member) bool {
		return !mb.Plain && slices.Contains(mb.Topics, key.Topic)
	})
}

// eachWorkerMove visits the steps of the workers in a laned partition. A lane has one offset, so a worker first brings its part of a future
// lane up to the highest.
func (g *Group) eachWorkerMove(key layout.Key, pi *image.PartitionImage, pieces []assignment.Piece, ready bool, m *lanes.Moves) {
	layout.Overlay(pi, pieces, func(r keyrange.Range, owner keyrange.Owner, target keyrange.Worker) {
		from, to := g.workers[owner.Worker], g.workers[target]
		switch {
		case owner.Free():
			if to != nil && !to.Plain && g.logVerified(key, pi) && !g.awaitsTransaction(key, r) {
				m.Grant(to.shared(), target, r)
			}
		case from == nil || from.Plain:
		default:
			m.Holds(from.shared())
			if target == owner.Worker || !ready {
				return
			}
			until := int64(-1)
			if to != nil && to.Plain {
				i := slices.IndexFunc(pieces, func(p assignment.Piece) bool { return p.Range.Has(r.Lo) })
				high, _ := pi.Frontier.High(pieces[i].Range)
				until = high.Offset
			}
			g.eachToRevoke(key, pi, r, owner.Worker, func(part keyrange.Range) {
				if d := pi.DrainAt(part.Lo); d == nil || d.Returning {
					m.Revoke(from.shared(), owner.Worker, part, until)
				}
			})
		}
	})
}

// reconcileLanes is reconcilePartition for a laned partition.
func (g *Group) reconcileLanes(key layout.Key, pi *image.PartitionImage, pieces []assignment.Piece, hasWorkers bool) {
	moves := lanes.Moves{
		Holds:   func(mb *sharedMember) { mb.Holds = true },
		Revoke:  func(mb *sharedMember, _ keyrange.Worker, _ keyrange.Range, _ int64) { mb.MustRevoke = true },
		Grant:   func(mb *sharedMember, _ keyrange.Worker, _ keyrange.Range) { mb.CanAcquire = true },
		Awaits:  func(*sharedMember) {},
		Refresh: func(mb *sharedMember) { mb.CanAcquire = true },
	}
	moves.Workers = func(ready bool) {
		if hasWorkers {
			g.eachWorkerMove(key, pi, pieces, ready, &moves)
		}
	}
	g.lanes.ReconcilePartition(key, pi, pieces, &moves)
}

// syncLanes is syncPartition for a laned partition.
func (c *composer) syncLanes(by map[keyrange.Worker]*syncState, key layout.Key, pi *image.PartitionImage, pieces []assignment.Piece) {
	if !concernsAny(by, pi, pieces) && !c.g.lanes.IsChallenged(key) {
		return
	}
	stateOf := func(mb *sharedMember) *syncState { return by[mb.Workers[0].Number] }
	moves := lanes.Moves{
		Holds: func(mb *sharedMember) {
			if st := stateOf(mb); st != nil {
				st.holds = true
			}
		},
		Revoke: func(mb *sharedMember, w keyrange.Worker, r keyrange.Range, until int64) {
			if st := stateOf(mb); st != nil && (!mb.Plain || mb.Cooperative) { // an eager member releases everything when it rejoins
				c.drain(st, key, r, w, c.keepTruncation(key, r, until))
			}
		},
		Grant: func(mb *sharedMember, w keyrange.Worker, r keyrange.Range) {
			st, before := stateOf(mb), len(c.r.Changes)
			if st == nil {
				return
			}
			if n, ok := lanes.NumberOf(c.g.Group, key, r); ok && owns(st.mb.listedNumbers, layout.NewKey(key.Topic, key.ID, n)) {
				return // the number is that of a deleted topic's lane, whose position the member would keep
			}
			c.grant(st, key, r, w)
			if len(c.r.Changes) == before || !mb.Plain {
				return
			}
			c.r.Changes[before].Position = c.g.logs[key].endPosition()
			if pi.Lanes == nil && c.im.Uncommitted(pi) {
				split := c.r.Changes[before]
				split.Kind = image.ChangeSplitEmpty
				c.r.Changes = slices.Insert(c.r.Changes, before, split)
			}
		},
		Awaits: func(mb *sharedMember) {
			if st := stateOf(mb); st != nil {
				st.awaitsLane = true // a response now would cost it another heartbeat interval
			}
		},
		Refresh: func(mb *sharedMember) {
			if st := stateOf(mb); st != nil {
				st.stale = true
			}
		},
	}
	moves.Workers = func(ready bool) { c.g.eachWorkerMove(key, pi, pieces, ready, &moves) }
	c.g.lanes.EachMove(key, pi, pieces, &moves)
}

// keepTruncation returns the offset for the drain of a lane. The same record may already drain it for a truncation, whose offset keeps the
// commits of the lost log from being stored, and a later change would replace that.
func (c *composer) keepTruncation(key layout.Key, r keyrange.Range, until int64) int64 {
	if !slices.Contains(c.fl.lowered, key) {
		return until
	}
	for i := range c.r.Changes {
		ch := &c.r.Changes[i]
		if ch.Kind == image.ChangeDrain && ch.Until >= 0 && ch.Range == r && layout.NewKey(ch.Topic, ch.ID, ch.Partition) == key {
			return ch.Until
		}
	}
	return until
}

// concernsAny reports whether a member that syncs holds a part of a partition, or is to.
func concernsAny(by map[keyrange.Worker]*syncState, pi *image.PartitionImage, pieces []assignment.Piece) bool {
	for _, owner := range pi.Owners.All() {
		if by[owner.Worker] != nil {
			return true
		}
	}
	return slices.ContainsFunc(pieces, func(p assignment.Piece) bool { return by[p.Worker] != nil })
}

// numbered returns a plain member's assignment as it is sent: each lane as a partition of its own.
func (g *Group) numbered(a *image.RangeAssignment) *image.RangeAssignment {
	if a == nil || a.Range || g.lanes == nil {
		return a
	}
	for i := range a.Topics {
		t := &a.Topics[i]
		id := g.Leader.Durable.PresentID(t.Topic, image.TopicID{})
		var out []image.AssignedPartition
		for _, p := range t.Partitions {
			for k := range p.Ranges {
				if n, ok := lanes.NumberOf(g.Group, layout.NewKey(t.Topic, id, p.Partition), p.Ranges[k].Range); ok {
					out = append(out, image.AssignedPartition{Partition: n, Ranges: p.Ranges[k : k+1]})
				}
			}
		}
		slices.SortFunc(out, func(a, b image.AssignedPartition) int { return int(a.Partition - b.Partition) })
		t.Partitions = out
	}
	return a
}

// omittedLanes frees the lanes that a rejoining plain member no longer lists.
func (c *composer) omittedLanes(by map[keyrange.Worker]*rejoining, pi *image.PartitionImage) {
	key := layout.KeyOf(pi)
	for r := range pi.Cut() {
		owner := pi.SoleOwner(r)
		re := by[owner.Worker]
		if re == nil || !re.before.Plain || re.in.Range != nil {
			continue
		}
		n, numbered := lanes.NumberOf(c.g.Group, key, r)
		switch in := re.in; {
		case !numbered: // its topic is gone
		case in.consumer && (pi.DrainAt(r.Lo) == nil || in.released.Find(key.Topic, n) == nil):
			continue
		case !in.consumer && in.Subscription.Cooperative && (owner.Lease > re.before.Applied || owns(in.Subscription.Owned, layout.NewKey(key.Topic, key.ID, n))):
			continue
		case !in.consumer && !in.Subscription.Cooperative:
			c.gaveUp[in.id] = append(c.gaveUp[in.id], layout.NewKey(key.Topic, key.ID, n))
		}
		c.r.Changes = append(c.r.Changes, layout.ChangeOf(image.ChangeFree, key, r, owner.Worker, 0))
	}
}

// freeLanes takes the lanes from a static member that another client replaces, whose Metadata may lack them. It is granted them again once
// it has refreshed that, so [lanes.Member.AssumeRefreshed] holds for it too.
func (c *composer) freeLanes(sm *image.RangeMember) {
	for _, pi := range c.im.SplitPartitions() {
		for r := range pi.Cut() {
			if w := pi.SoleOwner(r).Worker; sm.Has(w) {
				c.r.Changes = append(c.r.Changes, layout.ChangeOf(image.ChangeFree, layout.KeyOf(pi), r, w, 0))
			}
		}
	}
}
