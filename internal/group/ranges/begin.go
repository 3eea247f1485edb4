package ranges

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/keyrange"
)

// awaitConversion delays the JoinGroup of a range member to a group of another kind, which then becomes a range group.
func (g *Group) awaitConversion(j *event.Join) {
	if why := g.joinError(j); why != "" {
		g.refuseJoinBecause(j, image.InconsistentGroupProtocol, why)
		return
	}
	in := &joining{Join: *j, id: j.MemberID}
	fresh, done := g.identify(in)
	switch {
	case done:
		return
	case in.wasPending:
		g.Kind.PendingMemberGone(false) // the join phase does not wait for it any more
	case !fresh:
		if code := g.Kind.Vouch(j.MemberID, j.InstanceID); code != image.None {
			g.Leader.RefuseJoin(j, code, j.MemberID)
			return
		}
	}
	g.waiting = append(g.waiting, in)
	g.Leader.Delayed++
	g.convert()
}

// rebalancing reports whether a classic group is between two assignments, so that the image does not show the current owners.
func (g *Group) rebalancing() bool {
	return g.State == kind.StatePreparing || g.State == kind.StateCompleting
}

// convert converts the group to a range group for the waiting range members, once it is not rebalancing and the start offsets of its
// members' partitions are known.
func (g *Group) convert() {
	for {
		if len(g.waiting) == 0 || g.Busy {
			return
		}
		if g.Image == nil { // deleted meanwhile; the next join creates it
			g.refuseUpdate(&update{joins: g.waiting}, image.CoordinatorNotAvailable)
			g.waiting = nil
			g.RemovePendingMembers() // they would keep the group loaded, and only one that is not loaded is created
			return
		}
		if g.rebalancing() {
			return
		}
		in := g.waiting[0]
		c := g.newComposer()
		why, ready := g.composeBegin(c, in)
		if why != "" {
			g.waiting = g.waiting[1:]
			g.Leader.Delayed--
			g.refuseJoinBecause(&in.Join, image.InconsistentGroupProtocol, why)
			continue
		}
		if !ready {
			// The start offsets have been requested. Bound the client's wait.
			g.Leader.Timers.Arm(&g.timer, g.Leader.Now+max(syncTimeout, kind.RetryDelay))
			return
		}
		g.waiting = g.waiting[1:]
		c.fl.begin = true
		g.propose(c)
		return
	}
}

// convertTimeout rejects the waiting joins, as Kafka has not returned the start offsets in time.
func (g *Group) convertTimeout() {
	if g.Busy || g.rebalancing() {
		return
	}
	for _, in := range g.waiting {
		g.Leader.Delayed--
		g.Leader.Notice(event.Notice{
			Kind: event.RequestRefused, Group: g.Name, Member: in.MemberID,
			Reason: "join: the offsets of partitions without a commit could not be listed in time",
		})
		g.reissue(in)
		g.Leader.Reply(in.Req, kind.RefusedJoin(image.CoordinatorLoadInProgress, in.MemberID))
	}
	g.waiting = nil
}

