package consumer

import (
	"maps"
	"slices"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
)

// update stores a member's subscription, updates the group epoch and the targets, and moves the member towards its target. The report of
// owned partitions is built only if it is needed.
func (g *Group) update(before, to *image.ConsumerMember, report func() kind.Owned) *member {
	reason := ""
	if !before.SameSubscription(&to.Profile) {
		reason = "the subscription of " + to.Member.MemberID + " is new"
	}
	mb := g.put(to)
	g.bumpEpoch(reason)
	g.retarget()
	// The assignment interval delays a new target, but not the loss of a deleted topic.
	if reason != "" || !mb.state.Reconciled(g.TargetEpoch) || g.TargetEpoch != g.Epoch && slices.ContainsFunc(mb.state.Assigned, g.deleted) {
		next := g.reconcile(mb, report())
		if !next.Classic() && len(mb.state.Revoking) > 0 && next.Revoking.Find(mb.state.Revoking[0].Topic, mb.state.Revoking[0].Partition) == nil {
			g.Leader.Timers.Disarm(&mb.RebalanceEnd) // a further revocation gets a timeout of its own
		}
		g.put(&next)
	}
	g.Leader.Renew(&mb.Member)
	return mb
}

// owner returns the member that holds a partition, or nil.
func (g *Group) owner(p image.Grant) *member {
	if mb := g.owners[keyOf(p)]; mb != nil {
		return mb
	}
	p.ID = image.TopicID{}
	return g.owners[keyOf(p)]
}

// deleted reports whether a partition has the id of a deleted topic.
func (g *Group) deleted(p image.Grant) bool {
	t := g.Leader.Durable.Topic(p.Topic)
	return p.ID != (image.TopicID{}) && (!t.Exists() || t.ID != p.ID)
}

// revokesDeletedTopic reports whether a member's report has a topic id that neither its partitions nor the image have. A range group
// forgets a deleted topic at once, and may then be converted. The client takes up its new partitions only after that revocation, so their
// absence from the report is no release.
func (g *Group) revokesDeletedTopic(m *image.ConsumerMember, owned kind.Owned) bool {
	if len(owned) == 0 {
		return false
	}
	unknown := maps.Clone(owned)
	known := map[image.TopicID]bool{{}: true}
	isKnown := func(p image.Grant, _ struct{}) bool { return known[p.ID] }
	for _, p := range m.Held() {
		known[p.ID] = true
	}
	maps.DeleteFunc(unknown, isKnown)
	if len(unknown) == 0 {
		return false
	}
	g.Leader.Durable.Topics(func(_ string, id image.TopicID, _ int32) { known[id] = true })
	maps.DeleteFunc(unknown, isKnown)
	return len(unknown) > 0
}

// reconcile moves a member one step towards its target. It first revokes the partitions that it loses, in its old epoch. Only then does it
// enter the target's epoch and get the target's free partitions.
func (g *Group) reconcile(mb *member, owned kind.Owned) image.ConsumerMember {
	m, targetEpoch := mb.state, g.TargetEpoch
	if g.revokesDeletedTopic(&m, owned) {
		owned = nil
	}
	mayHave := func(p image.Grant) bool {
		// A client cannot resolve the id of a deleted topic. If it has never reported that id, it has nothing to revoke, and sends no
		// report.
		return owned.MayHave(p) && (owned != nil || !g.deleted(p) || !mb.reported.Lacks(p.ID))
	}
	revoking := slices.ContainsFunc(m.Revoking, mayHave)
	var kept, lost image.Grants
	for _, p := range m.Assigned {
		target := m.Target.Find(p.Topic, p.Partition)
		if target != nil && p.ID == (image.TopicID{}) {
			p.ID = target.ID
		}
		// A newer target waits for the revocation under way; a subscription or a deletion does not.
		if m.Subscribes(p.Topic) && !g.deleted(p) && (revoking || target != nil && target.ID == p.ID) {
			kept = append(kept, p)
		} else {
			lost = append(lost, p)
		}
	}
	if revoking {
		lost = append(lost, m.Revoking...)
		slices.SortFunc(lost, image.CompareGrants)
	}
	// A member in epoch 0 has just replaced a static one, and consumes nothing yet.
	if m.Epoch > 0 && slices.ContainsFunc(lost, mayHave) {
		m.Assigned, m.Revoking = kept, lost
		return m
	}
	if m.Epoch != targetEpoch {
		m.Previous, m.Epoch = m.Epoch, targetEpoch
	}
	m.Assigned, m.Revoking = nil, nil
	for _, p := range m.Target {
		if old := kept.Find(p.Topic, p.Partition); old != nil {
			m.Assigned = append(m.Assigned, *old)
		} else if owner := g.owner(p); m.Subscribes(p.Topic) && !g.deleted(p) && (owner == nil || owner == mb) {
			p.Epoch = targetEpoch
			m.Assigned = append(m.Assigned, p)
		}
	}
	return m
}
