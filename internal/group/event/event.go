package event

import (
	"time"

	"github.com/coordinatord/coordinatord/internal/group/image"
)

// ReqID identifies a request that awaits its response. The caller chooses it, never reuses it and never uses zero.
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

	Subscription *Subscription      // a consumer's subscription, if it can be decoded; nil otherwise
	Range        *RangeSubscription // a range member's subscription; nil: a plain member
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
	// Ends are the log end offsets, in the same order. Only commits with frames and commits of range groups need them. Nil: none was looked
	// up.
	Ends []int64
	// Compact replaces Topics, Ranges and Ends in the usual commit of a range member (protocol.FineCommit). No partition has
	// metadata, loads or a release, and each has ranges. These are the topics as the record will have them, with [image.RangeTopic.Compact].
	Compact []image.RangeTopic
}

// FetchGroup is one group of an OffsetFetch request.
type FetchGroup struct {
	Group       string
	MemberID    *string // v9+, ignored by classic groups
	MemberEpoch int32   // v9+, -1: none
	All         bool    // the request's topics are null: all partitions that have an offset
	Topics      []image.PartitionSet
	// IDs are Kafka's current ids of the topics, parallel to Topics; zero: unknown. Nil: use the ids of the image.
	IDs      []image.TopicID
	Progress bool // the request asks for frames: FetchedPartition.Progress is wanted
}

// Fetch is an OffsetFetch request (key 9).
type Fetch struct {
	Req           ReqID
	RequireStable bool // refuse offsets that an open transaction may still change (KIP-447)
	Groups        []FetchGroup
	ClientID      *string // nil: the daemon itself asks
	ClientHost    string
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
	Client  image.Client
}

// List is a ListGroups request (key 16). Empty filters match everything.
type List struct {
	Req    ReqID
	States []string // filter by group state
	Types  []string // filter by group type
	// Visit, unless nil, is called with each matching group, in no particular order, and the result has no groups.
	Visit func(ListedGroup)
}

// DeleteGroups is a DeleteGroups request (key 42).
type DeleteGroups struct {
	Req    ReqID
	Groups []string
}

// TopicSeen reports the id and partition count of a topic that groups use. Zero partitions mean that Kafka reports this id as unknown:
// members lose the topic, and its offsets stay until [TopicGone].
type TopicSeen struct {
	Name       string
	ID         image.TopicID
	Partitions int32
}

// TopicGone reports that the topic with this id was deleted: its offsets are dropped in all groups. That cannot be undone, so the caller
// must have confirmed the deletion (test/interop/differential/divergences.md). It is ignored while a member may still read lanes of the topic, so the
// caller repeats it while the image has that id.
type TopicGone struct {
	Name string
	ID   image.TopicID
}

// Tick fires the expired deadlines.
type Tick struct{}

// Committed reports the outcome of a proposal, after Apply has returned it.
type Committed struct {
	Token   Token
	Outcome image.Outcome
}

// ProposalFailed reports that a proposal was not, or may not have been, committed. Err is the code for the client: CoordinatorNotAvailable
// when it was never sent or timed out, NotCoordinator when leadership was lost.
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

// Rest advances committed offsets of views, and stores where groups have begun in them. It has no response.
type Rest struct {
	Records []*image.OffsetRest
	Starts  []*image.ViewStarts
}

func (Rest) event() {}