// composeBegin builds the record that converts the group for one range member, or for lanes: then in is nil or a plain member. It
// returns why conversion is impossible, or whether the record is ready to be proposed.
func (g *Group) composeBegin(c *composer, in *joining) (why string, ready bool) {
	im := c.im
	c.r.Begin, c.r.Generation = true, im.Generation
	if s := im.Ranges; s != nil {
		c.r.Generation = max(c.r.Generation, s.Generation)
	}
	if len(im.Members) > 0 && (im.ProtocolType != consumerproto.Type || !consumerproto.IsReplaceable(im.Protocol)) {
		return "the group's assignor is " + im.Protocol, false
	}
	type taking struct {
		key    layout.Key
		number keyrange.Worker
		drain  bool
	}
	var takes []taking
	seen := make(map[heldKey]struct{})
	for i := range im.Members {
		mi := &im.Members[i]
		if in != nil && (mi.MemberID == in.id || mi.InstanceID != nil && in.InstanceID != nil && *mi.InstanceID == *in.InstanceID) {
			c.count--
			continue // the range member replaces it, and it has given up its partitions
		}
		sm, ok := layout.PlainMember(mi, im.Generation)
		consumer := im.Consumer(mi.MemberID)
		if consumer != nil {
			sm, ok = layout.PlainConsumer(consumer), true
		}
		if !ok {
			return "the subscription of member " + mi.MemberID + " cannot be read", false
		}
		if v := layout.ViewAmong(&g.Leader.Config, sm.Topics); v != "" {
			return "member " + mi.MemberID + " reads the view " + v, false
		}
		if consumer != nil && consumer.Classic() && layout.ProtocolOf(mi.Protocols, true) == "" {
			return "member " + mi.MemberID + " offers no standard assignor", false
		}
		sm.Workers = []image.WorkerImage{{Number: c.next, Weight: layout.DefaultWeight}}
		c.next++
		held, ok := consumerproto.ReadAssignment(mi.Assignment)
		if !ok {
			return "the assignment of member " + mi.MemberID + " cannot be read", false
		}
		if consumer != nil {
			held = g.existing(consumer.Held()).Sets()
		}
		for _, set := range held {
			id := image.TopicID{}
			if t := g.Leader.Durable.Topic(set.Topic); t != nil && t.Known {
				id = t.ID
			}
			for _, p := range set.Partitions {
				k := heldKey{set.Topic, p}
				if _, twice := seen[k]; twice || p < 0 {
					return "two members hold partition " + layout.NewKey(set.Topic, id, p).String(), false
				}
				seen[k] = struct{}{}
				drain := consumer != nil && consumer.Revoking.Find(set.Topic, p) != nil
				takes = append(takes, taking{layout.NewKey(set.Topic, id, p), sm.Workers[0].Number, drain})
			}
		}
		c.r.Members = append(c.r.Members, sm)
		c.r.Applied = append(c.r.Applied, sm.Member.MemberID)
	}
	// A partition that a cooperative generation leaves unassigned stays with its previous owner until that member rejoins without it.
	for i := range c.r.Members {
		sm := &c.r.Members[i]
		if !sm.Cooperative || im.IsConsumer() {
			continue
		}
		for _, set := range consumerproto.ReadOwned(sm.Member.Protocols[0].Metadata) {
			t := g.Leader.Durable.Topic(set.Topic)
			for _, p := range set.Partitions {
				k := heldKey{set.Topic, p}
				if _, given := seen[k]; given || t == nil || !t.Known || p < 0 || p >= t.Partitions {
					continue
				}
				seen[k] = struct{}{}
				takes = append(takes, taking{layout.NewKey(t.Name, t.ID, p), sm.Workers[0].Number, false})
			}
		}
	}
	ready = true
	forLanes := in == nil || in.Range == nil
	for _, t := range takes {
		of := g.Leader.Durable.Topic(t.key.Topic)
		current := of != nil && of.Known && of.ID == t.key.ID
		if forLanes && !current {
			return "topic " + t.key.Topic + " is not known yet", false
		}
		if forLanes && t.key.Partition >= of.Partitions { // a new partition, or a lane of the topic before it was recreated
			return "partition " + t.key.String() + " is not known yet", false
		}
		if current && !forLanes {
			c.g.notePartitionCount(of, im)
		}
		kept := im.Ranges != nil && im.Ranges.Partition(t.key.Topic, t.key.ID, t.key.Partition) != nil
		at, known := g.startOf(t.key)
		if !known && !kept && !forLanes {
			if current { // otherwise the start offset could be that of another topic with this name
				// The plain member's client may have seen a new partition first. Like later new partitions, it starts at the earliest
				// offset.
				unseen := t.key.Partition >= of.Partitions && im.HighestPartition(t.key.Topic, t.key.ID) >= 0
				g.requestConversionStart(t.key, in.Range, unseen)
			}
			ready = false
			continue
		}
		open := layout.ChangeOf(image.ChangeOpen, t.key, keyrange.Whole(), 0, 0)
		open.Position = at
		if forLanes {
			open.Kind = image.ChangeOpenUncommitted
		}
		c.r.Changes = append(c.r.Changes, open, layout.ChangeOf(image.ChangeGrant, t.key, keyrange.Whole(), t.number, 0))
		if t.drain {
			c.r.Changes = append(c.r.Changes, layout.ChangeOf(image.ChangeDrain, t.key, keyrange.Whole(), t.number, 0))
		}
	}
	if !ready {
		return "", false
	}
	if in == nil {
		return "", true
	}
	if c.count >= g.Leader.Config.MaxSize {
		return image.GroupMaxSizeReached.String(), false
	}
	c.composeJoin(in)
	return "", true
}

// requestConversionStart requests the start offset of a partition that a plain member consumes without having committed. The reset policy none
// does not apply here, as that member has already started.
func (g *Group) requestConversionStart(key layout.Key, r *event.RangeSubscription, unseen bool) {
	s := g.starts[key]
	if s == nil {
		s = &start{timestamp: event.AskEarliest}
		if !unseen {
			s.timestamp = g.timestampFor(resetPolicy{r.Reset, r.ResetAge.Milliseconds()})
		}
		g.starts[key] = s
	}
	g.requestStart(key, s)
}

// existing leaves out the partitions of topics that were deleted since they were assigned.
func (g *Group) existing(list image.Grants) image.Grants {
	return slices.DeleteFunc(slices.Clone(list), func(p image.Grant) bool {
		t := g.Leader.Durable.Topic(p.Topic)
		return p.ID != (image.TopicID{}) && (!t.Exists() || t.ID != p.ID)
	})
}
