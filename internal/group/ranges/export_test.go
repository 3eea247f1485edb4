package ranges

import (
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

// What the tests that go through the whole machine see of the inside.

const (
	CoordinatorID = lane.CoordinatorID
	HotAfter      = hotAfter
	HotLasts      = hotLasts
	SyncTimeout   = syncTimeout
)

var Moment = layout.Moment

type Member = member

func (mb *member) Generation() int32 { return mb.generation }

func (mb *member) FirstWorker() keyrange.Worker { return mb.Workers[0].Number }

func (g *Group) EndPause() { g.roundAt = 0 }

func (g *Group) AssignmentFor(id string) *image.RangeAssignment { return g.assignmentFor(id) }

func (g *Group) Carve(topic string, id image.TopicID, slot uint32) {
	g.carves[layout.NewKey(topic, id, 0)] = []uint32{slot}
}

// HandedOver returns a partition that is on its way to a plain member, or -1.
func (g *Group) HandedOver() int32 {
	for key := range g.handovers {
		return key.Partition
	}
	return -1
}

func (g *Group) RecordOf(c *event.Commit) (*image.RangeCommit, []image.Code) {
	r, codes, _ := g.rangeCommit(g.ByID[c.MemberID], c, nil)
	return r, codes
}

// Version grows with each change for which the group is reconciled.
func (g *Group) Version() uint64 { return g.version }

// Reconcile does the work that follows each record.
func (g *Group) Reconcile() {
	g.version++
	g.Proceed()
}
