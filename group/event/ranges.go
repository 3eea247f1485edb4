package event

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
)

// OffersRanges tells whether the join is that of a range member, even if its frame cannot be read.
func (j *Join) OffersRanges() bool { return j.Range != nil || j.RangeBad != "" }

// Subscription is what a consumer says in the metadata of its protocols (ConsumerProtocolSubscription). Where the
// protocols of a member differ, it is that of the first one.
type Subscription struct {
	Topics []string
	// Owned are the partitions that the member still holds, from a cooperative assignor (v1+); an eager one gives up all
	// that it had when it joins, and lists nothing.
	Owned       []image.PartitionSet
	Cooperative bool // all protocols that it offers are cooperative: it keeps what it holds while it joins
}

// HeldRange is a range that a member says it holds.
type HeldRange struct {
	Topic     string
	Partition int32
	Range     keyrange.Range
	Lease     keyrange.Lease
}

// RangeSubscription is what a range member says of itself when it joins (docs/protocol.md, Subscription).
type RangeSubscription struct {
	Applied  keyrange.Lease // the epoch of the last assignment that it has applied; 0: none
	Reset    keyrange.Reset
	ResetAge time.Duration // for ResetDuration
	Workers  []keyrange.DeclaredWorker
	Held     []HeldRange // in the order of topics, partitions and slots
}

// PartitionRanges is the frame of one partition of a commit. The zero value stands for a partition without one.
type PartitionRanges struct {
	Form     image.CommitForm
	Bad      string                 // why the frame cannot be read; the partition is refused with INVALID_REQUEST
	Entries  []keyrange.CommitRange // fine
	Worker   string                 // coarse
	Applied  keyrange.Lease         // coarse
	Position keyrange.Position      // coarse
	Loads    []keyrange.SlotLoad
}

// Expand turns Compact or Fine into Topics, Ranges and Ends, for code that knows the general form only.
func (c *Commit) Expand() {
	for i := range c.Compact {
		from := &c.Compact[i]
		fine, topic := from.Expanded(), image.OffsetTopic{Name: from.Name, ID: from.ID}
		for j := range fine {
			topic.Partitions = append(topic.Partitions, image.OffsetPartition{Partition: fine[j].Partition, LeaderEpoch: -1, Offset: -1})
		}
		c.Topics = append(c.Topics, topic)
		c.expand(fine)
	}
	c.expand(c.Fine)
	c.Compact, c.Fine = nil, nil
}

func (c *Commit) expand(fine []image.RangePartition) {
	for i := range fine {
		c.Ranges = append(c.Ranges, PartitionRanges{Form: image.CommitFine, Entries: fine[i].Entries})
		c.Ends = append(c.Ends, fine[i].End)
	}
}

// Ask asks for an offset of a partition at Kafka; the answer comes as [OffsetsListed].
type Ask struct {
	Group     string
	Topic     string
	ID        image.TopicID
	Partition int32
	At        int64 // Unix milliseconds, or AskEarliest, or AskLatest
}

// What Ask.At may be instead of a time.
const (
	AskLatest   = int64(-1) // the high watermark
	AskEarliest = int64(-2) // the log start
)

// ListedOffset is the answer to an Ask.
type ListedOffset struct {
	Ask
	Offset      int64      // -1: no record is that young; then the caller has put the high watermark here
	LeaderEpoch int32      // -1: not told
	Code        image.Code // None, or why there is no answer: it is asked again later
}

// OffsetsListed answers Asks of one group, in any order and number.
type OffsetsListed struct {
	Group   string
	Answers []ListedOffset
}

func (OffsetsListed) event() {}

// RangeState is what goes on with a range.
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
	Plain    bool
	Lease    keyrange.Lease
	State    RangeState
	Since    int64  // Unix milliseconds when the state began; 0: not known
	Until    int64  // -1: none
	Target   string // the worker that it is to go to, if another one; "" otherwise
	Reason   string // why it is where it is, if it waits for something: for people
}

// DescribedWorker is a worker and how far it is.
type DescribedWorker struct {
	Worker   string
	MemberID string
	Weight   uint32
	Plain    bool
}

// DescribedPartition is a partition of a range group.
type DescribedPartition struct {
	Topic     string
	ID        image.TopicID
	Partition int32
	Low, High keyrange.Position // least and greatest of the frontier
	LowSince  int64             // Unix milliseconds since when Low is where it is
	Steps     []keyrange.Step
	Ranges    []DescribedRange
	LogStart  int64 // as last heard; -1: not yet
	LogEnd    int64 // likewise
}

// Lowest returns the least offset of the steps that meet r; -1 if there is none.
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
}
