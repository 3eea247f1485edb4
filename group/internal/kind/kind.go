package kind

import (
	"time"

	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
)

// Kind is one sort of group: what it does with a request while this node leads. A value serves one group from Begin until Retire
// or Resign. Before Begin it answers Describe and Fetched from the image alone.
type Kind interface {
	// Begin builds the volatile state from the image. The legacy is nil unless the group was awake as another kind.
	Begin(from *Legacy)
	// Retire gives up the group to another kind, or to sleep: it disarms all deadlines, and answers or passes on what is parked.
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
	// Has tells whether a member is in the group as the leader sees it, which may be ahead of the image.
	Has(memberID string) bool
	// Vouch renews the session of a member whose join waits for a conversion, or says why there is no such member.
	Vouch(memberID string, instance *string) image.Code

	// Describe and Fetched add what the kind knows to an answer that was made from the image. They change nothing.
	Describe(d *event.DescribedGroup)
	Fetched(topics []event.FetchedTopic, progress bool)

	// TicketGone reports that an issued member id has expired, or was used for a conversion.
	TicketGone(expired bool)
	// TopicLost reports that the offsets of a deleted topic were dropped.
	TopicLost(topic string)
	// OffsetsListed takes Kafka's answers to the kind's asks.
	OffsetsListed(answers []event.ListedOffset)
	// Proceed takes up what waited for the group's proposal to land.
	Proceed()

	// Idle tells whether the kind holds nothing that the image does not say.
	Idle() bool
	// Check returns which invariant is broken, if any.
	Check() error
}

// Legacy is what a retiring kind leaves to the next one, beyond the image.
type Legacy struct {
	Members  map[string]FormerMember // by id; a member that is missing gets a full session
	Requests []event.Event           // unanswered; dispatched again when the next kind has begun
	Why      string                  // the group changes its kind; for the log
}

// FormerMember is a member as the retiring kind knew it.
type FormerMember struct {
	Generation int32         // which the client uses until its next join
	SessionEnd time.Duration // on the clock of the reign; 0: its session was not running
}
