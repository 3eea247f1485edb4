package consumer

import (
	"slices"

	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/group/internal/kind"
)

// update stores what a member has said of itself, brings epoch and targets up to date, and moves the member towards its target.
// The report of owned partitions is built only if it is needed.
func (g *Group) update(before, to *image.ConsumerMember, report func() kind.Owned) *member {
	reason := ""
	if !before.SameSubscription(&to.Profile) {
		reason = "the subscription of " + to.Member.MemberID + " is new"
	}
	mb := g.put(to)
	g.advance(reason)
	g.retarget()
	if reason != "" || !mb.now.Reconciled(g.TargetEpoch) {
		next := reconcile(mb.now, g.TargetEpoch, report(), func(p image.Grant) bool { return g.freeFor(mb, p) })
		if !next.Classic() && len(mb.now.Revoking) > 0 && next.Revoking.Find(mb.now.Revoking[0].Topic, mb.now.Revoking[0].Partition) == nil {
			g.Timers.Disarm(&mb.limit) // a further revocation gets a timeout of its own
		}
		g.put(&next)
	}
	g.Renew(&mb.Member)
	return mb
}

func (g *Group) freeFor(mb *member, p image.Grant) bool {
	owner := g.owners[partition{p.Topic, p.Partition}]
	return owner == nil || owner == mb
}

// reconcile takes a member one step towards its target. It first gives up what it loses, in its old epoch; only then it enters the
// target's epoch, and gets those partitions of the target that are free.
func reconcile(m image.ConsumerMember, targetEpoch int32, owned kind.Owned, free func(image.Grant) bool) image.ConsumerMember {
	revoking := slices.ContainsFunc(m.Revoking, owned.MayHave)
	var kept, lost image.Grants
	for _, p := range m.Assigned {
		target := m.Target.Find(p.Topic, p.Partition)
		if target != nil && p.ID == (image.TopicID{}) {
			p.ID = target.ID
		}
		// A newer target waits for the revocation under way; a subscription does not.
		if m.Subscribes(p.Topic) && (revoking || target != nil && target.ID == p.ID) {
			kept = append(kept, p)
		} else {
			lost = append(lost, p)
		}
	}
	if revoking {
		lost = append(lost, m.Revoking...)
		slices.SortFunc(lost, image.CompareGrants)
	}
	// A member in epoch 0 has just taken the place of a static one, and consumes nothing yet.
	if m.Epoch > 0 && slices.ContainsFunc(lost, owned.MayHave) {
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
		} else if m.Subscribes(p.Topic) && free(p) {
			p.Epoch = targetEpoch
			m.Assigned = append(m.Assigned, p)
		}
	}
	return m
}
