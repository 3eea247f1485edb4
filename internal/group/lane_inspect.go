package group

import (
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// followGrants shows a change of the image to the group's observer.
func (m *Machine) followGrants(g *kind.Group) {
	if m.leader.Config.Lanes.Inspects {
		g.Observed.Changed(m.image, g.Image, m.servesLanes(g.Name) || g.Image != nil && g.Image.Positions.AnySecured(), m.leader.Now)
	}
}

// noteTold shows the response to a client's OffsetFetch to the group's observer.
func (m *Machine) noteTold(f *event.Fetch, r *event.FetchedGroup) {
	if g := m.loaded[r.Group]; g != nil && f.ClientID != nil && m.leader.Config.Lanes.Inspects {
		g.Observed.Told(m.image, g.Image, *f.ClientID, r.Topics, m.leader.Now)
	}
}

// challenge lets a group with lanes replace offsets in the response to a member's OffsetFetch. No member asks for all topics to begin.
func (m *Machine) challenge(f *event.Fetch, asked *event.FetchGroup, r *event.FetchedGroup) {
	if g := m.loaded[r.Group]; g != nil && f.ClientID != nil && !asked.All {
		if k, ok := g.Kind.(laneKind); ok {
			k.Challenge(image.Client{ID: *f.ClientID, Host: f.ClientHost}, asked.MemberID, r.Topics)
		}
	}
}

// listInspection adds the inspection of a group with lanes switched on, if it is due. Its members are inspected before they need lanes,
// so that the split need not wait.
func (m *Machine) listInspection(g *loadedGroup) {
	interest := m.probeInterest(g.Name)
	if r, ok := g.Kind.(laneKind); ok {
		interest = max(interest, r.Interest())
	}
	if m.inspects(g) && (g.Observed.Due(interest, m.leader.Now) && m.servesLanes(g.Name) || m.positionsDue(g)) {
		m.leader.Effects.Lanes.Inspections = append(m.leader.Effects.Lanes.Inspections, g.Observed.Inspect(m.image, g.Image, m.leader.Now))
	}
}

func (m *Machine) inspects(g *loadedGroup) bool {
	return m.leader.Config.Lanes.Inspects && g != nil && g.Image != nil && len(g.Image.Members) > 0
}

func (m *Machine) takeInspection(in *event.Inspection) {
	if g := m.enter(in.Group); m.inspects(g) {
		accessChanged := g.Observed.Take(in)
		g.tendPositions(in)
		if r, ok := g.Kind.(laneKind); ok {
			r.Inspected(accessChanged)
		} else {
			g.rememberHabits()
		}
	}
}

// Inspect returns the inspection of a group of any kind, with or without lanes, for [event.LanesLookedUp]. There is none on a follower,
// and for a group without members.
func (m *Machine) Inspect(now time.Time, group string) []event.Inspection {
	if g := m.loaded[group]; m.inspects(g) {
		m.leader.Now = max(m.leader.Now, now.Sub(m.leadingSince))
		return []event.Inspection{g.Observed.Inspect(m.image, g.Image, m.leader.Now)}
	}
	return nil
}

// Observed returns the reasons against lanes that the inspections of a group have found, and the facts that they lack.
func (m *Machine) Observed(group string) (findings []lane.Finding, unseen []string) {
	if g := m.loaded[group]; m.inspects(g) {
		memory := m.image.LaneTrust(group)
		findings = g.Observed.Findings()
		if !memory.Resumed && memory.KeptFor(lane.CauseFirstFetch) == nil {
			findings = append(findings, g.Observed.Forecast()...)
		}
		return findings, g.Observed.Unseen(memory.Resumed)
	}
	return nil, nil
}
