package stuck

import (
	"slices"
	"strconv"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/group/lanes"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/probe"
	"github.com/coordinatord/coordinatord/keyrange"
)

// This file gathers the facts for package probe, from a group of any kind that need not be loaded, and parks the record that it blames.

var probeNotices = [...]event.NoticeKind{
	probe.Begun: event.ProbeBegun, probe.TrialFailed: event.ProbeTrialFailed, probe.Ended: event.ProbeEnded, probe.Impossible: event.ProbeImpossible,
}

// StepProbe takes the probe of a group a step further. The group must have an image, and may be busy. pl is nil unless it has lanes,
// and memberOf returns nil unless it is loaded as a range group.
func StepProbe(g *kind.Group, pl *lanes.Planner, memberOf func(id string) *lanes.Member, p *kind.Probing) {
	showParks(g, p)
	p.Step(&probe.Facts{
		Now: g.Leader.Now, After: g.LaneState.Options(g.Name).ParkAfter, Positions: positionsOf(g), Members: probeMembers(g, memberOf, p.Lanes()),
		Held: holdsApply(g, p), Obstacle: whyNoProbe(g, p), Shared: func(part probe.Part) bool { return isShared(g, part) },
	})
	if p.State() == probe.Parking && !p.Parking {
		parkCulprit(g, pl, p)
	}
	for _, e := range p.TakeEvents() {
		n := event.Notice{Kind: probeNotices[e.Kind], Group: g.Name, Generation: g.Generation, Member: e.Member, Reason: e.Text}
		if r := e.Record; r != nil {
			n.Subject = event.AboutPartition(r.Topic, r.Partition).At(r.Offset)
		}
		g.Leader.Notice(n)
	}
}

// showParks tells a probe of the parks and retries since its last step.
func showParks(g *kind.Group, p *kind.Probing) {
	same := func(a, b image.ParkedSlot) bool {
		return a.ID == b.ID && a.Partition == b.Partition && a.Slot == b.Slot
	}
	before := p.Parks
	p.Parks = g.Image.Parked()
	if slices.EqualFunc(before, p.Parks, same) {
		return
	}
	for _, s := range before {
		// Without a named record, only its distance shows that any waits.
		waits := s.Offset >= s.Committed || s.Offset < 0 && s.Ahead > s.Committed+1
		if waits && s.Cause != image.ParkedWithJoined && !slices.ContainsFunc(p.Parks, func(o image.ParkedSlot) bool { return same(s, o) }) {
			p.Retried(probe.Culprit{Log: layout.NewKey(s.Topic, s.ID, s.Partition).ProbeLog(), Offset: s.Offset, Slot: s.Slot}, s.Committed)
		}
	}
	p.Cancel("a key has been parked or retried")
}

func parkCulprit(g *kind.Group, pl *lanes.Planner, p *kind.Probing) {
	c := p.Culprit()
	request := event.ChangePark{Op: image.OpPark, Group: g.Name, Topic: c.Topic, ID: c.ID, Partition: c.Partition, Slot: c.Slot, Offset: c.Offset}
	p.Parking = true
	changePark(g, pl, &request, image.ParkedByProbe, func(result event.ChangeParkResult) {
		p.Parking = false
		if result.Message != "" && p.State() == probe.Parking { // a failed proposal is repeated
			p.GiveUp(result.Message)
		}
	})
}

// positionsOf returns the parts of the partitions that have a commit. It leaves out those with a parked slot.
func positionsOf(g *kind.Group) (positions []probe.Position) {
	type heldKey struct {
		topic     string
		partition int32
	}
	im, owners := g.Image, make(map[heldKey]string)
	if !im.IsRange() {
		g.Leader.Durable.EachHeld(im, func(i int, topic string, partition, _ int32) {
			owners[heldKey{topic, partition}] = im.Members[i].MemberID
		})
	}
	for _, offsets := range im.Topics {
		t := g.Leader.Durable.Topic(offsets.Topic.Name)
		if !t.Exists() || t.ID != offsets.ID || layout.ViewAmong(&g.Leader.Config, []string{t.Name}) != "" {
			continue
		}
		offsets.Each(func(partition int32, o image.Offset) {
			if o.Offset >= 0 && partition < t.Partitions {
				whole := probe.Position{
					Committed: o.Offset, Owner: owners[heldKey{t.Name, partition}],
					Log: layout.NewKey(t.Name, t.ID, partition).ProbeLog(),
				}
				positions = appendCut(positions, g, whole)
			}
		})
	}
	return positions
}

// appendCut appends the parts of a partition.
func appendCut(positions []probe.Position, g *kind.Group, whole probe.Position) []probe.Position {
	im := g.Image
	var pi *image.PartitionImage
	if im.IsRange() || im.Ranges != nil && len(im.Members) == 0 {
		pi = im.Ranges.Partition(whole.Topic, whole.ID, whole.Partition)
	}
	for r := range pi.Cut() {
		if len(pi.ParksIn(r)) == 0 {
			positions = append(positions, positionIn(g, pi, whole, r))
		}
	}
	return positions
}

