package sim

import (
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
)

// mischief sends what a client must not send; none of it may be taken.
func (p *process) mischief(what int) {
	t := p.w.kafka.topics[0]
	if t == nil || p.id == "" {
		return
	}
	part := t.parts[what%len(t.parts)]
	high := part.end()
	entry := keyrange.CommitRange{Range: keyrange.Whole(), Lease: keyrange.Lease(p.dice.below(1000) + 1_000_000), Position: part.position(high)}
	if part.view.image != nil { // somebody else's true lease
		r, owner := part.view.image.Owners.At(p.dice.r.Uint32())
		if who, ok := p.w.oracle.holders[owner.Worker]; ok && who.member != p.id {
			entry.Range, entry.Lease = r, owner.Lease
		}
	}
	if m, ok := p.member.(*rangeMember); ok && len(m.holdings) > 0 && what%5 != 0 {
		h := m.holdings[what%len(m.holdings)]
		part = h.part
		if part.topic.gone {
			return
		}
		entry = keyrange.CommitRange{Range: h.r, Lease: h.lease, Position: part.position(part.end())}
		switch what % 5 {
		case 1:
			entry.Position.Offset += 1 << 40 // beyond the log end, whenever it arrives
		case 2:
			entry.Position.Offset = -5
		case 3:
			entry.Lease += 1000000
		case 4:
			entry.Range = keyrange.Range{Lo: h.r.Hi, Hi: h.r.Lo}
			if h.r.Lo == h.r.Hi {
				return
			}
		}
	}
	entry.Release = what%2 == 0
	c := &event.Commit{
		Version: 9, Group: groupName, MemberID: p.id, InstanceID: p.instance, Generation: p.gen, Retention: -1,
		Topics: []image.OffsetTopic{{Name: part.topic.name, Partitions: []image.OffsetPartition{{Partition: part.number}}}},
		Ranges: []event.PartitionRanges{{Form: image.CommitFine, Entries: []keyrange.CommitRange{entry}}},
	}
	p.conn.send("commit", served(c), p.w.ep.Setting.Session/2, func(res event.Result) {
		r, ok := res.(*event.CommitResult)
		if !ok || r.Code != image.None {
			return
		}
		p.w.stats.add(RefusedRange)
		if r.Partitions == nil || r.Partitions[0] == image.None {
			p.w.fail("%s sent what it must not, and it was taken: %+v", p, entry)
		}
	})
}
