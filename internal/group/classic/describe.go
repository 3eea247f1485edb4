package classic

import (
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/kind"
)

// Describe fills in the members from the coordinator's state. As in Kafka, protocol and metadata are shown in Stable only.
func (g *Group) Describe(d *event.DescribedGroup) {
	d.State, d.ProtocolType, d.Generation, d.Leader = g.State.String(), g.ProtocolType, g.Generation, g.leaderID
	stable := g.State == kind.StateStable
	if stable {
		d.Protocol = g.protocol
	}
	d.Members = make([]event.DescribedMember, len(g.Members))
	for i, mb := range g.Members {
		d.Members[i] = event.DescribedMember{MemberID: mb.ID, InstanceID: mb.Instance, Client: mb.Client, Assignment: mb.assignment}
		d.Members[i].Heard, d.Members[i].Silent = g.Leader.LastHeard(&mb.Member, mb.delayed())
		if stable {
			d.Members[i].Metadata = mb.metadata(g.protocol)
		}
	}
}

// Fetched adds nothing: the image has all there is to say of a classic group's offsets.
func (*Group) Fetched([]event.FetchedTopic, bool) {}
