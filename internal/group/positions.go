package group

import (
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/observe"
)

// revoker is a kind of group that begins revocations of its own.
type revoker interface {
	// Revokes reports whether a revocation is due or under way.
	Revokes() bool
}

// fetchPositions gives a member the secured positions of the partitions and lanes that have no commit. Other clients see none.
func (m *Machine) fetchPositions(im *image.Group, clientID *string, topics []event.FetchedTopic) {
	if im == nil || clientID == nil || !im.Positions.AnySecured() || !im.MayHaveClient(*clientID) {
		return
	}
	for _, t := range topics {
		table := m.image.LaneTable(t.Topic)
		for i := range t.Partitions {
			p := &t.Partitions[i]
			partition := p.Partition
			if l, isLane := table.Lane(p.Partition); isLane && table.ID == t.ID {
				partition = l.Partition
			}
			_, committed := im.Committed(t.Topic, t.ID, partition)
			if at := im.Positions.Find(t.Topic, t.ID, partition); at.Given() && !committed && p.Offset < 0 && p.Code == image.None {
				p.Offset, p.LeaderEpoch = at.Resume, -1
				if m.image.LaneTrust(im.Name).ResumesAfter { // that may have shown only since the position was secured
					p.Offset = max(0, at.Start-1)
				}
			}
		}
	}
}

// positionsDue reports whether a group with members is to be inspected for the sake of its positions.
func (m *Machine) positionsDue(g *loadedGroup) bool {
	if ps := g.Image.Positions; ps != nil && (ps.Awaited > 0 || ps.AnySecured()) {
		return g.Observed.Due(observe.Probing, m.leader.Now)
	}
	mayReturn := m.image.Home(g.Name) != nil
	return mayReturn && g.Observed.LacksStart() && g.Observed.Due(observe.Unsplit, m.leader.Now)
}

func (g *loadedGroup) tendPositions(in *event.Inspection) {
	r, ok := g.Kind.(revoker)
	g.TendPositions(in, ok && r.Revokes())
}

// awaitsMembers reports whether an empty group holds positions for the members of a hand-over, and so must not expire.
func (m *Machine) awaitsMembers(im *image.Group) bool {
	return im.Positions != nil && (m.leader.Wall <= im.Positions.Until || m.image.HandsOver(im.Name))
}
