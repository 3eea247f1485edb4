package ranges

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/group/lanes"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/keyrange"
)

// A member of the consumer protocol (KIP-848) is a plain cooperative member here. Its heartbeat acts as a JoinGroup if the member's
// state has changed, and as a SyncGroup if its assignment has. Its epoch is its generation, which never changes: leases fence its
// commits.

// ConsumerHeartbeat handles a ConsumerGroupHeartbeat (key 68).
func (g *Group) ConsumerHeartbeat(h *event.ConsumerHeartbeat) bool {
	if !g.Busy && g.behind() {
		g.Proceed()
	}
	mb := g.ByID[h.MemberID]
	if g.Busy && (mb == nil || h.Epoch <= 0 || mb.Joining > 0) { // the checks need the members as they are after the record in flight
		g.EnqueueHeartbeat(h)
		return true
	}
	if refusal := g.checkConsumer(h, mb); refusal != nil {
		g.Leader.RefuseHeartbeat(h, refusal)
		return true
	}
	if mb != nil && mb.Profile != nil {
		mb.assignedAt = 0
		mb.reported.Note(h.Owned)
		g.acknowledgeForfeits(mb)
		g.acknowledgeGrants(mb, h)
		if len(mb.forfeited) > 0 && h.Epoch > 0 && mb.reported.Demand() {
			g.Leader.Reply(h.Req, &event.ConsumerHeartbeatResult{Code: image.CoordinatorNotAvailable}) // clients come back with a full request
			return true
		}
	}
	g.heartbeats[h.Req] = h
	if h.Epoch == event.EpochLeave {
		g.Leave(&event.Leave{Req: h.Req, Group: h.Group, Members: []event.LeaveMember{{MemberID: h.MemberID}}})
		return true
	}
	switch in := g.joinFor(h, mb); {
	case in != nil:
		g.await(in, mb)
	case g.mustRejoin(mb) || mb.resend || mb.Sync != 0:
		g.delaySync(mb, h.Req)
	default:
		delete(g.heartbeats, h.Req)
		g.Leader.Renew(&mb.Member)
		g.Leader.Reply(h.Req, g.heartbeatResult(h, mb, h.Full()))
		return true
	}
	g.Proceed()
	return true
}

// checkConsumer returns the refusal of a heartbeat, or nil. The member may be nil.
func (g *Group) checkConsumer(h *event.ConsumerHeartbeat, mb *member) *event.ConsumerHeartbeatResult {
	if most := g.Leader.Config.Consumer.MaxSize; h.Epoch >= 0 && mb == nil && len(g.Members) >= most && g.Static(h.InstanceID) == nil {
		return kind.GroupFull(most)
	}
	sender := kind.Sender{Known: mb != nil && mb.Profile != nil}
	if owner := g.Static(h.InstanceID); owner != nil {
		sender.Owner, sender.Replaceable = owner.ID, owner.Profile == nil || owner.Profile.Away
	}
	if refusal := g.Leader.CheckSender(h, sender); refusal != nil || h.Epoch < 0 {
		return refusal
	}
	if h.Epoch > 0 && (h.Epoch != mb.generation || mb.Profile.Away) {
		m := mb.consumer()
		m.Assigned, m.Revoking = g.grantsOf(mb.ID)
		m.Assigned = m.Held() // a response from before the conversion may have been lost, and one after it
		if refusal := kind.CheckEpoch(h, &m); refusal != nil {
			return refusal
		}
	}
	if mb == nil && g.rejectsPlain() {
		return kind.HeartbeatError(image.InvalidRequest, "Group %s has key-range members, and group.keyrange.plain.join is reject.", g.Name)
	}
	if v := layout.ViewAmong(&g.Leader.Config, h.Topics); v != "" {
		return kind.HeartbeatError(image.InvalidRequest, "%s is a view, and group %s has key-range members.", v, g.Name)
	}
	return kind.BadRegex(h)
}

// consumer returns a consumer-protocol member as a consumer group would hold it, without partitions.
func (mb *member) consumer() image.ConsumerMember {
	return image.ConsumerMember{Profile: *mb.Profile, Epoch: mb.generation, Previous: image.AnyEpoch, Member: image.MemberImage{
		MemberID: mb.ID, InstanceID: mb.Instance, Client: mb.Client,
		SessionTimeout: kind.Milliseconds(mb.Session), RebalanceTimeout: kind.Milliseconds(mb.Rebalance),
	}}
}

// grantsOf returns the partitions and lanes that a plain member holds in the image.
func (g *Group) grantsOf(id string) (assigned, revoking image.Grants) {
	if g.Image.Ranges == nil { // the member is to convert the group
		return nil, nil
	}
	sm := g.Image.Ranges.Member(id)
	if sm == nil {
		return nil, nil
	}
	for _, pi := range g.Image.Ranges.Partitions {
		for r := range pi.Cut() {
			if !sm.Has(pi.SoleOwner(r).Worker) || layout.Outdated(g.Group, pi) {
				continue
			}
			number, ok := lanes.NumberOf(g.Group, layout.KeyOf(pi), r)
			switch p := (image.Grant{Topic: pi.Topic, ID: pi.ID, Partition: number}); {
			case !ok:
			case pi.DrainAt(r.Lo) != nil || pi.Lanes == nil && len(pi.Drains) > 0:
				revoking = append(revoking, p)
			default:
				assigned = append(assigned, p)
			}
		}
	}
	if g.Leader.Durable.LaneChanges() > 0 {
		slices.SortFunc(assigned, image.CompareGrants)
		slices.SortFunc(revoking, image.CompareGrants)
	}
	return assigned, revoking
}

