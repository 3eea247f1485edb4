package kind

import (
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane/probe"
	"github.com/coordinatord/coordinatord/internal/lane/retry"
)

// Probing is the leader's state of a group with the option ParkAfter, or with parked keys to retry. It is no part of [Group]: a sole member that fails unloads that.
type Probing struct {
	probe.Probe
	Timer   Deadline
	Parks   []image.ParkedSlot // as of the last step
	Parking bool               // the culprit's park is in flight

	Retrier retry.Retrier
	Storing bool // its last change is in flight
}

// RunningProbe returns the probe that has a say in the group's assignment, or nil.
func (g *Group) RunningProbe() *Probing {
	if p := g.LaneState.Probes[g.Name]; p != nil && p.Running() {
		return p
	}
	return nil
}
