package streams

import (
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/streams/tasks"
	"github.com/coordinatord/coordinatord/internal/streams/topology"
)

// This file has the checks of a heartbeat. Their order and their messages are Kafka's.

// Bounds of what a heartbeat makes the coordinator keep.
const (
	MaxTopologyBytes = 1 << 20               // as a record holds it
	MaxMemberBytes   = 1 << 16               // the ids, rack, endpoint and tags of one request
	MaxTaskOffsets   = 2 * topology.MaxTasks // in each of the two lists
)

const groupType = image.StreamsProtocolType

func refusalOf(r *topology.Refusal) *kind.Refusal {
	if r == nil {
		return nil
	}
	return &kind.Refusal{Code: image.Code(r.Code), Message: r.Message}
}

func invalid(format string, args ...any) *kind.Refusal {
	return kind.Refusef(image.InvalidRequest, format, args...)
}

// CheckRequest validates a request without regard to its group, and returns its refusal or nil.
func CheckRequest(h *event.StreamsHeartbeat) *kind.Refusal {
	if h.Topology != nil {
		if r := h.Topology.CheckNames(); r != nil {
			return refusalOf(r)
		}
		if r := h.Topology.CheckRegex(); r != nil {
			return refusalOf(r)
		}
	}
	blank := func(s *string) bool { return s != nil && strings.TrimSpace(*s) == "" }
	switch {
	case blank(&h.MemberID):
		return invalid("MemberId can't be empty.")
	case blank(&h.Group):
		return invalid("GroupId can't be empty.")
	case blank(h.InstanceID):
		return invalid("InstanceId can't be empty.")
	case blank(h.Rack):
		return invalid("RackId can't be empty.")
	case memberBytes(h) > MaxMemberBytes:
		return invalid("The member's ids, rack, endpoint and client tags have %d bytes, but at most %d are supported.", memberBytes(h), MaxMemberBytes)
	case max(len(h.Offsets), len(h.EndOffsets)) > MaxTaskOffsets:
		return invalid("The request has more than %d task offsets.", MaxTaskOffsets)
	case h.Epoch == event.EpochJoin:
		return checkJoin(h)
	case h.Epoch == event.EpochAway && h.InstanceID == nil:
		return invalid("InstanceId can't be null.")
	case h.Epoch < event.EpochAway:
		return invalid("MemberEpoch is %d, but must be greater than or equal to -2.", h.Epoch)
	case h.Owned == nil && h.Lists != event.NoLists():
		return invalid("If one task-type is non-null, all must be non-null.")
	case h.Topology != nil:
		return invalid("Topology can only be provided when (re-)joining.")
	}
	return nil
}

func checkJoin(h *event.StreamsHeartbeat) *kind.Refusal {
	if h.RebalanceTimeout == -1 {
		return invalid("RebalanceTimeoutMs must be provided in first request.")
	}
	for role, field := range [...]string{"ActiveTasks", "StandbyTasks", "WarmupTasks"} {
		if h.Lists[role] != 0 {
			return invalid("%s must be empty when (re-)joining.", field)
		}
	}
	if h.Topology == nil {
		return invalid("Topology must be non-null when (re-)joining.")
	}
	if r := h.Topology.CheckChangelogs(); r != nil {
		return refusalOf(r)
	}
	if size := image.TopologySize(h.Topology); size > MaxTopologyBytes {
		return kind.Refusef(image.StreamsInvalidTopology, "The topology has %d bytes, but at most %d are supported.", size, MaxTopologyBytes)
	}
	return refusalOf(h.Topology.CheckStructure())
}

func memberBytes(h *event.StreamsHeartbeat) int {
	n := len(h.MemberID)
	for _, s := range [...]*string{h.InstanceID, h.Rack, h.Process} {
		if s != nil {
			n += len(*s)
		}
	}
	if h.Endpoint != nil {
		n += len(h.Endpoint.Host)
	}
	for _, t := range h.Tags {
		n += len(t.Key) + len(t.Value) + 2 // and their lengths
	}
	return n
}

