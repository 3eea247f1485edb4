package image

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/streams/tasks"
	"github.com/coordinatord/coordinatord/internal/streams/topology"
)

// StreamsProtocolType is the protocol type, and the group type, of a streams group.
const StreamsProtocolType = "streams"

// Endpoint is the address at which an instance of Kafka Streams serves interactive queries (application.server).
type Endpoint struct {
	Host string
	Port uint16
}

// ClientTag is a client.tag.* setting of an instance of Kafka Streams.
type ClientTag struct{ Key, Value string }

// StreamsProfile holds the settings from a member's heartbeats. Empty strings stand for none.
type StreamsProfile struct {
	Process       string
	Rack          string
	Endpoint      *Endpoint   // nil: none. It is replaced, never changed
	Tags          []ClientTag // sorted by key
	TopologyEpoch int32
	Away          bool // a static member that has left with epoch -2
}

// SameEndpoint reports whether both profiles have the same endpoint, or none.
func (p *StreamsProfile) SameEndpoint(o *StreamsProfile) bool {
	return p.Endpoint == o.Endpoint || p.Endpoint != nil && o.Endpoint != nil && *p.Endpoint == *o.Endpoint
}

// Equal compares all fields.
func (p *StreamsProfile) Equal(o *StreamsProfile) bool {
	return p.Process == o.Process && p.Rack == o.Rack && p.SameEndpoint(o) && sameList(p.Tags, o.Tags) &&
		p.TopologyEpoch == o.TopologyEpoch && p.Away == o.Away
}

// StreamsMember is a member of a streams group (KIP-1071): one stream thread. Its lists are replaced, never changed.
type StreamsMember struct {
	Member MemberImage // without protocols and assignment
	StreamsProfile
	Epoch    int32
	Previous int32       // the previous epoch, which a client still uses if a response was lost
	Target   tasks.Roles // the target assignment
	Assigned tasks.Roles // the current assignment
	Revoking tasks.Roles // no longer assigned in this role, and not yet revoked
	Since    []int32     // for each of [StreamsMember.ActiveTasks], the member epoch in which it was assigned
}

// ActiveTasks returns the tasks that the member may be processing.
func (m *StreamsMember) ActiveTasks() tasks.Set {
	return m.Assigned[tasks.Active].Union(m.Revoking[tasks.Active])
}

// Held returns the tasks that the member may be running. An active task that becomes its standby is in both roles.
func (m *StreamsMember) Held() tasks.Roles { return m.Assigned.Union(m.Revoking) }

// Reconciled reports whether the member has its target of this epoch and nothing else.
func (m *StreamsMember) Reconciled(targetEpoch int32) bool {
	return !m.Away && m.Epoch == targetEpoch && m.Revoking.Len() == 0 && sameRoles(&m.Assigned, &m.Target)
}

// SameAssigned reports whether two states of one member have the same current assignment.
func (m *StreamsMember) SameAssigned(o *StreamsMember) bool {
	return sameRoles(&m.Assigned, &o.Assigned)
}

// Equal compares two states of one member.
func (m *StreamsMember) Equal(o *StreamsMember) bool {
	return m.Epoch == o.Epoch && m.Previous == o.Previous && m.StreamsProfile.Equal(&o.StreamsProfile) && sameList(m.Since, o.Since) &&
		sameRoles(&m.Target, &o.Target) && m.SameAssigned(o) && sameRoles(&m.Revoking, &o.Revoking) && m.Member.sameAs(&o.Member)
}

func sameRoles(a, b *tasks.Roles) bool { return slices.EqualFunc(a[:], b[:], sameList[tasks.Set]) }

// StreamsSettings are the group configs on which the target assignment depends. They are stored, so that a new leader that cannot reach
// Kafka assigns as the old one did.
type StreamsSettings struct {
	Standbys      int32
	Warmups       int32
	AcceptableLag int64    // records
	RackTags      []string // the client tags that each member should have
}

// Equal compares all fields.
func (s *StreamsSettings) Equal(o *StreamsSettings) bool {
	return s.Standbys == o.Standbys && s.Warmups == o.Warmups && s.AcceptableLag == o.AcceptableLag && sameList(s.RackTags, o.RackTags)
}

// StreamsInput is the id of a topic that a streams group reads. A commit by name in an epoch before Since is for the topic Former, which
// was deleted.
type StreamsInput struct {
	Topic      string
	ID, Former TopicID
	Since      int32 // a group epoch; 0: the topic was not recreated
}

// StreamsState is the state of a streams group beside its topology and its members.
type StreamsState struct {
	ConsumerEpochs // TopicsHash covers all topics of the topology
	Settings       StreamsSettings
	Inputs         []StreamsInput // sorted by topic
	EndpointEpoch  int32
	EndpointsHash  uint64 // the hash of the list of endpoints at EndpointEpoch
	ShutdownBy     string // the member that has requested the shutdown of the application; "": none
}

// Streams is the replicated state that a streams group adds to a classic one.
type Streams struct {
	StreamsState
	Topology *topology.Topology // never nil; it is replaced, never changed
	Members  []StreamsMember    // parallel to Group.Members

	readers map[string][]string // Topology.Readers(); not stored
}

// StreamsUpdate changes a streams group, or converts an empty group to one. It takes effect as a whole.
type StreamsUpdate struct {
	Group    string
	Sequence uint64 // one more than the image's; otherwise the record is stale
	Time     int64  // Unix milliseconds
	StreamsState
	Begin    bool               // the group, which has no members and need not exist, becomes a streams group
	Topology *topology.Topology // nil: unchanged. Begin needs one

	Removed []string        // member ids, removed before Members are stored
	Members []StreamsMember // new members, or replacements for those with the same id
}

func (*StreamsUpdate) record() {}
