package event

import "github.com/coordinatord/coordinatord/group/image"

// Reply answers one request.
type Reply struct {
	Req    ReqID
	Result Result
}

// Result is the answer to a request, before it is put into the layout of a version.
type Result interface{ result() }

// JoinMember is a member as the leader sees it.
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
	Members        []JoinMember // for the leader only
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

// LeaveMemberResult is the answer for one entry of a [Leave], in the request's order.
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

// CommitResult answers [Commit]. Code applies to every partition of the event, unless it is None and Partitions is not
// nil: then Partitions holds a code for each partition, in the event's order, topics one after another. Answers that are
// alike share one value: it must not be changed.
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
	Progress    *DescribedPartition // if it was asked for and the group is a range group
	Workers     []DescribedWorker   // likewise, those that hold something of the partition
}

// FetchedTopic is one topic of an answer to [Fetch].
type FetchedTopic struct {
	Topic      string
	ID         image.TopicID
	Partitions []FetchedPartition
}

// FetchedGroup is the answer for one group, in the request's order. On an error Topics is empty.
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

	Heard  int64  // Unix milliseconds when it was last heard of, or given a full session
	Silent bool   // it has sent nothing since, for half its session, though it should have
	Idle   string // in a range group: why it has nothing of any partition
}

// DescribedGroup is one group of an answer to [Describe].
type DescribedGroup struct {
	Group        string
	Code         image.Code
	Message      string // v6+
	State        string
	ProtocolType string
	Protocol     string
	Generation   int32  // not on the wire; for the operator's view
	Leader       string // likewise
	Members      []DescribedMember
	Shared       *RangeDescription    // of a range group; for the operator's view
	Staged       []image.Staged       // offsets of undecided transactions; likewise
	Consumer     *ConsumerDescription // of a consumer group, which DescribeGroups must not show to clients
}

// DescribeResult answers [Describe], in the request's order.
type DescribeResult struct{ Groups []DescribedGroup }

// ListedGroup is one group of an answer to [List].
type ListedGroup struct {
	Group        string
	ProtocolType string
	State        string
	Type         string
	IsRange      bool // Kafka's protocol has no word for it
}

// ListResult answers [List], sorted by name. On an error Groups is empty.
type ListResult struct {
	Code   image.Code
	Groups []ListedGroup
}

// DeletedGroup is the answer for one group of [DeleteGroups].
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
