package kind

import (
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/mark"
)

// LaneState is what the Raft leader knows of lanes beyond the image and beyond any loaded group. The machine owns it, and each [Group]
// points to it, since a group of any kind may have lanes switched on. It uses the [LeaderState], which does not know it.
type LaneState struct {
	Tables   LaneTables
	Releases map[string]*Release // the groups that are about to return to Kafka
	Probes   map[string]*Probing // by group
	Repeated map[string]int64    // by group: see [event.LaneDescription.Repeated]
	Marks    *mark.Book          // empty unless [LaneConfig.Fenced]

	leader    *LeaderState
	adoptions map[string]*adoption    // by group
	postponed map[string]postponement // likewise
}

// NewLaneState returns the state of a machine that does not lead yet. wake becomes [LaneTables.Wake].
func NewLaneState(leader *LeaderState, wake func(group string)) LaneState {
	return LaneState{leader: leader, Tables: LaneTables{Wake: wake, leader: leader}}
}

// Lead begins a term of leadership, and forgets the former one.
func (s *LaneState) Lead() {
	s.Tables.lead()
	s.Releases = make(map[string]*Release)
	s.Probes = make(map[string]*Probing)
	s.Repeated = make(map[string]int64)
	s.adoptions, s.postponed = make(map[string]*adoption), make(map[string]postponement)
	s.Marks = mark.NewBook(s.fenceTerms)
}

// Resign ends the probes, when leadership is lost.
func (s *LaneState) Resign() { clear(s.Probes) }

// Client is [LaneConfig.Client].
func (s *LaneState) Client(c image.Client) lane.Client { return s.leader.Config.Lanes.Client(c) }
