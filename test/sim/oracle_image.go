package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
)

// changed takes what the observer says of a group or topic after a record.
func (o *oracle) changed(key image.Key, r image.Record) {
	if key.Kind != image.KindGroup || key.Name != groupName {
		return
	}
	o.image, o.shared = nil, nil
	if r != nil && o.w.ep.Setting.Lanes.Neighbours > 0 { // the next group's record takes the same memory
		r, _ = image.DecodeRecord(image.AppendRecord(nil, r))
	}
	if g, ok := r.(*image.GroupImage); ok {
		o.image, o.shared = g, g.Shared
	}
}

// applied judges what a record did to the image.
func (o *oracle) applied(rec image.Record) {
	active := o.shared != nil && o.shared.Active
	if active != o.active {
		if active {
			o.w.stats.add(ToShared)
		} else {
			o.w.stats.add(ToClassic)
		}
	}
	o.present()
	o.w.kafka.followOrder(o.image)
	o.judgeParks(rec)
	o.judgePause(rec)
	j := judgement{oracle: o, rec: rec, active: active}
	j.now = o.holders
	if _, ok := rec.(*image.RangeUpdate); ok || active != o.active {
		j.now = make(map[keyrange.Worker]holder)
		o.declare(j.now)
	}
	for _, t := range o.w.kafka.topics {
		if t != nil {
			j.topic(t)
		}
	}
	for _, t := range o.w.kafka.retired {
		if !t.forgotten() {
			j.topic(t)
		}
	}
	o.holders, o.active = j.now, active
	if j.asks {
		o.w.after(10*time.Millisecond, o.retargets) // when it has been chosen again
	}
	if _, ok := rec.(*image.RangeUpdate); ok || !active {
		o.members()
	}
}

// present finds the image of each partition.
func (o *oracle) present() {
	for _, t := range o.w.kafka.topics {
		if t != nil {
			for _, p := range t.parts {
				p.view.image = nil
			}
		}
	}
	for _, t := range o.w.kafka.retired {
		for _, p := range t.parts {
			p.view.image = nil
		}
	}
	if o.shared == nil {
		return
	}
	for _, pi := range o.shared.Partitions {
		t := o.w.kafka.byID(pi.ID)
		if pi.ID == (image.TopicID{}) { // committed before its id was known
			if t = o.w.kafka.byName(pi.Topic); t == nil || int(pi.Partition) >= len(t.parts) {
				continue
			}
		}
		if t == nil || t.name != pi.Topic || int(pi.Partition) >= len(t.parts) {
			o.w.fail("the image has a frontier of %s-%d, which is no partition", pi.Topic, pi.Partition)
			return
		}
		t.parts[pi.Partition].view.image = pi
	}
}

// declare lists who declares which worker.
func (o *oracle) declare(into map[keyrange.Worker]holder) {
	if o.shared == nil || !o.shared.Active {
		return
	}
	for i := range o.shared.Members {
		mb := &o.shared.Members[i]
		for _, wk := range mb.Workers {
			id := o.image.Meta.Members[i].MemberID
			if was, ok := into[wk.Number]; ok {
				o.w.fail("worker %d belongs to %q and to %q", wk.Number, was.member, id)
			}
			into[wk.Number] = holder{id, wk.ID, mb.Plain}
		}
	}
}

// members notes who is in the group, and explains what happens to those who are not any more.
func (o *oracle) members() {
	now := make(map[string]keyrange.Lease)
	if o.image != nil {
		for i := range o.image.Meta.Members {
			lease := keyrange.Lease(0)
			if o.active {
				lease = o.shared.Members[i].Applied
			}
			now[o.image.Meta.Members[i].MemberID] = lease
		}
	}
	for id := range o.seen {
		if _, still := now[id]; still {
			continue
		}
		o.w.changedAt = o.w.now
		for _, p := range o.w.live {
			if p.alive && p.id == id {
				o.removed(p)
			}
		}
	}
	o.seen = now
	if o.image == nil || o.active || o.image.Meta.Phase != image.PhaseCompleting {
		return
	}
	for _, hung := range o.w.hanging() { // as in Kafka, a classic rebalance times out without a static member, and keeps it
		if p := hung.h.p; p.plain && p.judged() && p.instance != nil && p.gen < o.image.Meta.Generation {
			p.explain("a static member that has missed a rebalance goes on until it joins")
			o.orphan(p, p.explained)
		}
	}
}