// holdsWhole reports whether a plain member holds a partition in the image.
func (g *Group) holdsWhole(mb *sharedMember, key layout.Key) bool {
	pi := g.partitionOf(key)
	return pi != nil && pi.Lanes == nil && holds(pi, mb.Workers[0].Number)
}

// mayKeep reports whether the revocation of a lease can be called off. A member of the consumer protocol with a later grant must complete
// it, as on Kafka: otherwise its assignment could equal an older one, and its report of that one would release the later grant.
func (g *Group) mayKeep(mb *member, lease keyrange.Lease) bool {
	if mb.Profile == nil {
		return true
	}
	sm := g.Image.Ranges.Member(mb.ID)
	return sm == nil || sm.Applied <= lease
}

// joinFor returns the join that a heartbeat acts as; nil if the member, which may be nil, is unchanged and releases nothing.
func (g *Group) joinFor(h *event.ConsumerHeartbeat, mb *member) *joining {
	var before image.ConsumerMember
	if mb != nil && mb.Profile != nil {
		before = mb.consumer()
	}
	m, owned := before, kind.OwnedByID(h.Owned)
	if h.Epoch == event.EpochAway {
		m.Away, owned = true, kind.Owned{}
	} else {
		g.Leader.Amend(&m, h)
	}
	if g.lanes == nil {
		before.Member.Client = m.Member.Client // a range group without lanes keeps that of the first join
	}
	same := m.Equal(&before) && h.Epoch != event.EpochAway
	if same && owned == nil {
		return nil
	}
	// Only revoked partitions count as released: a client reports a new partition some heartbeats late. They are released all together
	// or not at all: a client that is still revoking may be about to take up a partition that it does not report.
	assigned, released := g.grantsOf(h.MemberID)
	if owned == nil || !owned.Within(assigned) {
		released = nil
	}
	if same && len(released) == 0 {
		return nil
	}
	return &joining{
		id: h.MemberID, consumer: true, released: released,
		Req: h.Req, Group: h.Group, MemberID: h.MemberID, InstanceID: m.Member.InstanceID, Client: m.Member.Client,
		SessionTimeout:   time.Duration(m.Member.SessionTimeout) * time.Millisecond,
		RebalanceTimeout: time.Duration(m.Member.RebalanceTimeout) * time.Millisecond,
		ProtocolType:     consumerproto.Type, Protocols: m.Protocols(),
		Subscription: &event.Subscription{Topics: m.Topics(), Cooperative: true},
	}
}

func (g *Group) heartbeatResult(h *event.ConsumerHeartbeat, mb *member, withAssignment bool) *event.ConsumerHeartbeatResult {
	result := &event.ConsumerHeartbeatResult{
		MemberID: mb.ID, Epoch: mb.generation, Regex: mb.Profile.Regex,
		Interval: g.Leader.HeartbeatInterval(h, mb.MustRevoke || mb.Owes || g.Image.IsPausedBriefly()),
	}
	if withAssignment {
		assigned, revoking := g.grantsOf(mb.ID)
		g.awaitRevocation(mb, revoking)
		result.Assignment, mb.resend = kind.ByTopicID(assigned), false
		mb.assignedAt = g.Leader.Now
	}
	return result
}

// longestPoll is the default of Java's max.poll.interval.ms.
const longestPoll = 5 * time.Minute

// isSilencedByMove reports whether a member of a group with lanes is alive, and may be silent only because its assignment has changed:
// franz-go then sends no heartbeat until its poll ends. If it were removed, the record that keeps it busy would go round the group.
func (g *Group) isSilencedByMove(mb *member) bool {
	return g.lanes != nil && mb.assignedAt > 0 && g.Leader.Now < mb.assignedAt+longestPoll && g.Observed.IsConnected(mb.ID, g.Leader.Now-mb.Session)
}

// takeTimeout is for how long nothing is revoked from a member that has not reported its last grant. Lanes can move again at once, and a
// client that has never taken a lane may not report that it lacks it. It would hold the lane up until it is fenced.
const takeTimeout = 30 * time.Second

func (g *Group) acknowledgeGrants(mb *member, h *event.ConsumerHeartbeat) {
	if h.Owned == nil || g.Leader.Now >= mb.takesUntil {
		return
	}
	owned := kind.OwnedByID(h.Owned)
	if assigned, _ := g.grantsOf(mb.ID); !slices.ContainsFunc(assigned, func(p image.Grant) bool { return !owned.MayHave(p) }) {
		mb.takesUntil = 0
	}
}

