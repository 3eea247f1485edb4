package streams

import (
	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/streams/tasks"
)

// Describe fills in the committed state. The inputs, and the partitions of each member's active tasks, are also given as a classic
// subscription and assignment, for operators' tools.
func (g *Group) Describe(d *event.DescribedGroup) {
	s, reconciling := g.Image.Streams, 0
	resolved := resolveFor(g.Leader, g.Leader.Durable.App(g.Name), s.Topology)
	d.Protocol = g.Image.Protocol
	d.Streams = &event.StreamsDescription{AssignmentEpoch: s.TargetEpoch, Topology: s.Topology, Plan: resolved.plan, Settings: s.Settings, Ends: g.recentEnds()}
	if len(s.Members) > 0 { // the topics of an empty group are not followed
		d.Streams.Statuses = groupStatuses(resolved.plan, s.ShutdownBy)
	}
	subscription, inputs := consumerproto.EncodeSubscription(s.Topology.Inputs()), inputsOf(s.Topology)
	for i := range s.Members {
		m := &s.Members[i]
		common := event.DescribedMember{
			MemberID: m.Member.MemberID, InstanceID: m.Member.InstanceID, Client: m.Member.Client,
			Metadata: subscription, Assignment: g.classicAssignment(m.ActiveTasks(), inputs),
		}
		own := event.DescribedStreamsMember{StreamsProfile: m.StreamsProfile, Epoch: m.Epoch, Assigned: m.Assigned, Revoking: m.Revoking, Target: m.Target}
		if mb := g.ByID[common.MemberID]; mb != nil {
			common.Heard, common.Silent = g.Leader.LastHeard(&mb.Member, false)
			own.Progress = mb.progress
		}
		if m.Away {
			own.Epoch = event.EpochAway
		}
		if !m.Reconciled(s.TargetEpoch) {
			reconciling++
		}
		d.Members, d.Streams.Members = append(d.Members, common), append(d.Streams.Members, own)
	}
	d.State = stateOf(s.ConsumerEpochs, len(s.Members), reconciling, resolved.ready()).String()
}

func (g *Group) classicAssignment(active tasks.Set, inputs map[string][]string) []byte {
	var sets []image.PartitionSet
	for _, t := range g.partitionsOf(active, inputs) {
		sets = append(sets, image.PartitionSet{Topic: t.Topic, Partitions: t.Partitions})
	}
	return consumerproto.EncodeAssignment(sets)
}