// removed explains what a process may do that was taken out of the group without its doing.
func (o *oracle) removed(p *process) {
	if l := o.w.lanes; l != nil && o.w.now > l.faultsEnd && p.stand != leaving && len(o.w.hanging()) == 0 {
		o.w.fail("removed: %s is taken out of the group, and nothing has gone wrong", p)
	}
	if p.plain { // it fences nobody but itself when it hears of it
		p.explain("a plain member that was removed goes on until it hears of it")
	}
	o.orphan(p, "its member was removed from the group")
}

// judgement is the judging of one record.
type judgement struct {
	*oracle
	rec     image.Record
	active  bool
	counted [events]bool               // of the partition that is being judged
	asks    bool                       // the target of a drain may have changed
	now     map[keyrange.Worker]holder // who declares which worker after it
}

func (j *judgement) topic(t *topic) {
	for _, p := range t.parts {
		j.partition(p)
	}
}

// once counts something once for each record and partition.
func (j *judgement) once(e Event) {
	if !j.counted[e] {
		j.counted[e] = true
		j.w.stats.add(e)
	}
}

func (j *judgement) partition(p *partition) {
	clear(j.counted[:])
	pi := p.view.image
	if pi == nil {
		if !p.keys[0].view.known {
			return
		}
	} else {
		j.bounds(p, pi)
	}
	j.noteRevocations(p)
	lowered := false
	for _, k := range p.keys {
		lowered = j.key(p, k) || lowered
	}
	for _, k := range slices.Clone(p.nulls) { // some may be settled by it
		lowered = j.key(p, k) || lowered
	}
	if lowered {
		j.lowered(p, pi)
	}
}

// commitsInFlight is how long a commit may be on its way that was checked against a log end from before a truncation.
const commitsInFlight = 3 * time.Second

// bounds judges a partition as a whole.
func (j *judgement) bounds(p *partition, pi *image.PartitionImage) {
	high, _ := pi.Frontier.High(keyrange.Whole())
	if high.Offset <= p.end() {
		p.shadowed = p.shadowed && (high.Offset > p.cutAt || j.w.now < p.cutWhen+commitsInFlight)
	} else if !p.shadowed && !p.topic.gone {
		j.w.fail("the frontier of %s is at %d, beyond the log end %d", p, high.Offset, p.end())
	}
	if _, commit := j.rec.(*image.RangeCommit); commit && pi.Frontier.Len() > max(j.w.ep.Setting.MaxSteps, j.steps[p]) {
		steps := pi.Frontier.Len()
		j.w.fail("the frontier of %s has %d steps after %s", p, steps, recordText(j.rec))
	}
	j.steps[p] = pi.Frontier.Len()
	if !j.active {
		return
	}
	for _, owner := range pi.Owners.All() {
		if _, ok := j.now[owner.Worker]; !owner.Free() && !ok {
			j.w.fail("%s belongs to worker %d, whom nobody declares", p, owner.Worker)
		}
		if owner.Lease > j.shared.Clock {
			j.w.fail("%s has lease %d, newer than the clock %d", p, owner.Lease, j.shared.Clock)
		}
	}
	low, found := pi.Frontier.LowWatermark(), false
	for i := range j.image.Topics {
		t := &j.image.Topics[i]
		if t.Name != pi.Topic || t.ID != pi.ID {
			continue
		}
		for _, s := range t.Partitions {
			if s.Partition == pi.Partition {
				found = true
				if uncommitted := j.w.lanes != nil && s.Offset == -1 && (p.view.firstCommit == 0 || p.topic.gone); s.Offset != low.Offset && !uncommitted {
					j.w.fail("plain clients see offset %d of %s, and its low watermark is %d", s.Offset, p, low.Offset)
				}
			}
		}
	}
	if !found {
		j.w.fail("plain clients see no offset of %s, and its low watermark is %d", p, low.Offset)
	}
}

