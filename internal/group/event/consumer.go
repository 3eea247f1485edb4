package event

import (
	"time"

	"github.com/coordinatord/coordinatord/internal/group/image"
)

// The member epochs by which a [ConsumerHeartbeat] joins and leaves.
const (
	EpochJoin  = 0
	EpochLeave = -1
	EpochAway  = -2 // a static member leaves, and keeps its partitions until its session ends
)

// TopicPartitions names partitions by topic id. The name is set in results only.
type TopicPartitions struct {
	Topic      string
	ID         image.TopicID
	Partitions []int32
}

// RegexMatch lists the topics that a regex matches and that the sender of a heartbeat may describe. It has no views.
type RegexMatch struct {
	Regex  string
	Topics []string
}

// GroupConfig holds Kafka's group configs of one group. A negative value selects the daemon's setting.
type GroupConfig struct{ SessionTimeout, HeartbeatInterval, AssignmentInterval time.Duration }

// ConsumerHeartbeat is a ConsumerGroupHeartbeat request (key 68, KIP-848), not yet validated. A nil pointer or slice is a null field, which
// means unchanged. The machine keeps the event until it has answered. TopicSeen events for the topics that it names must precede it.
type ConsumerHeartbeat struct {
	Req              ReqID
	Version          int16
	Group            string
	MemberID         string
	FreshID          string // the id for a member that joins by v0 without one
	Epoch            int32
	InstanceID       *string
	Rack             *string
	Client           image.Client
	RebalanceTimeout int32 // milliseconds; -1: unchanged
	Topics           []string
	Regex            *string
	RegexBad         string            // Kafka's message if Regex does not compile
	Match            *RegexMatch       // may come with any heartbeat; ignored unless it is for the member's regex
	Assignor         *string           // the server-side assignor
	Owned            []TopicPartitions // the partitions that the member owns
	Config           *GroupConfig      // nil: the group has none
	KafkaDelay       time.Duration     // how long a request that needs Kafka may take at present
}

// Full reports whether the request has all fields, by which a client requests its assignment.
func (h *ConsumerHeartbeat) Full() bool {
	return h.RebalanceTimeout != -1 && (h.Topics != nil || h.Regex != nil) && h.Owned != nil
}

// ConsumerHeartbeatResult answers [ConsumerHeartbeat]. An error has Code and Message only.
type ConsumerHeartbeatResult struct {
	Code       image.Code
	Message    string // "": null
	MemberID   string
	Epoch      int32
	Interval   time.Duration     // the heartbeat interval
	Assignment []TopicPartitions // nil: unchanged
	Regex      string            // the member's regex, for the gateway that resolves it; not part of Kafka's response
}

// DescribeConsumers is a ConsumerGroupDescribe request (key 69). The response is a [DescribeResult] whose groups have Consumer set,
// or an error.
type DescribeConsumers struct {
	Req    ReqID
	Groups []string
}

// ConsumerDescription has the fields that a consumer group adds to a [DescribedGroup], whose Generation is the group epoch and whose
// Protocol is the assignor.
type ConsumerDescription struct {
	AssignmentEpoch int32               // the group epoch for which the target assignment was computed
	Members         []DescribedConsumer // parallel to DescribedGroup.Members
}

// DescribedConsumer has the fields that a member of a consumer group adds to a [DescribedMember].
type DescribedConsumer struct {
	Classic    bool // the member uses JoinGroup and SyncGroup
	Epoch      int32
	Rack       string // "": none
	Topics     []string
	Regex      string
	Assignment []TopicPartitions // includes partitions that it has yet to revoke
	Target     []TopicPartitions // its target assignment
}

func (*ConsumerHeartbeat) event()        {}
func (DescribeConsumers) event()         {}
func (*ConsumerHeartbeatResult) result() {}
