package event

import "github.com/coordinatord/coordinatord/internal/group/image"

// Reply answers one request.
type Reply struct {
	Req    ReqID
	Result Result
}

// Result is the response to a request, independent of the API version.
type Result interface{ result() }

// JoinMember is a member as the group leader sees it.
type JoinMember struct {
	MemberID   string
	InstanceID *string
	Metadata   []byte
}

// JoinResult answers [Join].
type JoinResult struct {
	Code           image.Code
	Generation     int32   // -1 on error
	ProtocolType   *string // nil on error
	ProtocolName   *string // nil on error; the codec writes "" before v7
	Leader         string
	SkipAssignment bool // KIP-814
	MemberID       string
	Members        []JoinMember // for the group leader only
}

// SyncResult answers [Sync].
type SyncResult struct {
	Code         image.Code
	ProtocolType *string
	ProtocolName *string
	Assignment   []byte
	Shared       *image.RangeAssignment // in a range group, in place of Assignment
}

// HeartbeatResult answers [Heartbeat].
type HeartbeatResult struct{ Code image.Code }

// LeaveMemberResult is the response for one entry of a [Leave], in the request's order.
type LeaveMemberResult struct {
	MemberID   string
	InstanceID *string
	Code       image.Code
}

// LeaveResult answers [Leave]; before v3 the codec moves the single member's code to the top.
type LeaveResult struct {
	Code    image.Code
	Members []LeaveMemberResult
}

// CommitResult answers [Commit]. Code applies to every partition of the event, unless it is None and Partitions is not nil: then Partitions
// holds a code for each partition, in the event's order, topics one after another. Equal results share one value, which must not be
// changed.
type CommitResult struct {
	Code       image.Code
	Partitions []image.Code
	// Refused are the refused ranges of each partition that came with a frame, parallel to the event's partitions; nil: none.
	Refused [][]image.RefusedRange
}

// FetchedPartition is a committed offset; offset -1 means none.
type FetchedPartition struct {
	Partition   int32
	LeaderEpoch int32
	Offset      int64
	Metadata    string
	Code        image.Code
	Progress    *DescribedPartition // if it was requested and the group is a range group
	Workers     []DescribedWorker   // likewise: the workers with ranges in the partition
}

// FetchedTopic is one topic of a response to [Fetch].
type FetchedTopic struct {
	Topic      string
	ID         image.TopicID
	Partitions []FetchedPartition
}

// FetchedGroup is the response for one group, in the request's order. On an error Topics is empty.
type FetchedGroup struct {
	Group  string
	Code   image.Code
	Topics []FetchedTopic
}

// FetchResult answers [Fetch].
type FetchResult struct{ Groups []FetchedGroup }

// DeleteOffsetsResult answers [DeleteOffsets]: Code is for the whole, Partitions as in [CommitResult].
type DeleteOffsetsResult struct {
	Code       image.Code
	Partitions []image.Code
}

// DescribedMember is a member as an operator sees it.
type DescribedMember struct {
	MemberID   string
	InstanceID *string
	Client     image.Client
	Metadata   []byte
	Assignment []byte
	Shared     *image.RangeAssignment // in a range group, in place of Assignment

	Heard  int64  // Unix milliseconds when its session was last renewed
	Silent bool   // it has sent no request for half its session timeout
	Idle   string // in a range group: why it has no assignment
}

// DescribedGroup is one group of a response to [Describe].
type DescribedGroup struct {
	Group        string
	Code         image.Code
	Message      string // v6+
	State        string
	ProtocolType string
	Protocol     string
	Generation   int32  // not on the wire; for operators
	Leader       string // likewise
	Members      []DescribedMember
	Shared       *RangeDescription    // set for a range group; for operators
	Lanes        *LaneDescription     // set if lanes are on, or a partition is split; likewise
	Parked       []image.ParkedSlot   // likewise
	Pause        *Pause               // likewise; nil: none
	Staged       []image.Staged       // offsets of undecided transactions; likewise
	Consumer     *ConsumerDescription // set for a consumer group, which DescribeGroups must not show to clients
	Streams      *StreamsDescription  // set for a streams group, likewise
}

// DescribeResult answers [Describe], in the request's order.
type DescribeResult struct{ Groups []DescribedGroup }

// ListedGroup is one group of a response to [List].
type ListedGroup struct {
	Group        string
	ProtocolType string
	State        string
	Type         string
	IsRange      bool   // Kafka's protocol has no such group type
	Pause        *Pause // nil: none
}

// ListResult answers [List], sorted by name. On an error Groups is empty.
type ListResult struct {
	Code   image.Code
	Groups []ListedGroup
}

// DeletedGroup is the response for one group of [DeleteGroups].
type DeletedGroup struct {
	Group string
	Code  image.Code
}

// DeleteGroupsResult answers [DeleteGroups]: each name once, in the order of first mention.
type DeleteGroupsResult struct{ Groups []DeletedGroup }

func (JoinResult) result()          {}
func (SyncResult) result()          {}
func (HeartbeatResult) result()     {}
func (LeaveResult) result()         {}
func (*CommitResult) result()       {}
func (FetchResult) result()         {}
func (DeleteOffsetsResult) result() {}
func (DescribeResult) result()      {}
func (ListResult) result()          {}
func (DeleteGroupsResult) result()  {}
