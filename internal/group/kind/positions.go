package kind

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// steadyTime is how long a group must have kept its assignment before its positions are no longer secured.
const steadyTime = 2 * time.Second

// PositionWrites is the state of a group's records of positions.
type PositionWrites struct {
	latest   *image.Positions // nil: the image has them
	inFlight int
	retryAt  time.Duration // after a failure
}

// Positions returns the positions as of the last proposal, which may be nil.
func (g *Group) Positions() *image.Positions {
	if latest := g.PositionWrites.latest; latest != nil {
		return latest
	}
	return g.Image.Positions
}

// PositionsStored reports whether the image has [Group.Positions]. It repeats a proposal that has failed, and may still be committed.
func (g *Group) PositionsStored() bool {
	w := &g.PositionWrites
	if w.latest != nil && w.inFlight == 0 && g.Leader.Now >= w.retryAt {
		g.StorePositions(*w.latest)
	}
	return w.latest == nil
}

// StorePositions proposes positions, which the caller must not change afterwards.
func (g *Group) StorePositions(ps image.Positions) {
	w := &g.PositionWrites
	w.latest = &ps
	w.inFlight++
	g.Leader.Propose(&image.PositionUpdate{Group: g.Name, Positions: ps}, &Waiter{
		Committed: func(image.Outcome) {
			w.inFlight--
			if w.latest == &ps {
				w.latest = nil
			}
		},
		Failed: func(image.Code) {
			w.inFlight--
			w.retryAt = g.Leader.Now + RetryDelay
		},
	})
}

// KeepsPositions reports whether the group may store positions now. During a hand-over only its driver does.
func (g *Group) KeepsPositions() bool {
	return g.Leader.Config.Lanes.Inspects && !g.Leader.Durable.HandsOver(g.Name)
}

// PositionOf returns the best knowledge of a whole partition without a commit, not secured. Its Start is -1 if there is none.
func (g *Group) PositionOf(topic string, id image.TopicID, partition int32) image.Position {
	seen := g.Observed.StartOf(topic, id, partition)
	p := image.Position{
		Topic: topic, ID: id, Partition: partition, Member: seen.Member, Resume: -1, FromStart: g.BeginsAtStart(topic, id, partition),
		Start: seen.Offset, Exact: seen.Exact, Since: g.Leader.Wall - (g.Leader.Now - seen.GrantedAt).Milliseconds(),
	}
	if stored := g.Positions().Find(topic, id, partition); stored != nil && (!seen.Exact || stored.Start == p.Start) {
		p.Start, p.Since = stored.Start, stored.Since
		p.Exact = p.Exact || stored.Exact
	}
	return p
}

// BeginsAtStart returns [image.Position.FromStart], as the present members have shown it, or else as it is stored.
func (g *Group) BeginsAtStart(topic string, id image.TopicID, partition int32) bool {
	if atStart, known := g.Observed.BeginsAtStart(topic); known {
		return atStart
	}
	stored := g.Positions().Find(topic, id, partition)
	return stored != nil && stored.FromStart
}

// TendPositions follows an inspection. It stores the starts of owners, which a later leader could not find out. Unless a revocation is
// due or under way, it also ends the secured positions that owners have taken up, so that the next rebalance is like Kafka's.
func (g *Group) TendPositions(in *event.Inspection, revoking bool) {
	if !g.KeepsPositions() || !g.PositionsStored() || g.Busy {
		return
	}
	before, next := g.Positions().Clone(), g.Positions().Clone()
	if len(g.Image.Members) >= int(next.Awaited) || g.Leader.Wall > next.Until {
		next.Awaited, next.Until = 0, 0
	}
	atRest := !revoking && g.State == StateStable && next.Awaited == 0
	hasCommit := func(topic string, id image.TopicID, partition int32) bool {
		_, ok := g.Image.Committed(topic, id, partition)
		return ok
	}
	next.List = nil
	for _, p := range before.List {
		p.FromStart = g.BeginsAtStart(p.Topic, p.ID, p.Partition)
		switch {
		case hasCommit(p.Topic, p.ID, p.Partition):
		case !atRest || !g.Observed.HasBegun(p.Topic, p.Partition, steadyTime, g.Leader.Now):
			next.Put(p)
		case p.FromStart: // a later leader could not find that out either
			p.Resume = -1
			next.Put(p)
		}
	}
	for i := range in.Holdings {
		h := &in.Holdings[i]
		if h.Number != h.Partition || hasCommit(h.Topic, h.ID, h.Partition) || next.Find(h.Topic, h.ID, h.Partition).Secured() {
			continue
		}
		if p := g.PositionOf(h.Topic, h.ID, h.Partition); p.Start >= 0 && p.Member != "" {
			next.Put(p)
		}
	}
	if next.Awaited != before.Awaited || !slices.Equal(next.List, before.List) {
		g.StorePositions(next)
	}
}
