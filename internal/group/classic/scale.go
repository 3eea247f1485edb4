package classic

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

// This file pauses a Kafka Streams application that is scaled in place. A paused generation is stored with its assignments, which have no
// tasks, and no member is told that it leads. Members then revoke, report that by a JoinGroup, and send heartbeats for as long as need be.

// pausedLeader is the leader's id in the JoinGroup responses of a paused generation.
const pausedLeader = "coordinatord-scaling"

// pauseInputs are the values on which [Group.pauseReason] depends between two rebalances.
type pauseInputs struct {
	app              *scale.App
	topics, sequence uint64
	byOperator       bool
}

// scaledInputs returns the subscribed topics that need the factor. A new repartition topic does not: the group leader creates it with a
// partition for each task.
func (g *Group) scaledInputs(app *scale.App) []string {
	return slices.DeleteFunc(g.subscribedTopics(), app.ReadsWhole)
}

func (g *Group) subscribedTopics() []string {
	topics := make(map[string]struct{})
	for _, mb := range g.Members {
		consumerproto.ReadTopics(mb.metadata(consumerproto.StreamsAssignor), topics)
	}
	return slices.Sorted(maps.Keys(topics))
}

// pauseReason says why the members must have no tasks; "" if they may.
func (g *Group) pauseReason() string {
	switch app := g.Leader.Durable.App(g.Name); {
	case app.Paused():
		return "the application is being scaled"
	case g.Image.IsPaused():
		return pausedByOperator
	case !app.Scaled():
	case g.paused && app.Phase == scale.Copying && app.Target == app.Factor:
		return "the daemons are learning of its new sources"
	default:
		var s scale.Group
		inputs := g.describeRelease(&s)
		return cmp.Or(g.Leader.Durable.Withheld(app, inputs), s.Withheld)
	}
	return ""
}

// followPause begins a rebalance if the generation is paused and need not be, or the reverse.
func (g *Group) followPause() {
	if g.protocol != consumerproto.StreamsAssignor && !g.paused && !g.Image.IsPaused() ||
		g.Busy || g.State != kind.StateStable && g.State != kind.StateCompleting {
		return
	}
	now := pauseInputs{g.Leader.Durable.App(g.Name), g.Leader.Durable.TopicChanges(), g.Image.NextSequence(), g.Image.IsPaused()}
	if now == g.followed {
		return
	}
	g.followed = now
	switch why := g.pauseReason(); {
	case why != "" && !g.paused:
		g.prepare(why)
	case why == "" && g.paused:
		g.prepare("the application goes on")
	}
}

// pausable reports whether the member can read a paused assignment.
func (mb *member) pausable() bool {
	_, ok := image.StreamsSubscription(mb.Protocols)
	return ok
}

// holdBack keeps a client out of a paused group if it cannot be paused, and reports whether it has answered the join.
func (g *Group) holdBack(j *event.Join) bool {
	if app := g.Leader.Durable.App(g.Name); !app.Paused() && !g.Image.IsPaused() && (!g.paused || g.State != kind.StateStable) || g.Image.IsPaused() && j.OffersRanges() {
		return false
	}
	ok := g.canPause(j.ProtocolType, j.Protocols)
	if !ok {
		g.Leader.RefuseJoin(j, image.CoordinatorLoadInProgress, j.MemberID)
	}
	return !ok
}

// removeUnpausable removes the members that have joined before the pause, and cannot take part in it.
func (g *Group) removeUnpausable(why string) {
	for _, mb := range slices.Clone(g.Members) {
		if !g.canPause(g.ProtocolType, mb.Protocols) {
			g.remove(mb)
			g.Leader.Notice(event.Notice{Kind: event.MemberLeft, Group: g.Name, Generation: g.Generation, Member: mb.ID, Reason: why})
		}
	}
}

// pause makes the next generation a paused one.
func (g *Group) pause(next *image.GroupMeta, why string) {
	if next.Protocol != consumerproto.StreamsAssignor {
		g.pauseConsumers(next)
		return
	}
	if !g.Leader.Durable.App(g.Name).Paused() && !g.Image.IsPaused() {
		g.Leader.Notice(event.Notice{Kind: event.TasksWithheld, Group: g.Name, Generation: next.Generation, Reason: why})
	}
	shutdown := slices.ContainsFunc(g.Members, func(mb *member) bool {
		s, _ := image.StreamsSubscription(mb.Protocols)
		return s.Shutdown
	})
	var hosts consumerproto.StreamsHosts // all members of a generation have the same, and a newcomer has none
	for i := 0; i < len(g.Members) && hosts.Empty(); i++ {
		hosts = consumerproto.ReadStreamsHosts(g.Members[i].assignment)
	}
	next.Phase = image.PhaseStable
	for i := range next.Members {
		s, _ := image.StreamsSubscription(next.Members[i].Protocols)
		// An eager member revokes before it joins. If it missed this generation, it would resume its stores without their tombstones.
		if had, _ := consumerproto.ReadAssignment(g.Members[i].assignment); len(had) > 0 && !s.Owns {
			g.Members[i].suspended = true
		}
		s.Shutdown = shutdown
		next.Members[i].Assignment = s.PausedAssignment(hosts)
	}
}

