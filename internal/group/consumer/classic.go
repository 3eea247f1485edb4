package consumer

import (
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/plant"
)

// This file handles the requests of classic members. JoinGroup has the role of ConsumerGroupHeartbeat, SyncGroup fetches the assignment,
// and Heartbeat signals when to rejoin. The generation is the member epoch, and there is no group leader.

// Join handles a JoinGroup (key 11). It returns false for a range member, which needs a range group.
func (g *Group) Join(j *event.Join) bool {
	g.CatchUp()
	switch {
	case j.OffersRanges():
		return false
	case g.MustQueue():
		g.EnqueueJoin(j)
	case len(g.Members) == 0:
		g.MakeClassicFor(j)
	case !g.HasCapacity(g.Leader.Config.Consumer.MaxSize, j.MemberID, j.InstanceID):
		g.Leader.RefuseJoin(j, image.GroupMaxSizeReached, "")
	case !g.supports(j):
		g.Leader.RefuseJoin(j, image.InconsistentGroupProtocol, "")
	case j.MemberID == "" && j.InstanceID == nil && j.Version >= 4: // KIP-394; any id is admitted, so none is stored
		g.Leader.Reply(j.Req, kind.RefusedJoin(image.MemberIDRequired, consumerproto.ShortID(j.FreshID)))
	default:
		g.admit(j)
	}
	return true
}

func (g *Group) supports(j *event.Join) bool {
	return (g.Leader.Config.Consumer.Migration != kind.MigrateNever || g.ByID[j.MemberID] != nil) &&
		j.ProtocolType == consumerproto.Type && j.Subscription != nil &&
		slices.ContainsFunc(j.Protocols, func(p image.Protocol) bool { return g.protocolCounts[p.Name] >= g.classicMembers })
}

func (g *Group) admit(j *event.Join) {
	id := strings.Clone(j.MemberID)
	if id == "" {
		id = consumerproto.ShortID(j.FreshID)
	} else if _, code := g.Find(id, j.InstanceID); j.InstanceID != nil && code != image.None {
		g.Leader.RefuseJoin(j, code, "")
		return
	}
	before := g.predecessor(id, j.InstanceID, j.Reason)
	to := before
	to.Profile = image.Profile{Names: kind.SortedNames(before.Names, j.Subscription.Topics)}
	to.Member = image.MemberImage{
		MemberID: id, InstanceID: image.CloneInstance(j.InstanceID), Protocols: image.CloneProtocols(j.Protocols),
		Client:         image.Client{ID: strings.Clone(j.Client.ID), Host: strings.Clone(j.Client.Host)},
		SessionTimeout: kind.Milliseconds(j.SessionTimeout), RebalanceTimeout: kind.Milliseconds(j.RebalanceTimeout),
	}
	to.Assignor = before.Assignor // a replacement alone is no reason for a rebalance
	mb := g.update(&before, &to, func() kind.Owned { return kind.OwnedByName(j.Subscription.Owned) })
	g.Leader.Timers.Disarm(&mb.RebalanceEnd)
	g.Demand(&mb.EpochMember, actionSync)
	protocolType := consumerproto.Type
	g.Respond(nil, j.Req, *j, event.JoinResult{
		Generation: mb.state.Epoch, ProtocolType: &protocolType, ProtocolName: &mb.Protocols[0].Name, MemberID: id,
	})
}

// findClassic returns the classic member that sends a request in its generation.
func (g *Group) findClassic(id string, instance *string, generation int32) (*member, image.Code) {
	g.CatchUp()
	switch mb, code := g.Find(id, instance); {
	case code != image.None:
		return nil, code
	case !mb.state.Classic():
		return nil, image.UnknownMemberID
	case generation == mb.state.Epoch:
		return mb, image.None
	case generation == mb.committedEpoch:
		return nil, image.RebalanceInProgress // its JoinGroup response is still in transit
	}
	return nil, image.IllegalGeneration
}

