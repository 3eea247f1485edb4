package sim

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// parkView is a parked slot as of the last record.
type parkView struct {
	image.ParkedSlot
	updates int // of the group since it was parked, or its delivery changed; the first may have been composed before
}

// judgeParks judges a record by the parked slots. It comes before the rules for frontiers, which a skip changes.
func (o *oracle) judgeParks(rec image.Record) {
	w := o.w
	update, _ := rec.(*image.ParkUpdate)
	if update != nil {
		o.judgeBlame(update)
		o.judgeAttempts(update)
	}
	var now []parkView
	for _, s := range w.parked() {
		now = append(now, parkView{ParkedSlot: s})
	}
	for range len(now) - len(o.parks) {
		w.stats.add(KeyParked)
	}
	for _, was := range o.parks {
		p := w.kafka.byID(was.ID).parts[was.Partition]
		if update != nil {
			o.takeSkip(p, was)
		}
		switch i := slices.IndexFunc(now, func(v parkView) bool { return v.ID == was.ID && v.Partition == was.Partition && v.Slot == was.Slot }); {
		case p.topic.gone:
		case i >= 0:
			o.judgePark(rec, p, was, &now[i])
		case o.deletes(p):
		case update == nil:
			w.fail("forgotten: slot %08x of %s is no longer parked after %s", was.Slot, p, recordText(rec))
		default:
			w.stats.add(KeyRetried)
		}
	}
	o.parks = now
}

// takeSkip excuses the records that a slot has passed, if an operator has named them.
func (o *oracle) takeSkip(p *partition, was parkView) {
	to, _ := o.offset(p)
	if pi := p.view.image; pi != nil {
		to = pi.Frontier.At(was.Slot).Offset
	}
	if o.w.ep.Setting.Lanes.LastProcessed && to > was.Committed {
		to++
	}
	for at := max(was.Committed, p.start); at < min(to, p.end()); at++ {
		if r := &p.records[at]; r.key.slot == was.Slot && r.named {
			r.done = true
			o.w.stats.add(RecordSkipped)
		}
	}
	p.settleAll()
}

func (o *oracle) judgePark(rec image.Record, p *partition, was parkView, now *parkView) {
	now.updates = was.updates
	if now.DeliverUntil != was.DeliverUntil {
		now.updates = 0
	}
	u, ok := rec.(*image.RangeUpdate)
	if !ok {
		return
	}
	now.updates++
	if was.updates == 0 || was.Revoking || u.Begin || u.End {
		return
	}
	if now.Revoking && u.Time < now.DeliverUntil && isHeld(o.w.cluster.observer.Image(), p.view.image, now.Park, u.Time) {
		o.w.stats.add(ParkDelivered)
	} else if now.Revoking && (o.w.parksAlwaysHold() || !o.w.cluster.observer.Image().Group(groupName).Ranges.PlainHolds(p.view.image)) {
		o.w.fail("parked: slot %08x of %s gets an owner by %s", was.Slot, p, recordText(rec))
	}
	for at := was.Committed; at < min(now.Committed, p.start) && p.cutWhen == 0; at++ {
		if p.records[at].key.slot == was.Slot {
			o.w.fail("unreported: slot %08x of %s passes the deleted offset %d by %s", was.Slot, p, at, recordText(rec))
		}
	}
}

// isHeld reports whether a parked slot is the lane of a consumer that gets only the records that are to be delivered.
func isHeld(st *image.State, pi *image.PartitionImage, k image.Park, now int64) bool {
	im, owner := st.Group(groupName), pi.SoleOwner(k.Range()).Worker
	if !im.Ranges.IsPlain(owner) {
		return false
	}
	client := lane.Client(im.Members[im.Ranges.Holders[owner].Member].Client)
	offset, held := st.LaneTable(pi.Topic).HeldAt(client, lane.Lane{Partition: pi.Partition, Range: pi.LaneAt(k.Slot)}, now)
	return held && offset <= k.DeliverBelow
}
