package group

import "github.com/coordinatord/coordinatord/group/event"

// The names of earlier releases that have moved to package event.

// Aliases.
type (
	// Deprecated: Use [event.Ask].
	Ask = event.Ask
	// Deprecated: Use [event.Commit].
	Commit = event.Commit
	// Deprecated: Use [event.CommitResult].
	CommitResult = event.CommitResult
	// Deprecated: Use [event.Committed].
	Committed = event.Committed
	// Deprecated: Use [event.DeleteGroups].
	DeleteGroups = event.DeleteGroups
	// Deprecated: Use [event.DeleteGroupsResult].
	DeleteGroupsResult = event.DeleteGroupsResult
	// Deprecated: Use [event.DeleteOffsets].
	DeleteOffsets = event.DeleteOffsets
	// Deprecated: Use [event.DeleteOffsetsResult].
	DeleteOffsetsResult = event.DeleteOffsetsResult
	// Deprecated: Use [event.DeletedGroup].
	DeletedGroup = event.DeletedGroup
	// Deprecated: Use [event.Describe].
	Describe = event.Describe
	// Deprecated: Use [event.DescribeResult].
	DescribeResult = event.DescribeResult
	// Deprecated: Use [event.DescribedGroup].
	DescribedGroup = event.DescribedGroup
	// Deprecated: Use [event.DescribedMember].
	DescribedMember = event.DescribedMember
	// Deprecated: Use [event.DescribedPartition].
	DescribedPartition = event.DescribedPartition
	// Deprecated: Use [event.DescribedRange].
	DescribedRange = event.DescribedRange
	// Deprecated: Use [event.DescribedWorker].
	DescribedWorker = event.DescribedWorker
	// Deprecated: Use [event.Effects].
	Effects = event.Effects
	// Deprecated: Use [event.Event].
	Event = event.Event
	// Deprecated: Use [event.Fetch].
	Fetch = event.Fetch
	// Deprecated: Use [event.FetchGroup].
	FetchGroup = event.FetchGroup
	// Deprecated: Use [event.FetchResult].
	FetchResult = event.FetchResult
	// Deprecated: Use [event.FetchedGroup].
	FetchedGroup = event.FetchedGroup
	// Deprecated: Use [event.FetchedPartition].
	FetchedPartition = event.FetchedPartition
	// Deprecated: Use [event.FetchedTopic].
	FetchedTopic = event.FetchedTopic
	// Deprecated: Use [event.Heartbeat].
	Heartbeat = event.Heartbeat
	// Deprecated: Use [event.HeartbeatResult].
	HeartbeatResult = event.HeartbeatResult
	// Deprecated: Use [event.HeldRange].
	HeldRange = event.HeldRange
	// Deprecated: Use [event.Join].
	Join = event.Join
	// Deprecated: Use [event.JoinMember].
	JoinMember = event.JoinMember
	// Deprecated: Use [event.JoinResult].
	JoinResult = event.JoinResult
	// Deprecated: Use [event.Leave].
	Leave = event.Leave
	// Deprecated: Use [event.LeaveMember].
	LeaveMember = event.LeaveMember
	// Deprecated: Use [event.LeaveMemberResult].
	LeaveMemberResult = event.LeaveMemberResult
	// Deprecated: Use [event.LeaveResult].
	LeaveResult = event.LeaveResult
	// Deprecated: Use [event.List].
	List = event.List
	// Deprecated: Use [event.ListResult].
	ListResult = event.ListResult
	// Deprecated: Use [event.ListedGroup].
	ListedGroup = event.ListedGroup
	// Deprecated: Use [event.ListedOffset].
	ListedOffset = event.ListedOffset
	// Deprecated: Use [event.Notice].
	Notice = event.Notice
	// Deprecated: Use [event.NoticeKind].
	NoticeKind = event.NoticeKind
	// Deprecated: Use [event.OffsetsListed].
	OffsetsListed = event.OffsetsListed
	// Deprecated: Use [event.PartitionRanges].
	PartitionRanges = event.PartitionRanges
	// Deprecated: Use [event.Proposal].
	Proposal = event.Proposal
	// Deprecated: Use [event.ProposalFailed].
	ProposalFailed = event.ProposalFailed
	// Deprecated: Use [event.RangeDescription].
	SharedDescription = event.RangeDescription
	// Deprecated: Use [event.RangeState].
	RangeState = event.RangeState
	// Deprecated: Use [event.RangeSubscription].
	RangeSubscription = event.RangeSubscription
	// Deprecated: Use [event.Reply].
	Reply = event.Reply
	// Deprecated: Use [event.ReqID].
	ReqID = event.ReqID
	// Deprecated: Use [event.Rest].
	Rest = event.Rest
	// Deprecated: Use [event.Result].
	Result = event.Result
	// Deprecated: Use [event.Subscription].
	Subscription = event.Subscription
	// Deprecated: Use [event.Sync].
	Sync = event.Sync
	// Deprecated: Use [event.SyncResult].
	SyncResult = event.SyncResult
	// Deprecated: Use [event.Tick].
	Tick = event.Tick
	// Deprecated: Use [event.Token].
	Token = event.Token
	// Deprecated: Use [event.TopicGone].
	TopicGone = event.TopicGone
	// Deprecated: Use [event.TopicSeen].
	TopicSeen = event.TopicSeen
)

