// Package laneconfig defines the group configs by which operators switch lanes and read their state. The daemon serves them in
// IncrementalAlterConfigs and DescribeConfigs, so that Kafka's ACLs and tools apply. Kafka never stores them.
package laneconfig

import (
	"errors"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/order"
)

// The names of the configs.
const (
	// Mode is a group's own mode: on, no-merge or off.
	Mode = "coordinatord.lanes"
	// Force, Merge and NoBalance, true or false, and DeadLetterTopics, a list with commas, are the fields of [lane.Options].
	Force            = "coordinatord.lanes.force"
	Merge            = "coordinatord.lanes.merge"
	NoBalance        = "coordinatord.lanes.no.balance"
	DeadLetterTopics = "coordinatord.lanes.dead.letter.topics"
	// ParkAfter is the option of that name, in milliseconds.
	ParkAfter = "coordinatord.lanes.park.after.ms"
	// OrderBy is key, header:NAME or none, and Keyless is ordered or spread.
	OrderBy = "coordinatord.lanes.order.by"
	Keyless = "coordinatord.lanes.keyless"
	// MaxRate is in records a second.
	MaxRate = "coordinatord.lanes.max.rate"
	// RetryAfter, milliseconds with commas, SkipTo and MaxSkips are the fields of [lane.Retries].
	RetryAfter = "coordinatord.lanes.retry.after.ms"
	SkipTo     = "coordinatord.lanes.then.skip.to"
	MaxSkips   = "coordinatord.lanes.max.skips.per.hour"
	// EndParks, true beside a change of the mode, switches lanes off by force; see [lane.Update]. It cannot be read.
	EndParks = "coordinatord.lanes.end.parks"
	// KeepNoMerge, true beside the mode on or no-merge, has the leader choose the one of the two that the group last had. It cannot be read.
	KeepNoMerge = "coordinatord.lanes.keep.no.merge"
	// Check is a [Report] in JSON. It is read-only, and returned only if it is requested by name.
	Check = "coordinatord.lanes.check"
	// Status is a [Group] in JSON. It is read-only, and returned only if it is requested by name.
	Status = "coordinatord.lanes.status"
	// List, requested for the group with the empty name, is the number of groups with lanes that the client may describe. A
	// resource with the [Status] of each follows.
	List = "coordinatord.lanes.list"
	// ParkedList is like [List] for the groups with parked keys. Their resources have no configs.
	ParkedList = "coordinatord.parked.list"
)

// ErrRefused is the error after which a mode is certainly not stored.
var ErrRefused = errors.New("the group cannot have lanes")

// Group is the state of a group's lanes, as the commands and the HTTP API show it.
type Group struct {
	Group     string `json:"group"`
	Mode      string `json:"mode"`       // on, no-merge or off
	BySetting bool   `json:"by_setting"` // the group has no mode of its own
	Members   int    `json:"members"`
	Split     int    `json:"split_partitions"`
	Lanes     int    `json:"lanes"` // of the split partitions
	// Repeated bounds the records that come again because lanes were merged at their lowest offset. It counts offsets since the mode was
	// last set, or since the last election.
	Repeated int64     `json:"repeated"`
	Notes    []string  `json:"notes,omitempty"` // why partitions are not split, or not further, each with its fix
	Findings []Finding `json:"findings,omitempty"`

	// Spread bounds the records that a merge at the lowest offset would repeat now.
	Spread int64 `json:"spread,omitempty"`
	// Levelling says that lanes are off, and stay until they are level. WaitsFor is then the note of a lane that is not.
	Levelling bool   `json:"levelling,omitempty"`
	WaitsFor  string `json:"waits_for,omitempty"`

	// InForce is the rule that the lanes follow, which differs from the options during a change, and beside workers. Absent: by key, and
	// the records without one are spread.
	InForce order.Rule `json:"order,omitzero"`

	Probe *lane.Probe `json:"probe,omitempty"` // absent: none is running

	Rate *lane.RateUse `json:"rate,omitempty"` // absent: the group has no MaxRate in force, or no measurement yet

	Use
	lane.Options
	NoMergeByDefault bool `json:"no_merge_by_default,omitempty"` // Mode is no-merge because of the group's name
}

// Chosen returns the options, with NoMerge also while an operator's mode no-merge is in force.
func (g *Group) Chosen() lane.Options {
	o := g.Options
	o.NoMerge = o.NoMerge || g.Mode == lane.NoMerge.String() && !g.NoMergeByDefault
	return o
}

// Use says how many consumers a group can keep busy.
type Use struct {
	UsefulConsumers int    `json:"useful_consumers,omitempty"` // 0: not known
	UsefulReason    string `json:"useful_reason,omitempty"`
}

// Groups lists the groups that have a mode of their own, lanes by the setting, or a split partition.
type Groups struct {
	Groups []Group `json:"groups"` // by name
}

// Find returns the state of a group. One that is not listed has lanes off.
func (l Groups) Find(name string) Group {
	for _, g := range l.Groups {
		if g.Group == name {
			return g
		}
	}
	return Group{Group: name, Mode: lane.Off.String(), BySetting: true}
}
