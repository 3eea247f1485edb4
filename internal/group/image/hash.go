package image

import (
	"encoding/binary"
	"hash"
)

// hasher writes values with their lengths, so that different sequences give different bytes.
type hasher struct{ hash.Hash64 }

func (h hasher) number(n int64) {
	var b [8]byte
	binary.BigEndian.PutUint64(b[:], uint64(n))
	_, _ = h.Write(b[:]) // a hash never fails
}

func (h hasher) bytes(b []byte) {
	h.number(int64(len(b)))
	_, _ = h.Write(b)
}

func (h hasher) text(s string) { h.bytes([]byte(s)) }

func (h hasher) group(r *GroupImage) {
	h.text(r.Meta.Group)
	h.number(int64(r.Meta.Sequence))
	h.number(int64(r.Meta.Phase))
	h.number(int64(r.Meta.Generation))
	h.text(r.Meta.ProtocolType)
	h.text(r.Meta.Protocol)
	h.text(r.Meta.Leader)
	h.number(r.Meta.StateTime)
	h.number(int64(len(r.Meta.Members)))
	for i := range r.Meta.Members {
		h.member(&r.Meta.Members[i])
	}
	if r.ViewStarts != nil {
		h.bytes(appendViewStarts(nil, r.ViewStarts))
	}
	if orderSection.present(r) {
		h.text(r.Order.String())
	}
	if pauseSection.present(r) {
		h.bytes(appendPauseSection(nil, r))
	}
	if r.Positions != nil {
		h.bytes(appendPositions(nil, r.Positions))
	}
	h.number(int64(len(r.Topics)))
	for _, t := range r.Topics {
		h.text(t.Name)
		h.bytes(t.ID[:])
		h.number(int64(len(t.Partitions)))
		for _, p := range t.Partitions {
			h.number(int64(p.Partition))
			h.number(int64(p.LeaderEpoch))
			h.number(p.Offset)
			h.text(p.Metadata)
			h.number(p.CommitTime)
			h.number(p.ExpireTime)
			if p.Advance != nil {
				h.bytes(appendAdvance(nil, p.Advance))
			}
		}
	}
	if r.Shared != nil {
		h.ranges(r.Shared)
	}
	if r.hasLaneCommits() {
		h.bytes(appendLaneCommits(nil, r))
	}
	if hasReplays(r) {
		h.bytes(appendReplays(nil, r))
	}
	if r.hasParks() {
		h.bytes(appendParks(nil, r))
	}
	if hasRetries(r) {
		h.bytes(appendRetries(nil, r))
	}
	if r.Consumers != nil {
		h.bytes(appendConsumers(nil, r.Consumers))
	}
	if r.Streams != nil {
		h.bytes(appendStreams(nil, r.Streams))
	}
	if r.Staged != nil {
		h.bytes(appendStaged(nil, r.Staged))
	}
}

func (h hasher) ranges(r *RangeImage) {
	h.flag(r.Active)
	h.number(int64(r.Generation))
	h.number(int64(r.Clock))
	h.number(int64(r.NextWorker))
	h.number(int64(len(r.Members)))
	for i := range r.Members {
		h.rangeMember(&r.Members[i])
	}
	h.number(int64(len(r.Partitions)))
	var b []byte
	for _, p := range r.Partitions {
		h.text(p.Topic)
		h.bytes(p.ID[:])
		h.number(int64(p.Partition))
		b = p.Frontier.Append(b[:0])
		h.bytes(b)
		b = p.Owners.Append(b[:0])
		h.bytes(b)
		h.number(int64(len(p.Drains)))
		for _, d := range p.Drains {
			h.number(int64(d.Range.Lo))
			h.number(int64(d.Range.Hi))
			h.number(int64(d.Worker))
			h.number(int64(d.Lease))
			h.number(d.Since)
			h.number(d.Until)
			h.flag(d.Returning)
		}
		h.number(p.LowSince)
		h.number(p.PlainAt)
	}
	if r.isSplit() {
		h.bytes(appendCuts(nil, r))
	}
}

func (h hasher) rangeMember(mb *RangeMember) {
	h.flag(mb.Plain)
	h.flag(mb.Cooperative)
	h.number(int64(len(mb.Topics)))
	for _, t := range mb.Topics {
		h.text(t)
	}
	h.number(int64(mb.Generation))
	h.number(int64(mb.Applied))
	h.number(int64(mb.Reset))
	h.number(mb.ResetAge)
	h.number(int64(len(mb.Workers)))
	for _, w := range mb.Workers {
		h.number(int64(w.Number))
		h.text(w.ID)
		h.number(int64(w.Weight))
	}
}

func (h hasher) flag(yes bool) {
	if yes {
		h.number(1)
	} else {
		h.number(0)
	}
}

func (h hasher) member(mi *MemberImage) {
	h.text(mi.MemberID)
	if mi.InstanceID != nil {
		h.text(*mi.InstanceID)
	} else {
		h.number(-1)
	}
	h.text(mi.Client.ID)
	h.text(mi.Client.Host)
	h.number(int64(mi.SessionTimeout))
	h.number(int64(mi.RebalanceTimeout))
	h.number(int64(len(mi.Protocols)))
	for _, p := range mi.Protocols {
		h.text(p.Name)
		h.bytes(p.Metadata)
	}
	h.bytes(mi.Assignment)
}