// awaitRevocation starts the rebalance timeout of a member that is being told to revoke. As in a consumer group, a revocation that follows
// a finished one has a timeout of its own.
func (g *Group) awaitRevocation(mb *member, revoking image.Grants) {
	switch {
	case len(revoking) == 0:
		g.Leader.Timers.Disarm(&mb.revocationEnd)
	case !mb.revocationEnd.Armed() || !slices.Contains(revoking, mb.revoking):
		mb.revoking = revoking[0]
		g.Leader.Timers.Arm(&mb.revocationEnd, g.Leader.Now+mb.Rebalance)
	}
}

// revocationLimit removes a member that has not revoked in time.
func (g *Group) revocationLimit(mb *member) {
	if _, revoking := g.grantsOf(mb.ID); mb.Profile == nil || !slices.Contains(revoking, mb.revoking) {
		return
	}
	g.Leader.Timers.Arm(&mb.revocationEnd, g.Leader.Now+kind.RetryDelay) // the record of its release or its removal may fail
	if mb.Joining == 0 && !g.lanes.Spares(mb.shared()) {
		g.expel(mb, "did not revoke its partitions within the rebalance timeout")
	}
}

// reply answers a join, sync or leave whose outcome is code. If the request is a heartbeat, that goes on to its next stage.
func (g *Group) reply(req event.ReqID, code image.Code, result event.Result) {
	h := g.heartbeats[req]
	if h == nil {
		g.Leader.Reply(req, result)
		return
	}
	_, joined := result.(event.JoinResult)
	switch mb := g.ByID[h.MemberID]; {
	case code == image.None && h.Epoch < 0:
		result = &event.ConsumerHeartbeatResult{MemberID: h.MemberID, Epoch: h.Epoch}
	case code == image.RebalanceInProgress, code == image.None && mb.Profile == nil:
		result = &event.ConsumerHeartbeatResult{Code: image.CoordinatorNotAvailable} // clients come back with a full request
	case code != image.None:
		result = &event.ConsumerHeartbeatResult{Code: code}
	case joined:
		if h.Epoch == event.EpochJoin { // the member did not exist when the report arrived, and may never send another
			mb.reported.Note(h.Owned)
		}
		g.delaySync(mb, req)
		return
	default:
		// The sync may have taken a partition that the client never had, and will therefore never acknowledge.
		if in := g.joinFor(h, mb); in != nil && len(in.released) > 0 {
			g.await(in, mb)
			return
		}
		result = g.heartbeatResult(h, mb, true)
	}
	delete(g.heartbeats, req)
	g.Leader.Reply(req, result)
}

// original returns the request that a join or leave arrived as, for the kind of group that takes over.
func (g *Group) original(req event.ReqID, as event.Event) event.Event {
	if h := g.heartbeats[req]; h != nil {
		delete(g.heartbeats, req)
		return h
	}
	return as
}

// becomeConsumerGroup proposes the conversion if the last range member has left and a consumer-protocol member stays.
func (g *Group) becomeConsumerGroup() bool {
	if g.hasRangeMember() ||
		!slices.ContainsFunc(g.Members, func(mb *member) bool { return mb.Profile != nil }) ||
		slices.ContainsFunc(g.joins, func(in *joining) bool { return in.Range != nil }) || len(g.timedOut) > 0 || g.Leader.Now < g.retryAt {
		return false
	}
	// The answer only changes with the inputs of the target.
	if g.lanes != nil && g.planned == g.structure && g.topics == g.Leader.Durable.TopicChanges() && g.keepsKind {
		return false
	}
	stays := lanes.NeededBy(g.Group, g.sharedMembers)
	if stays || slices.ContainsFunc(g.Image.Ranges.Partitions, func(pi *image.PartitionImage) bool { return pi.Lanes != nil && g.Image.Ranges.PlainHolds(pi) }) {
		g.keepsKind = stays
		return false
	}
	if !g.securing.SecuresAll() { // the assignor of the consumer group may move any partition
		return false
	}
	im := g.Image
	r := &image.ConsumerUpdate{
		Group: g.Name, Sequence: im.NextSequence(), Time: g.Leader.Wall, Begin: true, Protocol: kind.AssignorUniform,
		Epoch: im.Generation + 1, TargetEpoch: im.Generation,
	}
	for _, mi := range im.Members {
		mb := g.ByID[mi.MemberID]
		m := image.ConsumerMember{Member: mi, Names: mb.Topics, Epoch: mb.generation}
		if mb.Profile != nil {
			m = mb.consumer()
		}
		m.Assigned, m.Revoking = g.grantsOf(mb.ID)
		m.Target = m.Assigned
		r.Members = append(r.Members, m)
	}
	r.TopicsHash = g.Leader.Durable.TopicsHash(image.TopicsOfConsumers(r.Members))
	g.ProposeAlone(r, &kind.Waiter{Failed: func(image.Code) { g.retryAt = g.Leader.Now + kind.RetryDelay }})
	return true
}