// positionIn returns a part of a partition, whose frontier may be nil.
func positionIn(g *kind.Group, pi *image.PartitionImage, whole probe.Position, r keyrange.Range) probe.Position {
	im, at := g.Image, whole
	at.Range = r
	if r != keyrange.Whole() {
		low, _ := pi.Frontier.Low(r)
		at.Committed = low.Offset
	}
	if pi != nil && im.Ranges.IsPlain(pi.SoleOwner(r).Worker) {
		owner := &im.Members[im.Ranges.Holders[pi.SoleOwner(r).Worker].Member]
		at.Owner = owner.MemberID
		_, at.Held = g.Leader.Durable.LaneTable(at.Topic).HeldAt(lane.Client(owner.Client), lane.Lane{Partition: at.Partition, Range: r}, g.Leader.Wall)
	}
	addReading(g, &at)
	return at
}

func addReading(g *kind.Group, at *probe.Position) {
	r, complete := g.Observed.ReadingOf(at.Topic, at.Partition, at.Range)
	at.Fetched = r.Fetched || !g.Leader.Config.Lanes.Inspects
	at.Served, at.Overtaken = r.Served, r.Overtaken
	at.Unseen = !complete
	if at.Range == keyrange.Whole() && r.Fetched {
		at.Served, at.Unseen = r.Last, true
	}
	if r.Fetched && g.LaneState.MaxRate(g.Name) > 0 { // a record may wait long for its turn, and all responses are seen
		at.Served, at.Unseen = max(r.Served, r.Last), false
	}
	if r.Fetched && r.Last == at.Committed {
		at.Idle = r.Idle
	}
	at.Disconnected, at.Retries = r.Closed, r.Rewound
	at.ReadsAborted = r.Uncommitted
}

func probeMembers(g *kind.Group, memberOf func(id string) *lanes.Member, parts []probe.Part) []probe.Member {
	members := make([]probe.Member, len(g.Image.Members))
	for i := range members {
		mi, m := &g.Image.Members[i], &members[i]
		*m = probe.Member{ID: mi.MemberID, Timeout: time.Duration(mi.RebalanceTimeout)*time.Millisecond + time.Duration(mi.SessionTimeout)*time.Millisecond}
		if len(parts) == 0 {
			continue
		}
		if profile := image.ProfileOf(mi.Protocols); profile != nil {
			m.Away = profile.Away
		}
		topics := g.Image.TopicsOf(i)
		m.Fit = !slices.ContainsFunc(parts, func(l probe.Part) bool { return !slices.Contains(topics, l.Topic) })
		if mb := memberOf(m.ID); mb != nil {
			m.Fit = m.Fit && mb.WhyNoLanes() == ""
			m.Rebalancing = mb.Joined || mb.AwaitsResponse()
		}
	}
	return members
}

// whyNoProbe returns the reason why no probe can run, as far as that is known without a plan; "" if one can.
func whyNoProbe(g *kind.Group, p *kind.Probing) string {
	parks := 0
	for _, s := range p.Parks {
		parks += layout.OneIf(s.Cause == image.ParkedByProbe)
	}
	switch {
	case parks >= probe.MaxParks:
		return "probes have parked " + strconv.Itoa(parks) + " keys, which is their limit; mend the application, and retry or skip some"
	case g.Image.IsStreams():
		return "a streams group cannot park keys"
	case g.Image.IsRange() && slices.ContainsFunc(g.Image.Ranges.Members, func(m image.RangeMember) bool { return !m.Plain }):
		return "the group has workers; park the key by hand (coordinatord keys park)"
	}
	for _, h := range lanes.ProbeHolds(g, p) {
		if g.Leader.Durable.StopsOthers(h.Key.Topic, h.Key.ID, &h.Hold) {
			return "its holds would stop another group with the same client id and host; give each group a client.id of its own"
		}
	}
	return lanes.Unfit(g)
}

// isShared reports whether another group has a lane, or is about to for its own probe.
func isShared(g *kind.Group, part probe.Part) bool {
	return slices.ContainsFunc(g.Leader.Durable.Groups(), func(im *image.Group) bool {
		p := g.LaneState.Probes[im.Name]
		return im.Name != g.Name && (p != nil && slices.Contains(p.Lanes(), part) ||
			im.Ranges != nil && im.Ranges.Partition(part.Topic, part.ID, part.Partition).LaneAt(part.Range.Lo) == part.Range)
	})
}

// holdsApply reports whether all daemons have the holds of a probe, and no table without them is on its way.
func holdsApply(g *kind.Group, p *kind.Probing) bool {
	for _, h := range lanes.ProbeHolds(g, p) {
		t := g.LaneState.Tables.Of(h.Key.Topic)
		for _, table := range []*lane.Table{t.Table(), t.AppliedByAll} {
			if !slices.ContainsFunc(table.HoldsOf(g.Name), func(have lane.Hold) bool {
				h.Until = max(have.Until, g.Leader.Wall+1)
				return lane.SameHolds([]lane.Hold{have}, []lane.Hold{h.Hold})
			}) {
				return false
			}
		}
	}
	return true
}

// HurryProbe has the commit of a trial judged at once. The sooner a suspect follows its witness, the less can change in between.
func HurryProbe(g *kind.Group, memberID string) {
	if p := g.RunningProbe(); p != nil {
		if id, _ := p.Holder(); id == memberID {
			g.Leader.Timers.Arm(&p.Timer, g.Leader.Now)
		}
	}
}
