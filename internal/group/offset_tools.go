package group

import (
	"slices"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/keyrange"
)

// The admin client of kafkajs sets offsets as a member: it checks that the group is empty, joins it, and commits the partitions that it is
// assigned. Given lanes, it would commit nothing and report success. An application that is given whole partitions would repeat the records
// of its faster lanes. So the tool is recognised by its requests, and the group stays classic for it.

const (
	// The fields of the tool's JoinGroup, which its user cannot change.
	toolAssignor         = "RoundRobinAssigner"
	toolSessionTimeout   = 30 * time.Second
	toolRebalanceTimeout = time.Minute

	toolJoinsWithin = 10 * time.Second
	toolStaysFor    = time.Minute
	maxDescribers   = 256
)

// describer is a client that has found a split group empty.
type describer struct {
	group      string
	client     image.Client
	generation int32 // of the empty group: a description stands for one visit
	at         time.Duration
}

// noteDescriber remembers a DescribeGroups that may be the tool's.
func (m *Machine) noteDescriber(d *event.Describe) {
	if len(d.Groups) != 1 {
		return
	}
	im := m.image.Group(d.Groups[0])
	if im == nil || len(im.Members) > 0 || im.Ranges == nil || len(im.Ranges.Partitions) == 0 {
		return
	}
	m.describers = slices.DeleteFunc(m.describers, func(have describer) bool { return have.group == im.Name && have.client == d.Client })
	if len(m.describers) == maxDescribers {
		m.describers = slices.Delete(m.describers, 0, 1)
	}
	client := image.Client{ID: strings.Clone(d.Client.ID), Host: strings.Clone(d.Client.Host)}
	m.describers = append(m.describers, describer{im.Name, client, im.Generation, m.leader.Now})
}

// admitsTool reports whether the first join of a split group is the tool's, and if so begins its visit.
func (m *Machine) admitsTool(g *loadedGroup, j *event.Join) bool {
	isTool := g.Image != nil && len(g.Image.Members) == 0 &&
		len(j.Protocols) == 1 && j.Protocols[0].Name == toolAssignor && len(j.Subscription.Topics) == 1 &&
		j.SessionTimeout == toolSessionTimeout && j.RebalanceTimeout == toolRebalanceTimeout &&
		slices.ContainsFunc(m.describers, func(d describer) bool {
			return d.group == g.Name && d.client == j.Client && d.generation == g.Image.Generation && g.Leader.Now-d.at <= toolJoinsWithin
		})
	g.toolUntil = 0
	if isTool {
		g.toolUntil = g.Leader.Now + toolStaysFor
	}
	return isTool
}

// hasTool reports whether the tool is the group's only member.
func (g *loadedGroup) hasTool() bool {
	return g.Leader.Now < g.toolUntil && g.id == classicKind && g.State == kind.StateStable && len(g.Image.Members) == 1
}

// commitForTool moves all lanes of the partitions. A classic member's commit would leave those that are ahead of it. It returns false for
// a commit that the classic group has to handle.
func (g *loadedGroup) commitForTool(c *event.Commit) bool {
	if !g.hasTool() || c.Ranges != nil || c.Compact != nil || c.MemberID != g.Image.Members[0].MemberID {
		return false
	}
	precondition := image.Precondition{Generation: c.Generation, MemberID: c.MemberID}
	if g.Image.HasParks() {
		g.LaneState.ResetOffsets(g.Name, c, precondition)
		return true
	}
	r := &image.RangeCommit{Group: g.Name, Precondition: precondition, CommitTime: g.Leader.Wall, MaxSteps: 1}
	for _, t := range c.Topics {
		topic := image.RangeTopic{Name: t.Name, ID: t.ID}
		for _, p := range t.Partitions {
			if p.Metadata != "" {
				return false
			}
			at := keyrange.Position{Offset: p.Offset, LeaderEpoch: p.LeaderEpoch}
			topic.Partitions = append(topic.Partitions, image.RangePartition{Partition: p.Partition, Position: at, End: image.EndUnknown, Verbatim: true})
		}
		r.Topics = append(r.Topics, topic)
	}
	g.LaneState.NoteRepeats(g.Image, c.Topics)
	g.Leader.AwaitCommit(g.Leader.Propose(r, nil), g.Name, c, nil)
	return true
}
