package group

import (
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/mark"
)

// This file takes the events of the fence, which name no group. Package mark has its rules.

// fencedKind is a kind of group whose lanes have marks.
type fencedKind interface {
	// MarkExceeded says that the group has lost a mark, or has a breach.
	MarkExceeded()
}

func (m *Machine) lanesServed(ev *event.LanesServed) {
	m.lanes.Marks.Take(ev.Runs)
	if ev.Coverage != nil {
		m.lanes.Marks.Cover(*ev.Coverage, m.leader.Now)
	}
}

func (m *Machine) claimLanes(ev *event.ClaimLanes) {
	r := event.ClaimLanesResult{Verdicts: make([]mark.Verdict, len(ev.Claims))}
	for i := range ev.Claims {
		verdict, gaps, changed := m.lanes.Marks.Claim(&ev.Claims[i], ev.Final, m.leader.Now)
		r.Verdicts[i], r.Gaps = verdict, append(r.Gaps, gaps...)
		for _, name := range changed {
			if k, ok := m.laneKindOf(name).(fencedKind); ok {
				k.MarkExceeded()
			}
		}
	}
	m.leader.Reply(ev.Req, r)
}

// Unproven returns the gaps between the marks and the offsets of a commit. If there are any, the machine's owner must collect the runs of
// all daemons, search the gaps, and pass both as [event.LanesServed], before it passes the commit.
func (m *Machine) Unproven(c *event.Commit) (gaps []mark.Gap) {
	if !m.leading {
		return nil
	}
	at := 0
	for i := range c.Topics {
		t := &c.Topics[i]
		id := m.image.PresentID(t.Name, t.ID)
		for _, p := range t.Partitions {
			if at < len(c.Ranges) && c.Ranges[at].Lane {
				place := mark.Place{Topic: t.Name, ID: id, Lane: lane.Lane{Partition: p.Partition, Range: c.Ranges[at].Entries[0].Range}}
				place.Order = m.image.LaneTable(t.Name).OrderOf(c.Ranges[at].Number)
				if gap, found := m.lanes.Marks.Unproven(c.Group, place, c.MemberID, p.Offset); found {
					gaps = append(gaps, gap)
				}
			}
			at++
		}
	}
	return gaps
}
