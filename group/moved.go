package group

import (
	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
)

// The names of earlier releases that have moved to the packages event and image.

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
	// Deprecated: Use [keyrange.SlotLoad].
	SlotLoad = keyrange.SlotLoad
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
	// Deprecated: Use [keyrange.DeclaredWorker].
	WorkerDeclared = keyrange.DeclaredWorker
	// Deprecated: Use [image.AssignedPartition].
	AssignedPartition = image.AssignedPartition
	// Deprecated: Use [image.AssignedRange].
	AssignedRange = image.AssignedRange
	// Deprecated: Use [keyrange.Step].
	AssignedStep = keyrange.Step
	// Deprecated: Use [image.AssignedTopic].
	AssignedTopic = image.AssignedTopic
	// Deprecated: Use [image.Assignment].
	Assignment = image.Assignment
	// Deprecated: Use [image.ChangeKind].
	ChangeKind = image.ChangeKind
	// Deprecated: Use [image.Client].
	Client = image.Client
	// Deprecated: Use [image.Code].
	Code = image.Code
	// Deprecated: Use [image.CommitForm].
	CommitForm = image.CommitForm
	// Deprecated: Use [image.DrainImage].
	DrainImage = image.DrainImage
	// Deprecated: Use [image.GroupDelete].
	GroupDelete = image.GroupDelete
	// Deprecated: Use [image.GroupImage].
	GroupImage = image.GroupImage
	// Deprecated: Use [image.GroupMeta].
	GroupMeta = image.GroupMeta
	// Deprecated: Use [image.Guard].
	Guard = image.Guard
	// Deprecated: Use [image.Key].
	Key = image.Key
	// Deprecated: Use [image.KeyKind].
	KeyKind = image.KeyKind
	// Deprecated: Use [image.MemberImage].
	MemberImage = image.MemberImage
	// Deprecated: Use [image.OffsetCommit].
	OffsetCommit = image.OffsetCommit
	// Deprecated: Use [image.OffsetDelete].
	OffsetDelete = image.OffsetDelete
	// Deprecated: Use [image.OffsetPartition].
	OffsetPartition = image.OffsetPartition
	// Deprecated: Use [image.OffsetRest].
	OffsetRest = image.OffsetRest
	// Deprecated: Use [image.OffsetTopic].
	OffsetTopic = image.OffsetTopic
	// Deprecated: Use [image.Outcome].
	Outcome = image.Outcome
	// Deprecated: Use [image.PartitionImage].
	PartitionImage = image.PartitionImage
	// Deprecated: Use [image.PartitionSet].
	PartitionSet = image.PartitionSet
	// Deprecated: Use [image.Phase].
	Phase = image.Phase
	// Deprecated: Use [image.Protocol].
	Protocol = image.Protocol
	// Deprecated: Use [image.RangeAssignment].
	SharedAssignment = image.RangeAssignment
	// Deprecated: Use [image.RangeChange].
	RangeChange = image.RangeChange
	// Deprecated: Use [image.RangeCommit].
	RangeCommit = image.RangeCommit
	// Deprecated: Use [keyrange.CommitRange].
	RangeEntry = keyrange.CommitRange
	// Deprecated: Use [image.RangeImage].
	SharedImage = image.RangeImage
	// Deprecated: Use [image.RangeMember].
	SharedMember = image.RangeMember
	// Deprecated: Use [image.RangePartition].
	RangePartition = image.RangePartition
	// Deprecated: Use [image.RangeStats].
	SharedStats = image.RangeStats
	// Deprecated: Use [image.RangeTopic].
	RangeTopic = image.RangeTopic
	// Deprecated: Use [image.RangeUpdate].
	SharedUpdate = image.RangeUpdate
	// Deprecated: Use [image.Record].
	Record = image.Record
	// Deprecated: Use [image.RefusedRange].
	RefusedRange = image.RefusedRange
	// Deprecated: Use [keyrange.Reset].
	Reset = keyrange.Reset
	// Deprecated: Use [image.RestedPartition].
	RestedPartition = image.RestedPartition
	// Deprecated: Use [image.RestedTopic].
	RestedTopic = image.RestedTopic
	// Deprecated: Use [image.StoredOffset].
	StoredOffset = image.StoredOffset
	// Deprecated: Use [image.StoredTopic].
	StoredTopic = image.StoredTopic
	// Deprecated: Use [image.TopicDrop].
	TopicDrop = image.TopicDrop
	// Deprecated: Use [image.TopicID].
	TopicID = image.TopicID
	// Deprecated: Use [image.TopicUpsert].
	TopicUpsert = image.TopicUpsert
	// Deprecated: Use [image.ViewUpdate].
	ViewUpdate = image.ViewUpdate
	// Deprecated: Use [image.WorkerImage].
	WorkerImage = image.WorkerImage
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
	// Deprecated: Use [image.ChangeCarve].
	ChangeCarve = image.ChangeCarve
	// Deprecated: Use [image.ChangeClose].
	ChangeClose = image.ChangeClose
	// Deprecated: Use [image.ChangeDrain].
	ChangeDrain = image.ChangeDrain
	// Deprecated: Use [image.ChangeFree].
	ChangeFree = image.ChangeFree
	// Deprecated: Use [image.ChangeGrant].
	ChangeGrant = image.ChangeGrant
	// Deprecated: Use [image.ChangeLower].
	ChangeLower = image.ChangeLower
	// Deprecated: Use [image.ChangeOpen].
	ChangeOpen = image.ChangeOpen
	// Deprecated: Use [image.ChangeRaise].
	ChangeRaise = image.ChangeRaise
	// Deprecated: Use [image.ChangeRelet].
	ChangeRelet = image.ChangeRelet
	// Deprecated: Use [image.ChangeReturn].
	ChangeReturn = image.ChangeReturn
	// Deprecated: Use [image.CommitCoarse].
	CommitCoarse = image.CommitCoarse
	// Deprecated: Use [image.CommitFine].
	CommitFine = image.CommitFine
	// Deprecated: Use [image.CommitPlain].
	CommitPlain = image.CommitPlain
	// Deprecated: Use [image.CoordinatorLoadInProgress].
	CoordinatorLoadInProgress = image.CoordinatorLoadInProgress
	// Deprecated: Use [image.CoordinatorNotAvailable].
	CoordinatorNotAvailable = image.CoordinatorNotAvailable
	// Deprecated: Use [image.EndUnknown].
	EndUnknown = image.EndUnknown
	// Deprecated: Use [image.FencedInstanceID].
	FencedInstanceID = image.FencedInstanceID
	// Deprecated: Use [image.GroupAuthorizationFailed].
	GroupAuthorizationFailed = image.GroupAuthorizationFailed
	// Deprecated: Use [image.GroupIDNotFound].
	GroupIDNotFound = image.GroupIDNotFound
	// Deprecated: Use [image.GroupMaxSizeReached].
	GroupMaxSizeReached = image.GroupMaxSizeReached
	// Deprecated: Use [image.GroupSubscribedToTopic].
	GroupSubscribedToTopic = image.GroupSubscribedToTopic
	// Deprecated: Use [image.IllegalGeneration].
	IllegalGeneration = image.IllegalGeneration
	// Deprecated: Use [image.InconsistentGroupProtocol].
	InconsistentGroupProtocol = image.InconsistentGroupProtocol
	// Deprecated: Use [image.InvalidGroupID].
	InvalidGroupID = image.InvalidGroupID
	// Deprecated: Use [image.InvalidRequest].
	InvalidRequest = image.InvalidRequest
	// Deprecated: Use [image.InvalidSessionTimeout].
	InvalidSessionTimeout = image.InvalidSessionTimeout
	// Deprecated: Use [image.KindGroup].
	KindGroup = image.KindGroup
	// Deprecated: Use [image.KindTopic].
	KindTopic = image.KindTopic
	// Deprecated: Use [image.MemberIDRequired].
	MemberIDRequired = image.MemberIDRequired
	// Deprecated: Use [image.NonEmptyGroup].
	NonEmptyGroup = image.NonEmptyGroup
	// Deprecated: Use [image.None].
	None = image.None
	// Deprecated: Use [image.NotCoordinator].
	NotCoordinator = image.NotCoordinator
	// Deprecated: Use [image.OffsetMetadataTooLarge].
	OffsetMetadataTooLarge = image.OffsetMetadataTooLarge
	// Deprecated: Use [image.OffsetOutOfRange].
	OffsetOutOfRange = image.OffsetOutOfRange
	// Deprecated: Use [image.PhaseCompleting].
	PhaseCompleting = image.PhaseCompleting
	// Deprecated: Use [image.PhaseEmpty].
	PhaseEmpty = image.PhaseEmpty
	// Deprecated: Use [image.PhaseStable].
	PhaseStable = image.PhaseStable
	// Deprecated: Use [image.RebalanceInProgress].
	RebalanceInProgress = image.RebalanceInProgress
	// Deprecated: Use [keyrange.ResetDuration].
	ResetDuration = keyrange.ResetDuration
	// Deprecated: Use [keyrange.ResetEarliest].
	ResetEarliest = keyrange.ResetEarliest
	// Deprecated: Use [keyrange.ResetLatest].
	ResetLatest = keyrange.ResetLatest
	// Deprecated: Use [keyrange.ResetNone].
	ResetNone = keyrange.ResetNone
	// Deprecated: Use [image.UnknownMemberID].
	UnknownMemberID = image.UnknownMemberID
	// Deprecated: Use [image.UnknownServerError].
	UnknownServerError = image.UnknownServerError
	// Deprecated: Use [image.UnknownTopicID].
	UnknownTopicID = image.UnknownTopicID
	// Deprecated: Use [image.UnknownTopicOrPartition].
	UnknownTopicOrPartition = image.UnknownTopicOrPartition
	// Deprecated: Use [image.UnstableOffsetCommit].
	UnstableOffsetCommit = image.UnstableOffsetCommit
	// Deprecated: Use [image.UnsupportedVersion].
	UnsupportedVersion = image.UnsupportedVersion
)

