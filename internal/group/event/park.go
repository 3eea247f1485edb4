package event

import (
	"time"

	"github.com/coordinatord/coordinatord/internal/group/image"
)

// ChangePark parks the slot of a key, retries it, or skips or delivers records of it. The response is a [ChangeParkResult], once the change is
// replicated. A park takes effect later, when the slot's owner has released it.
type ChangePark struct {
	Req       ReqID
	Op        image.ParkOp // OpPark, OpRetry, OpSkip or OpDeliver
	Group     string
	Topic     string        // "" with OpRetry: all parked slots of the group
	ID        image.TopicID // of the topic that the caller has read; zero: not checked
	Partition int32         // a real partition
	Slot      uint32
	OrderBy   string // of the rule by which the caller has found the slot; "": not checked
	Offset    int64  // with OpPark: the record that the operator has named; -1: none
	First     int64  // with OpPark and no such record: no record of the slot waits below this offset

	// OpSkip drops the slot's records below To. The caller has read those from From on, and compared their keys. It is refused unless
	// the slot's offset is at least From and below To.
	From, To int64
	Stay     bool // with OpSkip: the slot stays parked
	// CopiedTo marks an OpSkip of the policy for bad records, and is the topic that has acknowledged the copy.
	CopiedTo string
	NoRetry  bool // with OpPark: the policy leaves the slot alone, which may be parked already

	// OpDeliver gives a consumer the slot's records below To for this long, an hour at most. The slot stays parked. 0 ends a delivery.
	For time.Duration

	User string // for the log
}

// ChangeParkResult answers [ChangePark].
type ChangeParkResult struct {
	// Code is RebalanceInProgress for a change that can be repeated soon, UnsupportedVersion if a daemon is too old,
	// GroupIDNotFound, or InvalidRequest for any other refusal. These have a Message. Other codes mean a failed proposal.
	Code    image.Code
	Message string
	// NeedsCommit says that a park is refused because its partition has no committed offset.
	NeedsCommit bool
}

func (ChangePark) event()        {}
func (ChangeParkResult) result() {}
