package event

import (
	"time"

	"github.com/coordinatord/coordinatord/group/image"
)

// ReqID names a request that waits for its answer. The caller chooses it, never reuses it and never uses zero.
type ReqID uint64

// Event is an input of [Machine.Step].
type Event interface{ event() }

// Join is a JoinGroup request (key 11).
type Join struct {
	Req              ReqID
	Version          int16
	Group            string
	MemberID         string
	InstanceID       *string // nil: dynamic member (KIP-345)
	Client           image.Client
	SessionTimeout   time.Duration
	RebalanceTimeout time.Duration // v0 requests carry none: the session timeout is given here
	ProtocolType     string
	Protocols        []image.Protocol
	Reason           string // KIP-800, may be empty
	FreshID          string // a new UUID, from which a member id is made if one is needed

	Subscription *Subscription      // of a consumer, if it can be read; nil otherwise
	Range        *RangeSubscription // of a range member; nil: a plain member
	RangeBad     string             // why the frame of a member that offers the protocol keyrange cannot be read; "" if it can
}

// Sync is a SyncGroup request (key 14).
type Sync struct {
	Req          ReqID
	Version      int16
	Group        string
	MemberID     string
	InstanceID   *string
	Generation   int32
	ProtocolType *string // v5+
	ProtocolName *string // v5+
	Assignments  []image.Assignment
}

// Heartbeat is a Heartbeat request (key 12).
type Heartbeat struct {
	Req        ReqID
	Group      string
	MemberID   string
	InstanceID *string
	Generation int32
}

// LeaveMember is one entry of a LeaveGroup request.
type LeaveMember struct {
	MemberID   string
	InstanceID *string
	Reason     string
}

// Leave is a LeaveGroup request (key 13); before v3 it has exactly one entry.
type Leave struct {
	Req     ReqID
	Version int16
	Group   string
	Members []LeaveMember
}

// Commit is an OffsetCommit request (key 8), v2 and later, reduced to the partitions that exist. It has at least one,
// in Topics or in Compact.
type Commit struct {
	Req        ReqID
	Version    int16
	Group      string
	MemberID   string
	InstanceID *string
	Generation int32         // -1: none given
	Retention  time.Duration // v2-4 RetentionTimeMs; negative: none
	Topics     []image.OffsetTopic

	// Ranges are the frames of the partitions, topics one after another; nil: there are none.
	Ranges []PartitionRanges
	// Ends are the ends of the logs, likewise, as far as they are needed: for a commit with frames and for one of a range
	// group. Nil: none was asked for.
	Ends []int64
	// Room is ignored.
	//
	// Deprecated: The record of a commit allocates its own memory.
	Room []image.RangePartition
	// Compact replaces Topics, Ranges and Ends in the usual commit of a range member (protocol.FineCommit). No partition has
	// metadata, loads or a release, and each has ranges. These are the topics as the record will have them, with [image.RangeTopic.Compact].
	Compact []image.RangeTopic
	// Fine replaces Ranges and Ends by partitions of the fine form, topics one after another.
	//
	// Deprecated: Use Compact, which is faster.
	Fine []image.RangePartition
}

// FetchGroup is one group of an OffsetFetch request.
type FetchGroup struct {
	Group       string
	MemberID    *string // v9+, ignored by classic groups
	MemberEpoch int32   // v9+, -1: none
	All         bool    // the request's topics are null: all partitions that have an offset
	Topics      []image.PartitionSet
	// IDs are those that Kafka gives for the topics at present, parallel to Topics; zero: it has not told. Nil: as the image says.
	IDs      []image.TopicID
	Progress bool // the request asks for frames: FetchedPartition.Progress is wanted
}

// Fetch is an OffsetFetch request (key 9).
type Fetch struct {
	Req           ReqID
	RequireStable bool
	Groups        []FetchGroup
}

// DeleteOffsets is an OffsetDelete request (key 47) reduced to partitions that exist; it may have none.
type DeleteOffsets struct {
	Req    ReqID
	Group  string
	Topics []image.PartitionSet
}

// Describe is a DescribeGroups request (key 15).
type Describe struct {
	Req     ReqID
	Version int16
	Groups  []string
}

// List is a ListGroups request (key 16). Empty filters match everything.
type List struct {
	Req    ReqID
	States []string
	Types  []string
}

// DeleteGroups is a DeleteGroups request (key 42).
type DeleteGroups struct {
	Req    ReqID
	Groups []string
}

// TopicSeen tells the id and the partition count that Kafka gives for a topic that groups use. With no partitions it tells that Kafka
// calls this id unknown: members lose the topic, and its offsets stay until [TopicGone].
type TopicSeen struct {
	Name       string
	ID         image.TopicID
	Partitions int32
}

// TopicGone tells that the topic with this id no longer exists: its offsets are dropped in all groups. The caller has
// made sure (docs/divergences.md): this cannot be taken back.
type TopicGone struct {
	Name string
	ID   image.TopicID
}

// Tick lets deadlines that have passed take effect.
type Tick struct{}

// Committed tells the outcome of a proposal, after Apply has returned it.
type Committed struct {
	Token   Token
	Outcome image.Outcome
}

// ProposalFailed tells that a proposal was not, or may not have been, committed. Err is the code for the client:
// CoordinatorNotAvailable when it was never sent or timed out, NotCoordinator when leadership was lost.
type ProposalFailed struct {
	Token Token
	Err   image.Code
}

func (Join) event()           {}
func (Sync) event()           {}
func (Heartbeat) event()      {}
func (Leave) event()          {}
func (*Commit) event()        {}
func (Fetch) event()          {}
func (DeleteOffsets) event()  {}
func (Describe) event()       {}
func (List) event()           {}
func (DeleteGroups) event()   {}
func (TopicSeen) event()      {}
func (TopicGone) event()      {}
func (Tick) event()           {}
func (Committed) event()      {}
func (ProposalFailed) event() {}

// Rest has committed offsets moved on. It has no reply.
type Rest struct{ Records []*image.OffsetRest }

func (Rest) event() {}