// Deprecated: Use [image.State.Topics] of [Machine.Image].
func (m *Machine) Topics(f func(name string, id image.TopicID, partitions int32)) { m.image.Topics(f) }

// Deprecated: Use [image.State.HeldTopics] of [Machine.Image].
func (m *Machine) HeldTopics(f func(name string, id image.TopicID)) { m.image.HeldTopics(f) }

// Deprecated: Use [image.State.TopicsOf] of [Machine.Image].
func (m *Machine) TopicsOf(group string, f func(name string, id image.TopicID)) {
	m.image.TopicsOf(group, f)
}

// Deprecated: Use [image.State.OffsetsOf] of [Machine.Image].
func (m *Machine) OffsetsOf(name string, id image.TopicID, f func(group string, partition int32, offset int64)) {
	m.image.OffsetsOf(name, id, f)
}

// Deprecated: Use [image.State.RangeGroups] of [Machine.Image].
func (m *Machine) SharedGroups(f func(name string, topics []string)) { m.image.RangeGroups(f) }

// Deprecated: Use [image.State.RangeTopics] of [Machine.Image].
func (m *Machine) SharedTopics(name string) (topics []string, isRange bool) {
	return m.image.RangeTopics(name)
}

// Deprecated: Use [image.State.RangeStats] of [Machine.Image].
func (m *Machine) SharedStats() image.RangeStats { return m.image.RangeStats() }
