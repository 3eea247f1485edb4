package image

import (
	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/lane/order"
)

// PartitionSet names partitions of a topic.
type PartitionSet = consumerproto.PartitionSet

// Record is a command of the Raft log. Apply reads only the record and the image, so a record carries every setting and time that it needs.
// Times are Unix milliseconds.
type Record interface{ record() }

// Precondition names the sender of a commit. Apply refuses the record if the image no longer has that sender. The golden
// records have it under the key Guard.
type Precondition struct {
	Generation int32
	MemberID   string  // "" together with a nil InstanceID: not checked
	InstanceID *string // nil: not checked
	Simple     bool    // a commit without a generation: only to a group that has no members; it creates a missing group
}

// OffsetCommit stores offsets of one group.
type OffsetCommit struct {
	Group        string
	Precondition Precondition `json:"Guard"`
	CommitTime   int64        // Unix milliseconds
	ExpireTime   int64        // -1: by the retention of the group (v2-4 requests may give a time)
	Topics       []OffsetTopic
	// Reset says that the offsets are set from outside, and are no progress: they move all lanes, but raise no parked slot.
	Reset bool `json:",omitempty"`
}

// OffsetDelete removes offsets of one group. It also removes expired offsets; DropEmpty then removes the group as
// well if it has no member and no offset left.
type OffsetDelete struct {
	Group     string
	Topics    []PartitionSet
	Expired   bool  // remove only offsets whose commit time is at most Before
	Before    int64 // used when Expired is set
	DropEmpty bool
}

// MemberImage is the durable part of a member.
type MemberImage struct {
	MemberID         string
	InstanceID       *string
	Client           Client
	SessionTimeout   int32 // milliseconds
	RebalanceTimeout int32 // milliseconds
	Protocols        []Protocol
	Assignment       []byte
}

// Phase is the durable part of a group's state.
type Phase uint8

// The durable phases. A group that prepares a rebalance is durably in the phase it was in before.
const (
	PhaseEmpty      Phase = iota // no members
	PhaseCompleting              // a generation has begun, its assignment is not known
	PhaseStable                  // the generation's assignment is known
)

// GroupMeta replaces all of a group but its offsets. It is written when a group is created, when a generation begins,
// when its assignment arrives, when a static member is replaced, and when the last member is gone.
type GroupMeta struct {
	Group        string
	Sequence     uint64 // one more than the image's; otherwise the record is stale
	Phase        Phase
	Generation   int32
	ProtocolType string
	Protocol     string // "" in PhaseEmpty
	Leader       string // "" in PhaseEmpty
	StateTime    int64  // when the phase began; the base of offset expiry for an empty group
	Members      []MemberImage
}

// GroupDelete removes a group and its offsets if it has no members.
type GroupDelete struct{ Group string }

// TopicUpsert stores the id and the size of a topic that groups use.
type TopicUpsert struct {
	Name       string
	ID         TopicID
	Partitions int32
}

// TopicDrop removes the offsets of a topic from all groups, by id, and forgets the topic.
type TopicDrop struct {
	Name string
	ID   TopicID
}

// StoredOffset is one partition of a [GroupImage].
type StoredOffset struct {
	OffsetPartition
	CommitTime int64 // Unix milliseconds
	ExpireTime int64
	Advance    *Advance `json:",omitempty"` // nil: the offset is a client's
}

// StoredTopic is one topic of a [GroupImage].
type StoredTopic struct {
	Name       string
	ID         TopicID
	Partitions []StoredOffset
}

// GroupImage is a whole group as the materialised copy and snapshots hold it: applied to an image without the group, it
// restores it. It never occurs in the log.
type GroupImage struct {
	Meta   GroupMeta // Sequence is the image's own
	Topics []StoredTopic
	Shared *RangeImage // nil: the group has no state of a range group
	Staged []Staged    // pending transactional offsets

	Consumers *Consumers // nil: the group is not a consumer group
	Streams   *Streams   // nil: the group is not a streams group

	Positions  *Positions  `json:",omitempty"` // nil: none
	ViewStarts []ViewStart `json:",omitempty"`
	Order      order.Rule  `json:",omitzero"`
	Pause      *Pause      `json:",omitempty"`
	ResetFence int32       `json:",omitempty"`
	Reset      *Reset      `json:",omitempty"`
	Skips      []int64     `json:",omitempty"`
}

// Outcome is the result of applying a record. For a record with partitions, Partitions is nil when all have the code Code.
type Outcome struct {
	Code       Code
	Stale      bool // refused by its precondition or sequence: the image was not changed
	Partitions []Code
	Removed    int              // offsets that the record removed
	Refused    [][]RefusedRange // for a RangeCommit: the refused ranges of each partition; nil: none
}

func (*OffsetCommit) record() {}
func (*OffsetDelete) record() {}
func (*GroupMeta) record()    {}
func (*GroupDelete) record()  {}
func (*TopicUpsert) record()  {}
func (*TopicDrop) record()    {}
func (*GroupImage) record()   {}

// TopicID is Kafka's topic id (KIP-516); the zero value means unknown.
type TopicID [16]byte

// Client identifies the sender of a request. Host has Kafka's form, a slash and the address without a port: "/127.0.0.1".
type Client struct {
	ID   string
	Host string
}

// Protocol is one entry of a member's protocol list (an assignor's name and the member's subscription), in its order.
type Protocol struct {
	Name     string
	Metadata []byte
}

// Assignment is the group leader's assignment for one member.
type Assignment struct {
	MemberID string
	Bytes    []byte
}

// OffsetPartition is one partition of a commit. Offset and epoch are stored as they are.
type OffsetPartition struct {
	Partition   int32
	LeaderEpoch int32 // -1: absent
	Offset      int64
	Metadata    string // a null is given as ""
}

// OffsetTopic is one topic of a commit. The caller has checked that the topic and its partitions exist.
type OffsetTopic struct {
	Name       string
	ID         TopicID // zero if the id is unknown
	Partitions []OffsetPartition
}
