package group

import (
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
)

// This file has the checks of members' requests that are common to all kinds, and the responses for groups that are not loaded.

// join handles a JoinGroup (key 11).
func (m *Machine) join(j event.Join) {
	if j.Group == "" {
		m.leader.RefuseJoin(&j, image.InvalidGroupID, j.MemberID)
		return
	}
	if cfg := &m.leader.Config; j.SessionTimeout < cfg.MinSessionTimeout || j.SessionTimeout > cfg.MaxSessionTimeout {
		m.leader.RefuseJoin(&j, image.InvalidSessionTimeout, j.MemberID)
		return
	}
	if image.ProfileOf(j.Protocols) != nil {
		m.leader.RefuseJoin(&j, image.InconsistentGroupProtocol, j.MemberID)
		return
	}
	g := m.enter(j.Group)
	switch {
	case g != nil:
	case m.image.Group(j.Group) != nil:
		g = m.load(j.Group)
	case j.MemberID == "":
		g = m.create(j.Group)
	default:
		m.leader.RefuseJoin(&j, image.UnknownMemberID, j.MemberID)
		return
	}
	if m.admission.refusesJoin(g, &j) {
		m.unloadIfIdle(g)
		return
	}
	if j.InstanceID != nil && m.leader.Config.Lanes.Inspects {
		g.Observed.Rejoins(g.Image, *j.InstanceID, j.Client.ID)
	}
	if g.needsLanes(&j) && !m.admitsTool(g, &j) || !g.Kind.Join(&j) {
		g.convertFor(&j)
	}
	g.convertForNewcomers()
	m.unloadIfIdle(g)
}

// sync handles a SyncGroup (key 14).
func (m *Machine) sync(s event.Sync) {
	switch g := m.enter(s.Group); {
	case s.Version >= 5 && (s.ProtocolType == nil || s.ProtocolName == nil):
		m.leader.Reply(s.Req, event.SyncResult{Code: image.InconsistentGroupProtocol})
	case g == nil || s.Group == "":
		m.leader.Reply(s.Req, event.SyncResult{Code: noGroup(s.Group, image.UnknownMemberID)})
	default:
		g.Kind.Sync(&s)
	}
}

// heartbeat answers a Heartbeat (key 12).
func (m *Machine) heartbeat(h *event.Heartbeat) {
	code := image.UnknownMemberID
	if h.Group == "" {
		code = image.InvalidGroupID
	} else if g := m.enter(h.Group); g != nil {
		code = g.Kind.Heartbeat(h.MemberID, h.InstanceID, h.Generation)
	}
	if code == image.None {
		m.leader.Reply(h.Req, event.HeartbeatResult{}) // converting a constant to an interface does not allocate
		return
	}
	m.leader.Reply(h.Req, event.HeartbeatResult{Code: code})
}

// leave handles a LeaveGroup (key 13).
func (m *Machine) leave(l event.Leave) {
	if l.Group == "" {
		m.leader.Reply(l.Req, event.LeaveResult{Code: image.InvalidGroupID})
		return
	}
	if g := m.enter(l.Group); g != nil {
		g.Kind.Leave(&l)
		m.unloadIfIdle(g)
		return
	}
	m.leader.RefuseLeave(&l)
}

// commit handles an OffsetCommit (key 8).
func (m *Machine) commit(c *event.Commit) {
	if c.Generation < 0 {
		spreadReset(m.image.App(c.Group), c)
	}
	if c.MemberID == "" {
		m.noteReset(c.Group)
	}
	if g := m.enter(c.Group); g != nil {
		g.MeterCommit(c)
		if !g.resetPaused(c) && !g.commitForTool(c) {
			g.Kind.Commit(c)
		}
		return
	}
	kind.CommitWithoutMembers(&m.leader, &m.lanes, m.image.Group(c.Group), c)
}
