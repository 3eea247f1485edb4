package kind

import (
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// Kind handles the requests of one group type on the Raft leader. A value serves one group from Activate until Deactivate or Resign. Before Activate it
// answers Describe and Fetched from the image alone.
type Kind interface {
	// Activate builds the volatile state from the image. from is nil unless the group was loaded as another kind.
	Activate(from *Conversion)
	// Deactivate ends the use of the kind, for a conversion or to unload the group. It disarms all deadlines, and answers delayed
	// requests or passes them on.
	Deactivate() Conversion
	// Resign handles the loss of Raft leadership: it answers all delayed requests with NotCoordinator.
	Resign()

	// Join answers or delays a JoinGroup. False: the member needs another kind of group, and the request is still open.
	Join(j *event.Join) bool
	// Sync answers or delays a SyncGroup.
	Sync(s *event.Sync)
	// Heartbeat takes the fields of the event, which would escape to the heap through an interface.
	Heartbeat(memberID string, instance *string, generation int32) image.Code
	// ConsumerHeartbeat answers or delays a ConsumerGroupHeartbeat. False: the member needs another kind of group, and the request is still open.
	ConsumerHeartbeat(h *event.ConsumerHeartbeat) bool
	// Leave, Commit and TxnCommit handle LeaveGroup, OffsetCommit and TxnOffsetCommit.
	Leave(l *event.Leave)
	Commit(c *event.Commit)
	TxnCommit(c *event.TxnCommit)
	// Has reports whether a member is in the group as the leader sees it, which may be ahead of the image.
	Has(memberID string) bool
	// Vouch renews the session of a member whose join waits for a conversion, or returns the error code for an unknown or fenced member.
	Vouch(memberID string, instance *string) image.Code

	// Describe and Fetched complete a DescribeGroups or OffsetFetch response that was built from the image. They change no state.
	Describe(d *event.DescribedGroup)
	Fetched(topics []event.FetchedTopic, progress bool)

	// PendingMemberGone reports that a pending member was removed: its id has expired, or was used for a conversion.
	PendingMemberGone(expired bool)
	// TopicLost reports that a topic was deleted, and that the group's offsets in it were dropped.
	TopicLost(topic string)
	// OffsetsListed handles the results of the kind's ListOffsets lookups.
	OffsetsListed(answers []event.ListedOffset)
	// Proceed resumes the work that was blocked by the group's proposal in flight, and may propose the next record.
	Proceed()

	// Idle reports whether the kind has no state beyond the image.
	Idle() bool
	// Check returns an error if an invariant is broken.
	Check() error
}

// Conversion is the volatile state that a deactivated kind passes to the next one.
type Conversion struct {
	Members  map[string]FormerMember // by id; a member that is missing gets a full session
	Requests []event.Event           // unanswered; dispatched again when the next kind is active
	Why      string                  // the reason for the conversion, for the log
}

// FormerMember is a member as the deactivated kind knew it.
type FormerMember struct {
	Generation int32         // which the client uses until its next join
	SessionEnd time.Duration // on the leader's clock; 0: its session was not running
}
