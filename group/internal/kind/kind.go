package kind

import (
	"time"

	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
)

// Kind handles the requests of one kind of group on the leader. A value serves one group from Begin until Retire or Resign. Before Begin it
// answers Describe and Fetched from the image alone.
type Kind interface {
	// Begin builds the volatile state from the image. from is nil unless the group was loaded as another kind.
	Begin(from *Legacy)
	// Retire ends this kind, for a conversion or to unload the group. It disarms all deadlines, and answers or hands over parked requests.
	Retire() Legacy
	// Resign answers all parked requests with NotCoordinator.
	Resign()

	// Join answers or parks a JoinGroup. False: the member needs another kind of group, and the request is still open.
	Join(j *event.Join) bool
	Sync(s *event.Sync)
	// Heartbeat takes the fields of the event, which would escape to the heap through an interface.
	Heartbeat(memberID string, instance *string, generation int32) image.Code
	// ConsumerHeartbeat answers or parks key 68. False: the member needs another kind of group, and the request is still open.
	ConsumerHeartbeat(h *event.ConsumerHeartbeat) bool
	Leave(l *event.Leave)
	Commit(c *event.Commit)
	TxnCommit(c *event.TxnCommit)
	// Has reports whether a member is in the group as the leader sees it, which may be ahead of the image.
	Has(memberID string) bool
	// Vouch renews the session of a member whose join waits for a conversion, or returns the error code for an unknown or fenced member.
	Vouch(memberID string, instance *string) image.Code

	// Describe and Fetched complete a response that was built from the image. They change no state.
	Describe(d *event.DescribedGroup)
	Fetched(topics []event.FetchedTopic, progress bool)

	// TicketGone reports that an issued member id has expired, or was used for a conversion.
	TicketGone(expired bool)
	// TopicLost reports that the offsets of a deleted topic were dropped.
	TopicLost(topic string)
	// OffsetsListed handles the results of the kind's ListOffsets lookups.
	OffsetsListed(answers []event.ListedOffset)
	// Proceed resumes the work that waited for the group's proposal.
	Proceed()

	// Idle reports whether the kind has no state beyond the image.
	Idle() bool
	// Check returns which invariant is broken, if any.
	Check() error
}

// Legacy is the handover state: the volatile state that a retiring kind passes to the next one.
type Legacy struct {
	Members  map[string]FormerMember // by id; a member that is missing gets a full session
	Requests []event.Event           // unanswered; dispatched again when the next kind has begun
	Why      string                  // the reason for the conversion, for the log
}

// FormerMember is a member as the retiring kind knew it.
type FormerMember struct {
	Generation int32         // which the client uses until its next join
	SessionEnd time.Duration // on the leader's clock; 0: its session was not running
}
