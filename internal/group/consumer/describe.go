package consumer

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
)

// Describe fills in the committed state. Subscriptions and assignments are also given in the classic form, for operators' tools.
func (g *Group) Describe(d *event.DescribedGroup) {
	c, reconciling := g.Image.Consumers, 0
	d.Protocol, d.Consumer = g.Image.Protocol, &event.ConsumerDescription{AssignmentEpoch: c.TargetEpoch}
	for i := range c.Members {
		m := &c.Members[i]
		common := event.DescribedMember{
			MemberID: m.Member.MemberID, InstanceID: m.Member.InstanceID, Client: m.Member.Client,
			Metadata: consumerproto.EncodeSubscription(m.Topics()), Assignment: m.ClassicAssignment(m.Held()),
		}
		if mb := g.ByID[common.MemberID]; mb != nil {
			common.Heard, common.Silent = g.Leader.LastHeard(&mb.Member, false)
		}
		own := event.DescribedConsumer{
			Classic: m.Classic(), Epoch: m.Epoch, Rack: m.Rack, Topics: m.Names, Regex: m.Regex,
			Assignment: g.existing(m.Held()), Target: g.existing(m.Target),
		}
		if m.Classic() {
			own.Rack = consumerproto.ReadRack(m.Member.Protocols[0].Metadata)
		}
		if m.Away {
			own.Epoch = event.EpochAway
		}
		if !m.Reconciled(c.TargetEpoch) {
			reconciling++
		}
		d.Members, d.Consumer.Members = append(d.Members, common), append(d.Consumer.Members, own)
	}
	d.State = kind.StateByEpochs(c.ConsumerEpochs, len(c.Members), reconciling).String()
}

// existing leaves out the partitions of deleted topics.
func (g *Group) existing(list image.Grants) []event.TopicPartitions {
	return slices.DeleteFunc(kind.ByTopicID(list), func(p event.TopicPartitions) bool {
		t := g.Leader.Durable.Topic(p.Topic)
		return !t.Exists() || t.ID != g.Leader.Durable.PresentID(p.Topic, p.ID)
	})
}
