package ranges

import (
	"strconv"

	"github.com/coordinatord/coordinatord/assignment"
	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/group/lanes"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

// Describe fills in the description of a range group.
func (g *Group) Describe(d *event.DescribedGroup) {
	im := g.Image
	d.State = kind.StateStable.String()
	d.ProtocolType = consumerproto.Type
	d.Protocol = image.RangeProtocol
	d.Generation, d.Leader = im.Ranges.Generation, lane.CoordinatorID
	assignments := image.AssignmentsOf(im, g.stepShare(im), g.Leader.Config.ReadCommitted)
	d.Members = make([]event.DescribedMember, len(im.Members))
	for i := range im.Members {
		mi := &im.Members[i]
		d.Members[i] = event.DescribedMember{
			MemberID: mi.MemberID, InstanceID: mi.InstanceID, Client: mi.Client, Shared: withoutRevoked(assignments[i]),
		}
		if p := image.ProfileOf(mi.Protocols); p != nil {
			d.Members[i].Metadata = consumerproto.EncodeSubscription(p.Topics())
		}
		for k := range mi.Protocols {
			if mi.Protocols[k].Name == layout.ProtocolOf(mi.Protocols, im.Ranges.MemberAt(i).Plain) {
				d.Members[i].Metadata = mi.Protocols[k].Metadata
				break
			}
		}
		if mb := g.ByID[mi.MemberID]; mb != nil {
			d.Members[i].Heard, d.Members[i].Silent = g.Leader.LastHeard(&mb.Member, mb.AwaitsResponse())
			if len(d.Members[i].Shared.Topics) == 0 {
				d.Members[i].Idle = g.idleReason(mb)
			}
		}
	}
	sd := &event.RangeDescription{Epoch: im.Ranges.Epoch()}
	for i := range im.Members {
		sm := im.Ranges.MemberAt(i)
		for _, w := range sm.Workers {
			sd.Workers = append(sd.Workers, event.DescribedWorker{
				Worker: w.ID, MemberID: im.Members[i].MemberID, Weight: w.Weight, Plain: sm.Plain,
			})
		}
	}
	for _, pi := range im.Ranges.Partitions {
		sd.Partitions = append(sd.Partitions, g.describePartition(pi))
	}
	if g.target != nil {
		for i, key := range g.target.Parts {
			if im.Ranges.Partition(key.Topic, key.ID, key.Partition) == nil {
				sd.Partitions = append(sd.Partitions, g.describeUnopened(key, layout.HasTarget(g.target.Pieces[i])))
			}
		}
		for _, key := range layout.SortedKeys(g.starts) {
			if g.starts[key].none && im.Ranges.Partition(key.Topic, key.ID, key.Partition) == nil {
				sd.Partitions = append(sd.Partitions, g.describeUnopened(key, true))
			}
		}
	}
	var use event.LaneDescription
	g.describeMeasuredUse(&use)
	sd.Notes = use.Notes
	d.Shared = sd
}

// describeUnopened describes a partition that has no frontier yet.
func (g *Group) describeUnopened(key layout.Key, isWanted bool) event.DescribedPartition {
	d := event.DescribedPartition{Topic: key.Topic, ID: key.ID, Partition: key.Partition, LowSince: g.Leader.Wall, LogStart: -1, LogEnd: -1}
	d.Low.Offset, d.High.Offset = -1, -1
	why := "start offset not known yet: Kafka was asked"
	switch s := g.starts[key]; {
	case g.Image.IsPaused():
		why = pausedReason
	case !isWanted:
		why = "no worker subscribes to it"
	case s != nil && s.none:
		why = "no offset committed, and the reset policy is none"
	}
	d.Ranges = []event.DescribedRange{{Range: keyrange.Whole(), State: event.RangeFree, Until: -1, Reason: why}}
	return d
}

// describePartition describes a partition that has a frontier.
func (g *Group) describePartition(pi *image.PartitionImage) event.DescribedPartition {
	key := layout.KeyOf(pi)
	d := event.DescribedPartition{
		Topic: pi.Topic, ID: pi.ID, Partition: pi.Partition, Low: pi.Frontier.LowWatermark(), LowSince: pi.LowSince,
		Steps: pi.Steps(keyrange.Whole()), LogStart: -1, LogEnd: -1,
	}
	d.High, _ = pi.Frontier.High(keyrange.Whole())
	if g.Image.Uncommitted(pi) {
		d.Low.Offset = -1
		d.High.Offset = -1
		d.Steps = nil
	}
	if l := g.logs[key]; l != nil {
		d.LogStart, d.LogEnd = l.start, l.end
	}
	layout.Overlay(pi, withinCut(pi, g.target.Of(key)), func(r keyrange.Range, owner keyrange.Owner, to keyrange.Worker) {
		base := event.DescribedRange{Range: r, State: event.RangeOwned, Until: -1, Lease: owner.Lease}
		base.Since = g.since[owner.Lease]
		if owner.Free() {
			base.State = event.RangeFree
		}
		base.Worker, base.MemberID, base.Plain = nameOf(g.Image, owner.Worker)
		if base.Plain && pi.Lanes != nil {
			base.Lane = g.describeLane(key, pi.LaneAt(r.Lo))
		}
		if to != owner.Worker {
			base.Target, _, _ = nameOf(g.Image, to)
			if _, id, isPlain := nameOf(g.Image, to); isPlain {
				base.Target = id
			}
		}
		base.Reason = g.reasonOf(pi, &base, to)
		at := uint64(r.Lo)
		for i := firstDrain(pi, r.Lo); i < len(pi.Drains) && pi.Drains[i].Range.Lo <= r.Hi; i++ {
			dr := &pi.Drains[i]
			o := dr.Range.Overlap(r)
			if uint64(o.Lo) > at {
				d.Ranges = append(d.Ranges, narrowTo(base, keyrange.Range{Lo: uint32(at), Hi: o.Lo - 1}))
			}
			draining := narrowTo(base, o)
			draining.State = event.RangeDraining
			draining.Since = dr.Since
			draining.Until = dr.Until
			draining.Reason = "waiting for " + ownerName(&base) + " to release it since " + layout.Moment(dr.Since)
			if dr.Until >= 0 {
				draining.Reason = "waiting for " + ownerName(&base) + " to reach offset " + strconv.FormatInt(dr.Until, 10) + " and release it since " + layout.Moment(dr.Since)
			}
			if quiet := g.silence(owner.Worker); quiet != "" && !dr.Returning {
				draining.Reason += "; " + quiet
			}
			if dr.Returning {
				draining.State = event.RangeReturning
				draining.Reason = "stays with " + ownerName(&base) + ", which gets a new lease when it joins again"
			}
			d.Ranges = append(d.Ranges, draining)
			at = uint64(o.Hi) + 1
		}
		if at <= uint64(r.Hi) {
			d.Ranges = append(d.Ranges, narrowTo(base, keyrange.Range{Lo: uint32(at), Hi: r.Hi}))
		}
	})
	d.Ranges = joinRanges(d.Ranges)
	return d
}

// withinCut divides the pieces of a target where lanes begin.
func withinCut(pi *image.PartitionImage, pieces []assignment.Piece) (out []assignment.Piece) {
	if pi.Lanes == nil {
		return pieces
	}
	for r := range pi.Cut() {
		layout.EachTarget(pieces, r, func(part keyrange.Range, to keyrange.Worker) {
			out = append(out, assignment.Piece{Range: part, Worker: to})
		})
	}
	return out
}

func (g *Group) describeLane(key layout.Key, r keyrange.Range) (d event.DescribedLane) {
	d.Number, _ = lanes.NumberOf(g.Group, key, r)
	if g.lanes != nil {
		d.Delay, _ = g.lanes.Watcher().DelayOf(key, r)
	}
	return d
}

func narrowTo(d event.DescribedRange, r keyrange.Range) event.DescribedRange {
	d.Range = r
	return d
}

// joinRanges merges adjacent ranges with equal descriptions.
func joinRanges(list []event.DescribedRange) []event.DescribedRange {
	out := list[:0]
	for _, d := range list {
		if n := len(out); n > 0 {
			last := out[n-1]
			last.Range = d.Range
			if last == d {
				out[n-1].Range.Hi = d.Range.Hi
				continue
			}
		}
		out = append(out, d)
	}
	return out
}

func ownerName(d *event.DescribedRange) string {
	if d.Worker != "" {
		return d.Worker
	}
	return d.MemberID
}

// nameOf names a worker and its member; a plain member has no worker-id.
func nameOf(im *image.Group, n keyrange.Worker) (worker, member string, isPlain bool) {
	h, ok := im.Ranges.Holders[n]
	if !ok || n == 0 {
		return "", "", false
	}
	sm := &im.Ranges.Members[h.Member]
	return sm.Workers[h.Worker].ID, im.Members[h.Member].MemberID, sm.Plain
}

// reasonOf returns the reason why a range is waiting, if it is; it is not called for draining ranges.
func (g *Group) reasonOf(pi *image.PartitionImage, d *event.DescribedRange, to keyrange.Worker) string {
	if d.State == event.RangeFree && pi.IsParked(d.Range) {
		return "its key is parked"
	}
	if g.target == nil {
		return ""
	}
	key := layout.KeyOf(pi)
	h := g.handovers[key]
	_, planned := g.target.Index[key]
	switch {
	case !planned:
		return "its topic is not known, or was created anew"
	case d.State == event.RangeFree && g.Image.IsPaused():
		return pausedReason
	case d.State == event.RangeFree && h != nil && pi.Owners.Len() == 0:
		return "kept for a plain member, who takes it when it joins again"
	case d.State == event.RangeFree && h != nil:
		return "kept for a plain member until all of the partition is free"
	case d.State == event.RangeFree && to == 0:
		return "no worker subscribes to it"
	case d.State == event.RangeFree:
		return "free: " + d.Target + " gets it when it joins again"
	case d.Target != "" && g.adopted != g.target:
		return "goes to " + d.Target + " with the next rebalance"
	case d.Target != "":
		return "goes to " + d.Target + " when its owner has joined again"
	}
	return g.silence(to)
}

// silence describes since when a worker's member has sent no heartbeat, and when its session expires; "" if it is not silent.
func (g *Group) silence(w keyrange.Worker) string {
	if g.workers[w] == nil {
		return ""
	}
	mb := g.workers[w]
	at, silent := g.Leader.LastHeard(&mb.Member, mb.AwaitsResponse())
	if !silent {
		return ""
	}
	return "its member is silent since " + layout.Moment(at) + "; its session ends at " + layout.Moment(at+mb.Session.Milliseconds())
}

// workersOf lists the workers that hold a range of a partition.
func workersOf(im *image.Group, pi *image.PartitionImage) []event.DescribedWorker {
	var out []event.DescribedWorker
	seen := make(map[keyrange.Worker]struct{})
	for _, owner := range pi.Owners.All() {
		if _, twice := seen[owner.Worker]; twice || owner.Free() {
			continue
		}
		seen[owner.Worker] = struct{}{}
		if h, ok := im.Ranges.Holders[owner.Worker]; ok {
			sm := &im.Ranges.Members[h.Member]
			w := &sm.Workers[h.Worker]
			out = append(out, event.DescribedWorker{Worker: w.ID, MemberID: im.Members[h.Member].MemberID, Weight: w.Weight, Plain: sm.Plain})
		}
	}
	return out
}

// forgetLeases drops the grant times of leases that are no longer held.
func (g *Group) forgetLeases(im *image.Group) {
	held := make(map[keyrange.Lease]struct{})
	for _, pi := range im.Ranges.Partitions {
		for _, owner := range pi.Owners.All() {
			held[owner.Lease] = struct{}{}
		}
	}
	for lease := range g.since { // the order is not seen
		if _, ok := held[lease]; !ok {
			delete(g.since, lease)
		}
	}
}

// Fetched adjusts an OffsetFetch result for a range group: it raises offsets to the log start offset, and adds the progress of each
// partition if that was requested.
func (g *Group) Fetched(topics []event.FetchedTopic, progress bool) {
	for i := range topics {
		t := &topics[i]
		for j := range t.Partitions {
			p := &t.Partitions[j]
			key := layout.NewKey(t.Topic, t.ID, p.Partition)
			if p.Offset >= 0 {
				if l := g.logs[key]; l != nil && l.start > p.Offset && !g.showsLoss(key, l.start) {
					p.Offset, p.LeaderEpoch = l.start, -1
				}
			}
			if !progress {
				continue
			}
			if pi := g.partitionOf(key); pi != nil && !g.Image.Uncommitted(pi) {
				d := g.describePartition(pi)
				p.Progress, p.Workers = &d, workersOf(g.Image, pi)
			}
		}
	}
}
