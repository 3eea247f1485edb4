package consumer

import (
	"maps"
	"slices"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
)

// Upgrade handles the first heartbeat of a member to a group that is classic, or has no image: the group becomes a consumer group, and then
// gets the heartbeat again.
func Upgrade(g *kind.Group, h *event.ConsumerHeartbeat) {
	if g.Busy {
		g.EnqueueHeartbeat(h)
		return
	}
	r := &image.ConsumerUpdate{
		Group: g.Name, Sequence: g.Image.NextSequence(), Time: g.Leader.Wall, Begin: true, Protocol: kind.AssignorUniform,
		Epoch: 1, TargetEpoch: 1,
	}
	refusal := kind.BadRegex(h)
	if g.Image != nil && g.State != kind.StateEmpty {
		if why := takeOver(g, r); why != "" {
			refusal = kind.HeartbeatError(image.GroupIDNotFound, "Cannot upgrade classic group %s to consumer group because %s", g.Name, why)
		} else if size := g.Leader.Config.Consumer.MaxSize; len(r.Members) == size && (h.InstanceID == nil || g.Image.InstanceIndex(*h.InstanceID) < 0) {
			refusal = kind.GroupFull(size)
		}
	}
	if refusal != nil {
		g.Leader.RefuseHeartbeat(h, refusal)
		return
	}
	g.ConvertFor(r, h)
}

// takeOver puts the members of a classic group into the record that converts it, or returns Kafka's message for why it cannot.
func takeOver(g *kind.Group, r *image.ConsumerUpdate) string {
	im := g.Image
	switch policy := g.Leader.Config.Consumer.Migration; {
	case policy != kind.MigrateBoth && policy != kind.MigrateUpgrade:
		return "online upgrade is disabled."
	case g.ProtocolType != consumerproto.Type:
		return "the group does not use the consumer embedded protocol."
	case len(im.Members) > g.Leader.Config.Consumer.MaxSize:
		return "the group size exceeds the consumer group maximum size."
	}
	r.Epoch = max(im.Generation, 1)
	r.TargetEpoch = r.Epoch
	claims := claims{topics: g.Leader.Durable, taken: make(map[partition]bool)}
	for _, mi := range im.Members {
		if !g.Kind.Has(mi.MemberID) {
			continue // it has left during the rebalance that is being prepared
		}
		topics := make(map[string]struct{})
		assigned, ok := consumerproto.ReadAssignment(mi.Assignment)
		if !ok || len(mi.Protocols) == 0 || !consumerproto.ReadTopics(mi.Protocols[0].Metadata, topics) {
			return "the embedded consumer protocol is malformed."
		}
		if consumerproto.HasUserData(mi.Assignment) {
			return "an unsupported custom assignor is in use. Please refer to the documentation or switch to a default assignor before " +
				"re-attempting the upgrade."
		}
		if im.Phase == image.PhaseCompleting {
			assigned = consumerproto.ReadOwned(mi.Protocols[0].Metadata)
		}
		mi.Assignment = nil
		m := image.ConsumerMember{Member: mi, Epoch: r.Epoch, Previous: r.Epoch, Target: claims.take(assigned)}
		m.Names, m.Assigned = slices.Sorted(maps.Keys(topics)), slices.Clone(m.Target)
		for i := range m.Assigned {
			m.Assigned[i].Epoch = r.Epoch
		}
		r.Members = append(r.Members, m)
	}
	topics := image.TopicsOfConsumers(r.Members)
	r.TopicsHash = g.Leader.Durable.TopicsHash(topics)
	if !claims.cover(topics) {
		r.TopicsHash++ // the next heartbeat raises the epoch, even if it only replaces a static member
	}
	// A partition that a cooperative generation leaves unassigned stays with its former owner, until that member rejoins without it.
	for i := range r.Members {
		r.Members[i].Revoking = claims.take(consumerproto.ReadOwned(r.Members[i].Member.Protocols[0].Metadata))
	}
	return ""
}

// claims gives each partition to the first member that names it.
type claims struct {
	topics *image.State
	taken  map[partition]bool
}

func (c claims) take(sets []image.PartitionSet) image.Grants {
	var list image.Grants
	for _, set := range sets {
		for _, p := range set.Partitions {
			if key := (partition{set.Topic, p}); p >= 0 && !c.taken[key] {
				c.taken[key] = true
				list = append(list, image.Grant{Topic: set.Topic, ID: c.topics.PresentID(set.Topic, image.TopicID{}), Partition: p})
			}
		}
	}
	slices.SortFunc(list, image.CompareGrants)
	return list
}

// cover reports whether all partitions of the topics are taken.
func (c claims) cover(topics []string) bool {
	for _, name := range topics {
		t := c.topics.Topic(name)
		for p := int32(0); t != nil && p < t.Partitions; p++ {
			if !c.taken[partition{name, p}] {
				return false
			}
		}
	}
	return true
}

// downgradeTo returns the protocol under which the members can continue as a classic group; "" if they cannot, or may not.
func (g *Group) downgradeTo() string {
	policy := g.Leader.Config.Consumer.Migration
	if g.classicMembers == 0 || g.classicMembers < len(g.Members) || g.classicMembers > g.Leader.Config.MaxSize || policy != kind.MigrateBoth && policy != kind.MigrateDowngrade {
		return ""
	}
	return g.protocolCounts.Vote(len(g.Members), func(i int) []image.Protocol { return g.Members[i].Protocols })
}
