package scale

import "slices"

// Config is the group config by which the command reads a [Status] and sets a [Change], both in JSON. Kafka's ACLs on the group apply.
const Config = "coordinatord.streams.scale"

// Status is the leader's knowledge of an application.
type Status struct {
	// Offsets are those of [Query.OffsetsOf], by partition.
	Offsets []Offset `json:"offsets,omitempty"`

	// Versions are those that the daemons have seen, with [Query.Versions].
	Versions []Sighting `json:"versions,omitempty"`

	// KnowsParts is set from v0.5.0 on. An older daemon would accept a kept sub-topology or a divided foreign-key join, and silently
	// serve neither.
	KnowsParts bool `json:"knows_parts,omitempty"`
	// KnowsUndo says that every daemon can store the phase [Undoing], [Input.Ordered] and [App.Releases].
	KnowsUndo bool `json:"knows_undo,omitempty"`

	App *App `json:"app,omitempty"` // nil: the application has no record
	Group
}

// MayUse reports whether a running, scaled application may use a topic of this size with the name of an internal one. Its members
// subscribe to their repartition topics, and any changelog before those has a partition for each task of an input.
func (s *Status) MayUse(topic string, partitions int32) bool {
	if HasRepartitionSuffix(topic) {
		return slices.Contains(s.Inputs, topic)
	}
	return s.App.Changelog(topic) != nil || slices.ContainsFunc(s.App.Inputs, func(in Input) bool { return in.Tasks(s.App.Factor) == partitions })
}

// Group is the coordinator's knowledge of an application's group, with or without a record.
type Group struct {
	Members int `json:"members"`
	// Undrained says why the changelogs may still be written, such as a member with a task; "" if the group is drained.
	Undrained string `json:"undrained,omitempty"`
	// ColdTasks counts the future tasks that no member has caught up with, in the phase Warming. It is 0 if the group cannot warm up.
	ColdTasks int `json:"cold_tasks,omitempty"`
	// Inputs are the topics of the topology or the subscriptions, sorted. For a stopped classic group they are the topics with offsets:
	// any other source has left no state, and gets the factor when the application starts.
	Inputs []string `json:"inputs,omitempty"`
	// Withheld says why the members of a scaled application get no tasks outside a scaling, such as an input that has grown.
	Withheld string `json:"withheld,omitempty"`
	// Waiting are the additions for which the members' release gets no tasks.
	Waiting Traits `json:"waiting,omitempty"`
	// Unlisted are the new inputs that the record has to list before the members get tasks. It is set only while the group is drained.
	Unlisted []Input `json:"unlisted,omitempty"`

	// The other fields do not leave the leader.

	// Release is the members' release once it is known that it may run; otherwise nil.
	Release *Verdict `json:"-"`
	// Assigning is the leader of a classic group that is making an assignment.
	Assigning Assigner `json:"-"`
	// NewSources has Base and Kept of the sources that get the factor of their sub-topology.
	NewSources map[string]Input `json:"-"`
	// Changed are the members' divided inputs that have grown or were recreated, with their present ids and sizes.
	Changed []Input `json:"-"`
	// Unused are the inputs of the record that have neither a subscriber nor an offset. It is set only while the group has members.
	Unused []string `json:"-"`
	// Internal are the changelogs and repartition topics of a streams group's topology; nil for a classic group.
	Internal []string `json:"-"`
	// Kept are the inputs and changelogs of its kept sub-topologies, also those that a release has added since the last scaling.
	Kept []string `json:"-"`
	// Assigned says that a classic group is stable, and that a member has a task.
	Assigned bool `json:"-"`
	// ClientIDs are those of the members.
	ClientIDs []string `json:"-"`
}

// Assigner is the leader of a classic group's generation. The zero value stands for none.
type Assigner struct {
	Member, ClientID string
	Generation       int32
}
