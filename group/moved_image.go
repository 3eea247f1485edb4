package group

import (
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
)

// The names of earlier releases that have moved to the packages image and keyrange.

// Aliases.
type (
	// Deprecated: Use [keyrange.SlotLoad].
	SlotLoad = keyrange.SlotLoad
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
