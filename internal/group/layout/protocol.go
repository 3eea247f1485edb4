package layout

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
)

// ProtocolOf is the protocol that a member of a range group is answered with.
func ProtocolOf(list []image.Protocol, plain bool) string {
	for i := range list {
		if list[i].Name == image.RangeProtocol && !plain || consumerproto.IsReplaceable(list[i].Name) && plain {
			return list[i].Name
		}
	}
	return ""
}

// ViewAmong returns the first view among topics, or "". Range groups cannot consume views: a key range ends at an offset that all
// readers of the partition share, while the partitions of a view are committed separately.
func ViewAmong(cfg *kind.Config, topics []string) string {
	if cfg.IsView != nil {
		for _, t := range topics {
			if cfg.IsView(t) {
				return t
			}
		}
	}
	return ""
}

// PlainMember converts a classic member to a member of a range group: it keeps its generation and continues to consume.
func PlainMember(mi *image.MemberImage, generation int32) (image.RangeMember, bool) {
	sm := image.RangeMember{Member: *mi, Plain: true, Generation: generation, Cooperative: len(mi.Protocols) > 0}
	sm.Member.Assignment = nil
	topics := make(map[string]struct{})
	for i := range mi.Protocols {
		if !consumerproto.IsCooperative(mi.Protocols[i].Name) {
			sm.Cooperative = false
		}
		if i == 0 && !consumerproto.ReadTopics(mi.Protocols[i].Metadata, topics) {
			return sm, false
		}
	}
	for t := range topics { // the order is not seen
		sm.Topics = append(sm.Topics, t)
	}
	slices.Sort(sm.Topics)
	return sm, len(mi.Protocols) > 0
}

// PlainConsumer converts a member of a consumer group to a member of a range group: its epoch becomes its generation.
func PlainConsumer(m *image.ConsumerMember) image.RangeMember {
	sm, _ := PlainMember(&m.Member, m.Epoch)
	sm.Topics = m.Topics()
	if !m.Classic() {
		sm.Member.Protocols, sm.Cooperative = m.Protocols(), true
	}
	return sm
}