// Aliases.
const (
	// Deprecated: Use [event.AskEarliest].
	AskEarliest = event.AskEarliest
	// Deprecated: Use [event.AskLatest].
	AskLatest = event.AskLatest
	// Deprecated: Use [event.AssignmentStored].
	AssignmentStored = event.AssignmentStored
	// Deprecated: Use [event.CommitStale].
	CommitStale = event.CommitStale
	// Deprecated: Use [event.DrainLate].
	DrainLate = event.DrainLate
	// Deprecated: Use [event.GenerationBegun].
	GenerationBegun = event.GenerationBegun
	// Deprecated: Use [event.GroupCreated].
	GroupCreated = event.GroupCreated
	// Deprecated: Use [event.GroupDeleted].
	GroupDeleted = event.GroupDeleted
	// Deprecated: Use [event.GroupEmptied].
	GroupEmptied = event.GroupEmptied
	// Deprecated: Use [event.HandOverBegun].
	HandOverBegun = event.HandOverBegun
	// Deprecated: Use [event.HandOverDone].
	HandOverDone = event.HandOverDone
	// Deprecated: Use [event.HandOverTimedOut].
	HandOverTimedOut = event.HandOverTimedOut
	// Deprecated: Use [event.LogTruncated].
	LogTruncated = event.LogTruncated
	// Deprecated: Use [event.MemberExpired].
	MemberExpired = event.MemberExpired
	// Deprecated: Use [event.MemberFenced].
	MemberFenced = event.MemberFenced
	// Deprecated: Use [event.MemberIDExpired].
	MemberIDExpired = event.MemberIDExpired
	// Deprecated: Use [event.MemberIDIssued].
	MemberIDIssued = event.MemberIDIssued
	// Deprecated: Use [event.MemberJoined].
	MemberJoined = event.MemberJoined
	// Deprecated: Use [event.MemberLeft].
	MemberLeft = event.MemberLeft
	// Deprecated: Use [event.MemberReplaced].
	MemberReplaced = event.MemberReplaced
	// Deprecated: Use [event.OffsetsDeleted].
	OffsetsDeleted = event.OffsetsDeleted
	// Deprecated: Use [event.OffsetsExpired].
	OffsetsExpired = event.OffsetsExpired
	// Deprecated: Use [event.RangeDraining].
	RangeDraining = event.RangeDraining
	// Deprecated: Use [event.RangeFree].
	RangeFree = event.RangeFree
	// Deprecated: Use [event.RangeGroupBegun].
	SharingBegun = event.RangeGroupBegun
	// Deprecated: Use [event.RangeGroupEnded].
	SharingEnded = event.RangeGroupEnded
	// Deprecated: Use [event.RangeOwned].
	RangeOwned = event.RangeOwned
	// Deprecated: Use [event.RangeReturning].
	RangeReturning = event.RangeReturning
	// Deprecated: Use [event.RangesDraining].
	RangesDraining = event.RangesDraining
	// Deprecated: Use [event.RangesGranted].
	RangesGranted = event.RangesGranted
	// Deprecated: Use [event.RangesReturned].
	RangesReturned = event.RangesReturned
	// Deprecated: Use [event.RangesStolen].
	RangesStolen = event.RangesStolen
	// Deprecated: Use [event.RebalanceStarted].
	RebalanceStarted = event.RebalanceStarted
	// Deprecated: Use [event.RecordsGone].
	RecordsGone = event.RecordsGone
	// Deprecated: Use [event.RequestRefused].
	RequestRefused = event.RequestRefused
	// Deprecated: Use [event.ResetPoliciesDiffer].
	ResetPoliciesDiffer = event.ResetPoliciesDiffer
	// Deprecated: Use [event.SlotIsHot].
	SlotIsHot = event.SlotIsHot
	// Deprecated: Use [event.TopicOffsetsDropped].
	TopicOffsetsDropped = event.TopicOffsetsDropped
	// Deprecated: Use [event.WorkerFenced].
	WorkerFenced = event.WorkerFenced
)
