package event

import (
	"time"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/streams/description"
	"github.com/coordinatord/coordinatord/internal/streams/tasks"
	"github.com/coordinatord/coordinatord/internal/streams/topology"
)

// StreamsConfig holds Kafka's group configs streams.* of one group. A negative value selects the daemon's setting.
type StreamsConfig struct {
	GroupConfig
	InitialDelay       time.Duration // initial.rebalance.delay.ms
	TaskOffsetInterval time.Duration // task.offset.interval.ms
	Standbys           int           // num.standby.replicas
	Warmups            int           // num.warmup.replicas
	AcceptableLag      int64         // acceptable.recovery.lag, in records
	RackTags           []string      // rack.aware.assignment.tags
}

// UnsetStreamsConfig returns the configs of a group that has none.
func UnsetStreamsConfig() StreamsConfig {
	return StreamsConfig{GroupConfig: GroupConfig{-1, -1, -1}, InitialDelay: -1, TaskOffsetInterval: -1, Standbys: -1, Warmups: -1, AcceptableLag: -1}
}

// StreamsHeartbeat is a StreamsGroupHeartbeat request (key 88, KIP-1071), not yet validated. A nil pointer or slice is a null field, which
// means unchanged. The machine keeps the event until it has answered, and the memory that it refers to for longer: none of it may
// belong to a buffer that is reused.
type StreamsHeartbeat struct {
	Req              ReqID
	Version          int16
	Group            string
	MemberID         string
	Epoch            int32
	EndpointEpoch    int32 // EndpointInformationEpoch
	InstanceID       *string
	Rack             *string
	Client           image.Client
	RebalanceTimeout int32 // milliseconds; -1: unchanged
	Topology         *topology.Topology
	Owned            *tasks.Roles // the tasks that the member runs; nil if any of the three lists is null
	// Lists has the number of entries in each of the three lists of tasks; -1: null. An entry may have no partition.
	Lists      [len(tasks.AllRoles)]int
	Process    *string
	Endpoint   *image.Endpoint
	Tags       []image.ClientTag
	Offsets    []tasks.Offset // TaskOffsets, in any order
	EndOffsets []tasks.Offset // TaskEndOffsets, in any order
	Shutdown   bool           // ShutdownApplication

	// Describable says that the member can be asked for its description. Description is the one that it has sent since its last heartbeat.
	Describable bool
	Description *description.Description
	// Config is nil while the group's configs are not known, as after an election with Kafka away. The last known ones then apply.
	Config *StreamsConfig
	// Confirmed says that Kafka has just answered for all topics of the topology, and that the TopicSeen events for those that differ
	// from the image precede this event. Without it a topology that does not fit its topics gets no status, and members keep their tasks.
	Confirmed bool
	// Partitions has that answer: the partition count of each topic, 0 if it does not exist. The machine clears Confirmed unless its image
	// has the same counts.
	Partitions map[string]int32
}

// Report sets Owned and Lists as a client does that reports its tasks.
func (h *StreamsHeartbeat) Report(owned tasks.Roles) {
	h.Owned = &owned
	for role := range owned {
		h.Lists[role] = len(owned[role])
	}
}

// NoLists is [StreamsHeartbeat.Lists] of a request that reports no tasks.
func NoLists() [len(tasks.AllRoles)]int { return [...]int{-1, -1, -1} }

// StreamsStatusCode is the code of a [StreamsStatus].
type StreamsStatusCode int8

// The statuses of a streams group.
const (
	StaleTopology          StreamsStatusCode = 0
	MissingSourceTopics                      = StreamsStatusCode(topology.MissingSourceTopics)    // the client stops after two heartbeat intervals
	IncorrectlyPartitioned                   = StreamsStatusCode(topology.IncorrectlyPartitioned) // the client stops at once
	MissingInternalTopics                    = StreamsStatusCode(topology.MissingInternalTopics)  // the client waits
	ShutdownApplication    StreamsStatusCode = 4
	AssignmentDelayed      StreamsStatusCode = 5 // the client pauses all its tasks
	MissingClientTags      StreamsStatusCode = 6 // v1 only
)

// StreamsStatus is a condition of a streams group or of one member.
type StreamsStatus struct {
	Code   StreamsStatusCode
	Detail string
}

// EndpointPartitions lists the partitions whose state the member with this endpoint has. The topics have no id.
type EndpointPartitions struct {
	Endpoint        image.Endpoint
	Active, Standby []TopicPartitions
}

// StreamsHeartbeatResult answers [StreamsHeartbeat]. An error has Code and Message only, and a leave has MemberID and Epoch only. Results
// share their lists, which must not be changed.
type StreamsHeartbeatResult struct {
	Code               image.Code
	Message            string // "": null
	MemberID           string
	Epoch              int32
	Interval           time.Duration // the heartbeat interval
	TaskOffsetInterval time.Duration
	AcceptableLag      int64           // records
	Statuses           []StreamsStatus // all that hold; the response has an empty list for nil
	Tasks              *tasks.Roles    // nil: unchanged
	EndpointEpoch      int32
	Endpoints          []EndpointPartitions // nil: unchanged

	// The rest is not part of Kafka's response.

	// NotReady says that the topology does not fit the topics of the image. The group's next
	// heartbeats should be Confirmed.
	NotReady bool
	// WantsDescription says that the member is to send the description of its topology.
	WantsDescription bool
	// Missing has the internal topics to be created, beside the status MissingInternalTopics.
	Missing []topology.InternalTopic
}

// DescribeStreams is a StreamsGroupDescribe request (key 89). The response is a [DescribeResult] whose groups have Streams set, or an error.
type DescribeStreams struct {
	Req    ReqID
	Groups []string
	Client image.Client // zero: the daemon or its commands ask, and are shown all tasks of a scaled application
}

// StreamsDescription has the fields that a streams group adds to a [DescribedGroup], whose Generation is the group epoch and whose Protocol
// is the assignor. It shares memory with the group, and must not be changed.
type StreamsDescription struct {
	AssignmentEpoch int32              // the group epoch for which the target assignment was computed
	Topology        *topology.Topology // as the members sent it
	Plan            *topology.Plan     // the topology resolved against the topics of the image; nil if it cannot be
	Statuses        []StreamsStatus    // those of the whole group
	Settings        image.StreamsSettings
	Ends            tasks.Offsets            // the sums of the changelogs' log end offsets; known while there are warm-up tasks
	Members         []DescribedStreamsMember // parallel to DescribedGroup.Members
}

// DescribedStreamsMember has the fields that a member of a streams group adds to a [DescribedMember].
type DescribedStreamsMember struct {
	image.StreamsProfile
	Epoch    int32       // -2 while a static member is away
	Assigned tasks.Roles // without the tasks that it has yet to revoke
	Revoking tasks.Roles
	Target   tasks.Roles
	// Progress is its last report to this leader.
	Progress tasks.Progress
}

// Lag returns how many records of a standby or warm-up task the member with this index has yet to restore, and false if that is unknown.
func (d *StreamsDescription) Lag(member int, id tasks.ID) (int64, bool) {
	m := &d.Members[member]
	return (&tasks.Member{Held: m.Assigned, Progress: m.Progress}).Lag(id, d.Ends)
}

func (*StreamsHeartbeat) event()        {}
func (DescribeStreams) event()          {}
func (*StreamsHeartbeatResult) result() {}
