package image

import (
	"maps"
	"slices"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
)

// EagerGeneration returns the generation of a member that gives up its partitions at each join; 0 for others. i is an index in Members.
func (im *Group) EagerGeneration(i int) int32 {
	switch {
	case im.IsRange() && !im.Ranges.MemberAt(i).Cooperative:
		return im.Ranges.MemberAt(i).Generation
	case im.IsRange(), !slices.ContainsFunc(im.Members[i].Protocols, func(p Protocol) bool { return !consumerproto.IsCooperative(p.Name) }):
		return 0
	case im.IsConsumer():
		return im.Consumers.Members[i].Epoch
	}
	return im.Generation
}

// TopicsOf returns the sorted subscription of a consumer, by its index in Members. The caller must not change it.
func (im *Group) TopicsOf(member int) []string {
	switch protocols := im.Members[member].Protocols; {
	case im.IsRange():
		return im.Ranges.MemberAt(member).Topics
	case im.IsConsumer():
		return im.Consumers.Members[member].Topics()
	case im.ProtocolType == consumerproto.Type && len(protocols) > 0:
		topics := make(map[string]struct{})
		consumerproto.ReadTopics(protocols[0].Metadata, topics)
		return slices.Sorted(maps.Keys(topics))
	}
	return nil
}