// key judges what happened to the slot of a key, and tells whether its frontier went down.
func (j *judgement) key(p *partition, k *key) bool {
	was := k.view
	now := p.view.at(k.slot)
	v := &k.view
	v.known, v.worker, v.lease, v.frontier, v.draining, v.returns, v.drains = now.known, now.worker, now.lease, now.frontier, now.draining, now.returns, now.drains
	switch {
	case !now.known:
		v.since, v.frontier = 0, 0
	case !was.known:
		j.once(StartPinned)
		j.opened(p, k)
	case now.frontier > was.frontier:
		j.raised(p, k, was)
	}
	if now.known && now.epoch >= 0 && p.forkedBelow(now.epoch, now.frontier-1) {
		p.overshadow(k, now.frontier) // it counts records that are gone, and nobody can tell
	}
	if !v.draining {
		v.target, v.retargets = "", 0
	} else if u, ok := j.rec.(*image.RangeUpdate); ok && len(u.Members)+len(u.Removed) > 0 {
		j.asks = true
	}
	if now.known && !p.topic.gone && now.frontier > k.firstOpen() && (now.frontier <= p.end() || !p.shadowed) {
		j.w.fail("the frontier of key %s in %s is %d of epoch %d, and offset %d was never processed (epochs %v), after %s",
			k.name, p, now.frontier, now.epoch, k.firstOpen(), p.epochs, recordText(j.rec))
	}
	if now.worker != was.worker || now.lease != was.lease {
		j.moved(p, k, was)
	}
	if j.w.lanes != nil && now.known && now.frontier < was.frontier && j.byOwner(was) {
		meaning{part: p, slots: keyrange.Range{Lo: k.slot, Hi: k.slot}}.forget(now.frontier)
	}
	return was.known && now.known && now.frontier < was.frontier
}

// opened judges where a partition begins.
func (j *judgement) opened(p *partition, k *key) {
	if k.view.frontier <= k.firstOpen() {
		return
	}
	if j.w.mayBegin(p, k.view.frontier) {
		p.skip(k.view.frontier)
		return
	}
	if v := &k.view; v.epoch >= 0 && p.forkedBelow(v.epoch, v.frontier-1) { // an offset from before a truncation
		p.shadowed = true
		p.skip(k.view.frontier)
		return
	}
	j.w.fail("the frontier of key %s in %s begins at %d, above what was processed", k.name, p, k.view.frontier)
}

// moved judges a change of who holds a slot.
func (j *judgement) moved(p *partition, k *key, was keyView) {
	v := &k.view
	if was.worker != 0 && was.worker != v.worker {
		v.former = was.worker
		j.lostBy(p, k, was)
	}
	if v.worker == 0 {
		v.since = 0
		return
	}
	if v.lease <= was.top && v.lease != was.lease {
		j.w.fail("key %s in %s gets lease %d after %d", k.name, p, v.lease, was.top)
	}
	v.top = max(was.top, v.lease)
	if was.worker == v.worker {
		j.renamed(p, k)
	} else {
		v.since = v.lease
		if v.former != 0 && v.former != v.worker {
			j.once(Move)
		}
	}
}

// renamed counts why a holder's lease changed.
func (j *judgement) renamed(p *partition, k *key) {
	if u, ok := j.rec.(*image.RangeUpdate); ok && slices.ContainsFunc(u.Changes, func(c image.RangeChange) bool {
		return c.Kind == image.ChangeCarve && c.Topic == p.topic.name && c.Partition == p.number && c.Range.Has(k.slot)
	}) {
		j.once(HotCarve)
	}
}

// recordText says what a failure needs of a record.
func recordText(r image.Record) string {
	switch r := r.(type) {
	case *image.RangeCommit:
		return fmt.Sprintf("a range commit of %q: %+v", r.Precondition.MemberID, r.Topics)
	case *image.OffsetCommit:
		return fmt.Sprintf("a commit of %q: %+v", r.Precondition.MemberID, r.Topics)
	case *image.LaneDiff:
		return fmt.Sprintf("a change of a table: %+v", *r.Diff)
	case *image.LaneTable:
		return fmt.Sprintf("a table: %+v", *r.Table)
	case *image.ParkUpdate:
		return fmt.Sprintf("a change of parks: %+v", r.Changes)
	case *image.PositionUpdate:
		return fmt.Sprintf("positions: %+v", r.Positions)
	case *image.LaneSwitch:
		return fmt.Sprintf("a switch: %+v", *r)
	case *image.RangeUpdate:
		return fmt.Sprintf("an update: removed %q, %d members, changes %+v", r.Removed, len(r.Members), r.Changes)
	}
	return fmt.Sprintf("%T", r)
}
