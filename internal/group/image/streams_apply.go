package image

import (
	"fmt"
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/internal/codec"
	"github.com/coordinatord/coordinatord/internal/streams/tasks"
	"github.com/coordinatord/coordinatord/internal/streams/topology"
)

// IsStreams reports whether the group, which may be nil, is a streams group (KIP-1071).
func (im *Group) IsStreams() bool { return im != nil && im.Streams != nil }

func (st *State) applyStreamsUpdate(r *StreamsUpdate) Outcome {
	im := st.groups[r.Group]
	if r.Sequence != im.NextSequence() || r.Begin == im.IsStreams() || r.Begin && (r.Topology == nil || im != nil && len(im.Members) > 0) {
		return Outcome{Code: CoordinatorNotAvailable, Stale: true}
	}
	im = st.imageOf(r.Group)
	st.markDirty(im)
	before := len(im.Members)
	if r.Begin {
		im.beginStreams()
	}
	s := im.Streams
	s.Members = removeMembers(im, s.Members, r.Removed, func(m *StreamsMember) string { return m.Member.MemberID })
	im.putStreams(&r.StreamsState, r.Topology, r.Members)
	st.members += len(im.Members) - before
	im.Sequence = r.Sequence
	im.Generation = r.Epoch
	im.StateTime = r.Time
	return Outcome{}
}

func (im *Group) beginStreams() {
	if im.IsRange() {
		im.Ranges.deactivate()
	}
	im.setMembers(nil)
	im.Streams = new(Streams)
	im.Consumers = nil
	im.ProtocolType = StreamsProtocolType
	im.Protocol = tasks.AssignorName
	im.Leader = ""
}

// putStreams stores the state, the topology unless it is nil, and new or changed members. It sets the phase by the number of members.
func (im *Group) putStreams(state *StreamsState, t *topology.Topology, members []StreamsMember) {
	s := im.Streams
	s.StreamsState = state.clone(&s.StreamsState)
	if t != nil {
		s.Topology = readTopology(&reader{codec.Reader{Src: appendTopology(nil, t)}})
		s.readers = s.Topology.Readers()
	}
	for i := range members {
		if at := im.MemberIndex(members[i].Member.MemberID); at >= 0 {
			s.Members[at] = members[i].clone(&s.Members[at])
			im.Members[at] = s.Members[at].Member
			continue
		}
		m := members[i].clone(new(StreamsMember))
		s.Members = append(s.Members, m)
		im.addMember(m.Member)
	}
	im.Phase = PhaseStable
	if len(im.Members) == 0 {
		im.Phase = PhaseEmpty
	}
}

// clone copies the state out of a record, and shares memory with like where they are equal.
func (s *StreamsState) clone(like *StreamsState) StreamsState {
	to := *s
	to.Settings.RackTags, to.ShutdownBy = cloneStrings(like.Settings.RackTags, s.Settings.RackTags), keepString(like.ShutdownBy, s.ShutdownBy)
	to.Inputs = cloneList(like.Inputs, s.Inputs, func(in *StreamsInput) { in.Topic = strings.Clone(in.Topic) })
	return to
}

// clone copies a member out of a record, and shares memory with like where they are equal.
func (m *StreamsMember) clone(like *StreamsMember) StreamsMember {
	to := *m
	to.Member = cloneWithoutAssignment(&m.Member, &like.Member)
	to.Process, to.Rack = keepString(like.Process, m.Process), keepString(like.Rack, m.Rack)
	if m.Endpoint != nil {
		to.Endpoint = &Endpoint{strings.Clone(m.Endpoint.Host), m.Endpoint.Port}
	}
	to.Tags = cloneList(like.Tags, m.Tags, func(t *ClientTag) { *t = ClientTag{strings.Clone(t.Key), strings.Clone(t.Value)} })
	to.Since = cloneList(like.Since, m.Since, func(*int32) {})
	name := ""
	own := func(id *tasks.ID) {
		name = keepString(name, id.Subtopology)
		id.Subtopology = name
	}
	for _, role := range tasks.AllRoles {
		to.Target[role] = cloneList(like.Target[role], m.Target[role], own)
		to.Assigned[role] = cloneList(to.Target[role], m.Assigned[role], own)
		to.Revoking[role] = cloneList(like.Revoking[role], m.Revoking[role], own)
	}
	return to
}

// cloneList returns like if it equals from, and otherwise a copy of from to whose elements own was applied.
func cloneList[S ~[]T, T comparable](like, from S, own func(*T)) S {
	if sameList(like, from) {
		return like
	}
	to := slices.Clone(from)
	for i := range to {
		own(&to[i])
	}
	return to
}

func (st *State) restoreStreams(im *Group, from *Streams) {
	st.members -= len(im.Members)
	im.beginStreams()
	im.putStreams(&from.StreamsState, from.Topology, from.Members)
	st.members += len(im.Members)
}

func (im *Group) checkStreams() error {
	s := im.Streams
	if im.IsRange() || im.Consumers != nil || s.Topology == nil || !slices.EqualFunc(im.Members, s.Members, func(a MemberImage, b StreamsMember) bool {
		return a.MemberID == b.Member.MemberID && len(b.Since) == len(b.ActiveTasks())
	}) {
		return fmt.Errorf("invariant I20 (streams members): the group is of another kind too, has no topology, or lacks the state of one of its %d members", len(im.Members))
	}
	return nil
}
