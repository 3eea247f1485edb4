package event

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
)

// OffersRanges reports whether the join is that of a range member, even if its frame cannot be read.
func (j *Join) OffersRanges() bool { return j.Range != nil || j.RangeBad != "" }

// Subscription is the decoded metadata of a consumer's protocols (ConsumerProtocolSubscription). Where the protocols of a member differ, it
// is that of the first one.
type Subscription struct {
	Topics []string
	// Owned are the partitions that a cooperative member still holds (v1+). An eager member revokes all before it joins, and lists none.
	Owned       []image.PartitionSet
	Cooperative bool // all its protocols are cooperative: it keeps its partitions while it joins
}

// HeldRange is a range that a member reports as its own.
type HeldRange struct {
	Topic     string
	Partition int32
	Range     keyrange.Range
	Lease     keyrange.Lease
}

// RangeSubscription is the frame in the JoinGroup of a range member (wire/krframe/PROTOCOL.md, Subscription).
type RangeSubscription struct {
	Applied  keyrange.Lease // the epoch of the last assignment that it has applied; 0: none
	Reset    keyrange.Reset // the start of a partition without a committed offset, as auto.offset.reset
	ResetAge time.Duration  // the age that ResetDuration goes back
	Workers  []keyrange.DeclaredWorker
	Held     []HeldRange // in the order of topics, partitions and slots
}

// PartitionRanges is the frame of one partition of a commit. The zero value stands for a partition without one.
type PartitionRanges struct {
	Form     image.CommitForm
	Lane     bool                   // there is no frame: the request names a lane's number, which is the only entry of the fine form
	Number   int32                  // with Lane: that number
	Bad      string                 // why the frame cannot be read; the partition is refused with INVALID_REQUEST
	Entries  []keyrange.CommitRange // fine
	Worker   string                 // coarse
	Applied  keyrange.Lease         // coarse
	Position keyrange.Position      // coarse
	Loads    []keyrange.SlotLoad    // the loads of the worker's busiest slots
	LogEnd   keyrange.Position      // with Lane: the last high watermark that the daemon has seen, and its leader's epoch; zero: none
}

// Expand turns Compact into Topics, Ranges and Ends, for code that knows the general form only.
func (c *Commit) Expand() {
	for i := range c.Compact {
		from := &c.Compact[i]
		fine, topic := from.Expanded(), image.OffsetTopic{Name: from.Name, ID: from.ID}
		for j := range fine {
			topic.Partitions = append(topic.Partitions, image.OffsetPartition{Partition: fine[j].Partition, LeaderEpoch: -1, Offset: -1})
			c.Ranges = append(c.Ranges, PartitionRanges{Form: image.CommitFine, Entries: fine[j].Entries})
			c.Ends = append(c.Ends, fine[j].End)
		}
		c.Topics = append(c.Topics, topic)
	}
	c.Compact = nil
}

// Ask is a ListOffsets request for one partition. The response comes as [OffsetsListed].
type Ask struct {
	Group     string
	Topic     string
	ID        image.TopicID
	Partition int32
	At        int64 // Unix milliseconds, or AskEarliest, or AskLatest
}

// The special values of Ask.At.
const (
	AskLatest   = int64(-1) // the high watermark
	AskEarliest = int64(-2) // the log start
)

// ListedOffset is the result of an Ask.
type ListedOffset struct {
	Ask
	Offset      int64      // the high watermark if no record is as recent as At
	LeaderEpoch int32      // -1: unknown
	Code        image.Code // None, or the error of the lookup, which is then retried
}

// OffsetsListed has the responses to a group's ListOffsets requests ([Ask]), in any order and number.
type OffsetsListed struct {
	Group   string
	Answers []ListedOffset
}

func (OffsetsListed) event() {}

// RangeState is the ownership state of a range.
type RangeState string

// The states of a range.
const (
	RangeFree      RangeState = "free"
	RangeOwned     RangeState = "owned"
	RangeDraining  RangeState = "draining"
	RangeReturning RangeState = "returning" // was draining, stays with its owner: it gets a new lease at the owner's next sync
)

// DescribedRange is a range as an operator sees it.
type DescribedRange struct {
	Range    keyrange.Range
	Worker   string // "" and MemberID "": free
	MemberID string
	Plain    bool // the owner is a plain member, a consumer without key ranges
	Lease    keyrange.Lease
	State    RangeState
	Since    int64  // Unix milliseconds when the state began; 0: not known
	Until    int64  // -1: none
	Target   string // the next owner, if that is another worker; "" otherwise
	Reason   string // why the range is waiting, for display
	Lane     DescribedLane
}

// DescribedWorker is a worker as an operator sees it.
type DescribedWorker struct {
	Worker   string
	MemberID string
	Weight   uint32 // its capacity relative to other workers
	Plain    bool   // it stands for a plain member, a consumer without key ranges
}

// DescribedPartition is a partition of a range group.
type DescribedPartition struct {
	Topic     string
	ID        image.TopicID
	Partition int32
	Low, High keyrange.Position // lowest and highest position of the frontier
	LowSince  int64             // Unix milliseconds when Low last changed
	Steps     []keyrange.Step   // the frontier: the committed position of each slot
	Ranges    []DescribedRange
	LogStart  int64 // as last looked up; -1: unknown
	LogEnd    int64 // as last looked up; -1: unknown
}

// Lowest returns the lowest offset of the steps that overlap r; -1 if there is none.
func (p *DescribedPartition) Lowest(r keyrange.Range) int64 {
	least := int64(-1)
	after, _ := slices.BinarySearchFunc(p.Steps, r.Lo, func(s keyrange.Step, slot uint32) int {
		if s.Lo <= slot {
			return -1
		}
		return 1
	})
	for _, s := range p.Steps[max(0, after-1):] {
		if s.Lo > r.Hi {
			break
		}
		if least < 0 || s.Position.Offset < least {
			least = s.Position.Offset
		}
	}
	return least
}

// RangeDescription is a range group as an operator sees it.
type RangeDescription struct {
	Epoch      keyrange.Lease
	Workers    []DescribedWorker
	Partitions []DescribedPartition
	Notes      []string // why more members would not end a backlog sooner
}
