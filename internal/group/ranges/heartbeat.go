package ranges

import (
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// Heartbeat answers a Heartbeat to a range group. Only a member that has a range to release, to receive or to get back is told to
// rejoin; the others keep running.
func (g *Group) Heartbeat(memberID string, instance *string, generation int32) image.Code {
	mb, code := g.findMember(memberID, instance)
	if code != image.None {
		g.NoticeFenced(code, generation, memberID, "heartbeat")
		return code
	}
	if !mb.inGeneration(generation) {
		return image.IllegalGeneration
	}
	g.Leader.Renew(&mb.Member)
	if !g.Busy && g.behind() {
		g.Proceed()
		if g.ByID[mb.ID] != mb {
			return g.Image.Refusal(mb.Instance) // a record that was reported as failed has removed or replaced it
		}
	}
	if generation != mb.generation {
		return image.RebalanceInProgress // it rejoined but missed the response, and would never sync
	}
	if g.mustRejoin(mb) {
		if !mb.RejoinDemanded {
			g.lanes.NoteRefresh(mb.shared())
		}
		g.demandRejoin(mb)
		return image.RebalanceInProgress
	}
	return image.None
}

// behind reports whether Proceed has changes to catch up with.
func (g *Group) behind() bool {
	return g.reconciled != g.version || g.imageSequence != g.Image.Sequence || g.topics != g.Leader.Durable.TopicChanges() || g.verdictMayHaveCome() ||
		g.paused != g.Image.IsPaused()
}

// inGeneration reports whether a generation is the member's own. Until its next SyncGroup, a member that has rejoined may still have
// requests of the previous generation in flight. A member of the consumer protocol may have any epoch from before the conversion.
func (mb *member) inGeneration(generation int32) bool {
	return generation == mb.generation || generation > 0 &&
		(mb.Joined && generation == mb.oldGeneration || mb.Profile != nil && generation < mb.generation)
}

// mustRejoin reports whether a member must be told to rejoin now.
func (g *Group) mustRejoin(mb *member) bool {
	return g.needsRejoin(mb) && g.securing.MayRejoin(mb.shared())
}

// needsRejoin reports whether the target needs a member to rejoin. It is false for a member that is already rejoining.
func (g *Group) needsRejoin(mb *member) bool {
	switch {
	case mb.Joined || mb.Joining > 0 || mb.Sync != 0:
		return false
	case !mb.RejoinDemanded && mb.AwaitsLanesInMetadata(g.Leader.Now):
		return false
	case mb.RejoinDemanded || mb.MustRevoke || mb.HasReturning || mb.MissesLanes():
		return true
	case mb.Owes && g.Leader.Now >= mb.SyncedAt+g.Leader.Config.RebalancePause:
		return true // it may have missed the revocation; its next JoinGroup shows that
	case mb.Plain && !mb.Cooperative && mb.Holds && g.lanes == nil: // each grant stops an eager member, so grants of whole partitions are batched
		return mb.CanAcquire && g.Leader.Now >= mb.SyncedAt+g.Leader.Config.RebalancePause
	}
	return mb.CanAcquire
}

// demandRejoin makes sure that a member is told to join again until it does, or its rebalance timeout has passed.
func (g *Group) demandRejoin(mb *member) {
	if !mb.RejoinDemanded {
		mb.RejoinDemanded = true
		mb.ToldToRejoin(g.Leader.Now)
		g.Leader.Timers.Arm(&mb.rebalanceEnd, g.Leader.Now+mb.Rebalance)
	}
}

// memberLimit removes a member that did not join again, or did not sync, in time.
func (g *Group) memberLimit(mb *member) {
	if mb.Joining > 0 || mb.Sync != 0 || !mb.Joined && !mb.RejoinDemanded {
		return
	}
	if !mb.Joined && g.lanes.Spares(mb.shared()) {
		g.Leader.Timers.Arm(&mb.rebalanceEnd, g.Leader.Now+mb.Rebalance)
		return
	}
	why := "did not join again within the rebalance timeout"
	if mb.Joined {
		why = "did not sync within the rebalance timeout"
	}
	g.expel(mb, why)
}

// expel makes the next record remove a member whose timeout has expired.
func (g *Group) expel(mb *member, why string) {
	if mb.expelled {
		return
	}
	mb.expelled = true
	g.Leader.Notice(event.Notice{Kind: event.MemberExpired, Group: g.Name, Generation: mb.generation, Member: mb.ID, Reason: why})
	g.timedOut = append(g.timedOut, mb)
	g.Proceed()
}

// revive renews a session that expired while the member's request was delayed.
func (g *Group) revive(mb *member) {
	if !mb.Expiry.Armed() && !mb.AwaitsResponse() && !mb.expelled {
		g.Leader.Renew(&mb.Member)
	}
}

// expireMember removes a member whose session has expired, unless its request is delayed.
func (g *Group) expireMember(mb *member) {
	if mb.AwaitsResponse() {
		return // the response renews its session
	}
	if g.isSilencedByMove(mb) {
		g.Leader.Timers.Arm(&mb.Expiry, g.Leader.Now+mb.Session/4) // it goes on counting as silent
		return
	}
	g.expel(mb, "session timed out")
}

// Revokes reports whether a revocation from plain members is due or under way.
func (g *Group) Revokes() bool { return g.securing.Revokes() }