// Sync handles a SyncGroup (key 14).
func (g *Group) Sync(s *event.Sync) {
	mb, code := g.findClassic(s.MemberID, s.InstanceID, s.Generation)
	result := event.SyncResult{Code: code}
	switch {
	case code != image.None:
		g.NoticeFenced(code, s.Generation, s.MemberID, "sync")
	case mb.Action != actionSync && mb.OffersInstead(s.ProtocolName, mb.Protocols[0].Name):
		result.Code = image.RebalanceInProgress
		g.Demand(&mb.EpochMember, actionJoin)
	case s.ProtocolType != nil && *s.ProtocolType != consumerproto.Type, s.ProtocolName != nil && *s.ProtocolName != mb.Protocols[0].Name:
		result.Code = image.InconsistentGroupProtocol
	case mb.state.Epoch < g.TargetEpoch && len(mb.state.Revoking) == 0:
		result.Code = image.RebalanceInProgress
		g.Demand(&mb.EpochMember, actionJoin)
	default:
		result = event.SyncResult{ProtocolType: s.ProtocolType, ProtocolName: s.ProtocolName, Assignment: mb.state.ClassicAssignment(mb.state.Assigned)}
		g.Leader.Renew(&mb.Member)
		if mb.Action == actionSync {
			g.Leader.Timers.Disarm(&mb.RebalanceEnd)
		}
	}
	var about *kind.EpochMember
	if mb != nil {
		about = &mb.EpochMember
	}
	g.Respond(about, s.Req, *s, result)
}

// Heartbeat answers key 12.
func (g *Group) Heartbeat(memberID string, instance *string, generation int32) image.Code {
	mb, code := g.findClassic(memberID, instance, generation)
	if code != image.None {
		g.NoticeFenced(code, generation, memberID, "heartbeat")
		return code
	}
	g.Leader.Renew(&mb.Member)
	if g.classicMembers == len(g.Members) { // no ConsumerGroupHeartbeat will trigger this
		g.bumpEpoch("")
		g.retarget()
		if !g.Busy && g.downgradeTo() != "" { // the member for which the group was converted never joined
			g.MemberLeft = true
			g.MarkChanged()
		}
		g.Proceed()
	}
	if !g.mustRejoin(mb) {
		return image.None
	}
	g.Demand(&mb.EpochMember, actionJoin)
	return image.RebalanceInProgress
}

func (g *Group) mustRejoin(mb *member) bool {
	m := &mb.state
	if m.Epoch < g.TargetEpoch || len(m.Revoking) > 0 || mb.RebalanceEnd.Armed() && mb.Action == actionJoin {
		return true
	}
	return !plant.NoRejoinHint && !m.Reconciled(g.TargetEpoch) && slices.ContainsFunc(m.Target, func(p image.Grant) bool {
		return g.owner(p) == nil && !g.deleted(p) && m.Subscribes(p.Topic)
	})
}

// Leave handles a LeaveGroup (key 13), by which an operator removes members of either protocol.
func (g *Group) Leave(l *event.Leave) {
	g.CatchUp()
	result, before := event.LeaveResult{Members: make([]event.LeaveMemberResult, len(l.Members))}, len(g.Members)
	for i, lm := range l.Members {
		mb, code := g.Find(lm.MemberID, lm.InstanceID)
		if static := g.Static(lm.InstanceID); static != nil && lm.MemberID == "" {
			mb, code = static, image.None
		}
		if code == image.None {
			g.Dismiss(mb, event.MemberLeft, kind.Reason(lm.Reason))
		}
		result.Members[i] = event.LeaveMemberResult{MemberID: lm.MemberID, InstanceID: lm.InstanceID, Code: code}
	}
	if len(g.Members) < before {
		g.afterLeaves()
	}
	g.Respond(nil, l.Req, *l, result)
}

// Vouch renews the session of a member whose join waits for a conversion.
func (g *Group) Vouch(memberID string, instance *string) image.Code {
	mb, code := g.Find(memberID, instance)
	if code == image.None {
		g.Leader.Renew(&mb.Member)
	}
	return code
}