// rejoinPaused stores the subscription of a member in its paused generation, and reports whether it did. A rebalance would wait for the
// next heartbeat of each member that had nothing to revoke.
func (g *Group) rejoinPaused(mb *member, j *event.Join) bool {
	if !g.paused || !g.keepsPausedAssignment(mb, j.Protocols) {
		return false
	}
	was := g.beforeReplacement(mb)
	g.updateMember(mb, j)
	g.proposeReplacement(was)
	return true
}

// drained reports whether a member has given up its tasks in a paused generation. A later commit was delayed, and the numbers of its
// partitions may have changed their meaning.
func (g *Group) drained(mb *member) bool {
	if !g.paused {
		return false
	}
	s, isStreams := image.StreamsSubscription(mb.Protocols)
	return isStreams && !s.Owns
}

// refreshLeader adds a decoy to one subscription of a scaled application. A group leader reads Metadata before it assigns if a member has
// a topic that it does not. With the counts of before a scaling it would find its changelogs invalid, and stop.
func (g *Group) refreshLeader(members []event.JoinMember) {
	if !g.Leader.Durable.App(g.Name).Scaled() {
		return
	}
	if subscription := consumerproto.WithDecoy(members[0].Metadata, g.Name); subscription != nil {
		members[0].Metadata = subscription
	}
}

// miscounted says why an assignment of a scaled application was not made with the counts of its record; "" if it was. No partition is
// assigned if the group leader reports an error. Nor is a task that changes its owner, who may run a release with other topics.
func (g *Group) miscounted(members []image.MemberImage) string {
	app := g.Leader.Durable.App(g.Name)
	if !app.Scaled() {
		return ""
	}
	counts, owned := assignedCounts(members), make(map[int32]bool)
	for _, mb := range g.Members {
		for _, set := range consumerproto.ReadOwned(mb.metadata(g.protocol)) {
			for _, partition := range set.Partitions {
				owned[partition] = true
			}
		}
	}
	for _, topic := range slices.Sorted(maps.Keys(counts)) {
		switch in := app.Input(topic); {
		case app.ReadsWhole(topic):
		case in == nil:
			return fmt.Sprintf("the group leader has assigned %q, which is not scaled", topic)
		case counts[topic] > in.Tasks(app.Factor), counts[topic] < in.Tasks(app.Factor) && !owned[in.Tasks(app.Factor)-1]:
			return fmt.Sprintf("the group leader has assigned %d of the %d partitions of %q", counts[topic], in.Tasks(app.Factor), topic)
		}
	}
	return ""
}

// assignedCounts returns one more than the highest assigned partition of each topic.
func assignedCounts(members []image.MemberImage) map[string]int32 {
	counts := make(map[string]int32)
	for i := range members {
		assigned, _ := consumerproto.ReadAssignment(members[i].Assignment)
		for _, set := range assigned {
			for _, partition := range set.Partitions {
				counts[set.Topic] = max(counts[set.Topic], partition+1)
			}
		}
	}
	return counts
}

// DescribeScaling adds whether members have assigned or suspended tasks, and returns the inputs that need the factor.
func (g *Group) DescribeScaling(s *scale.Group) []string {
	if leader := g.ByID[g.leaderID]; g.State == kind.StateCompleting && leader != nil {
		s.Assigning = scale.Assigner{Member: leader.ID, ClientID: leader.Client.ID, Generation: g.Generation}
	}
	for _, mb := range g.Members {
		if g.State == kind.StateStable && !s.Assigned {
			sets, _ := consumerproto.ReadAssignment(mb.assignment)
			s.Assigned = len(sets) > 0
		}
		if mb.suspended && s.Undrained == "" {
			s.Undrained = fmt.Sprintf("the member %q has not closed its tasks", mb.ID)
		}
	}
	return g.describeRelease(s)
}

// CheckScaling returns why the group forbids its application's next record.
func (g *Group) CheckScaling(next *scale.App) error {
	for _, mb := range g.Members {
		switch {
		case g.ProtocolType != consumerproto.Type || mb.metadata(consumerproto.StreamsAssignor) == nil:
			return scale.Refusef("the member %q does not use the Kafka Streams library", mb.ID)
		case !mb.pausable():
			return scale.Refusef("the member %q does not use version %d of Kafka Streams' assignment protocol, so it cannot be paused; "+
				"remove upgrade.from, or stop the application first", mb.ID, consumerproto.StreamsVersion)
		}
	}
	app, subscribed := g.Leader.Durable.App(g.Name), g.Image.Subscribed()
	for _, in := range next.Inputs {
		if app.Input(in.Topic) == nil && !scale.IsRepartitionTopic(g.Name, in.Topic) {
			continue // a new source, which may be kept
		}
		if in.Keeping(false, next.Factor).Base != app.BaseOf(in.Topic, in.ID) && (subscribed.Has(in.Topic) || g.Image.PlainOffsets(in.Topic, in.ID) != nil) {
			return scale.Refusef("the repartition topic %q was created after the last scaling, with a partition for each task; "+
				"use the command of the daemons' release", in.Topic)
		}
	}
	return nil
}