// check returns the refusal of a heartbeat that does not fit the group, or nil. The member may be nil.
func (g *Group) check(h *event.StreamsHeartbeat, mb *member) *kind.Refusal {
	if size := g.Leader.Config.Streams.MaxSize; h.Epoch == event.EpochJoin && !g.HasCapacity(size, h.MemberID, h.InstanceID) {
		return kind.Full(groupType, size)
	}
	sender := kind.Sender{Known: mb != nil}
	if owner := g.Static(h.InstanceID); owner != nil {
		sender.Owner, sender.Replaceable = owner.ID, owner.state.Away
	}
	if refusal := sender.Check(kind.StreamsIdentity(h), g.Leader.Config.Consumer.StaticRejoin); refusal != nil || h.Epoch < 0 {
		return refusal
	}
	if h.Epoch == event.EpochJoin {
		if len(g.Members) == 0 {
			return checkFirstJoin(g.Leader, h)
		}
		if h.Topology.Epoch >= g.topology.Epoch && !h.Topology.Equal(g.topology) {
			return invalid("Topology updates are not supported yet.")
		}
	} else if refusal := checkEpoch(h, &mb.state); refusal != nil {
		return refusal
	}
	r := g.resolve()
	if r.refusal != nil && h.Confirmed {
		return refusalOf(r.refusal)
	}
	if h.Epoch > 0 && h.Owned != nil && r.plan != nil && !g.mayHaveLostTasks() {
		if refusal := r.plan.CheckTasks(*h.Owned); refusal != nil {
			return refusalOf(refusal)
		}
	}
	return checkOffsets(h)
}

// mayHaveLostTasks reports whether an input was recreated, maybe with fewer partitions, or a scaling may have been abandoned. A member may
// report its former tasks, even one that it started too late to hold, and a refusal would stop the application.
func (g *Group) mayHaveLostTasks() bool {
	r := g.resolve()
	return r.app != nil || r.hash != g.TopicsHash || slices.ContainsFunc(g.state.Inputs, func(in image.StreamsInput) bool { return in.Since > 0 })
}

// checkFirstJoin checks a join to an empty group, which takes its topology.
func checkFirstJoin(r *kind.LeaderState, h *event.StreamsHeartbeat) *kind.Refusal {
	if refusal := resolveFor(r, r.Durable.App(h.Group), h.Topology).refusal; refusal != nil {
		return refusalOf(refusal)
	}
	return checkOffsets(h)
}

// checkOffsets sorts the task offsets of a heartbeat, and refuses duplicates.
func checkOffsets(h *event.StreamsHeartbeat) *kind.Refusal {
	for _, list := range [...][]tasks.Offset{h.Offsets, h.EndOffsets} {
		if _, twice, ok := tasks.NewOffsets(list); !ok {
			return invalid("Task offsets contain a duplicate entry for subtopology %s and partition %d.", twice.Subtopology, twice.Partition)
		}
	}
	return nil
}

// checkEpoch refuses a heartbeat with a positive epoch that is not the member's. The previous epoch is accepted if the member runs only
// tasks that it holds: the response with the new epoch was lost. That response may have made a standby active.
func checkEpoch(h *event.StreamsHeartbeat, m *image.StreamsMember) *kind.Refusal {
	switch {
	case m.Away:
		return kind.Fenced(groupType, h.Epoch, event.EpochAway)
	case h.Epoch == m.Epoch:
		return nil
	case h.Epoch == m.Previous && h.Owned != nil:
		allowed := anyRole(m.Held())
		allowed[tasks.Active] = m.ActiveTasks()
		if h.Owned.Within(allowed) {
			return nil
		}
	}
	return kind.Fenced(groupType, h.Epoch, m.Epoch)
}

// anyRole returns roles that each have all the given tasks.
func anyRole(r tasks.Roles) tasks.Roles {
	return tasks.Roles(slices.Repeat([]tasks.Set{r.All()}, len(r)))
}
