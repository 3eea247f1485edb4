package layout

import (
	"time"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
)

// DefaultWeight is the weight of a plain member, and of a worker that does not say otherwise.
const DefaultWeight = 100

// Assignee has the facts about a member of a range group that its features read. Package ranges writes them.
type Assignee struct {
	kind.Member
	Plain       bool
	Cooperative bool
	Workers     []image.WorkerImage
	Topics      []string
	Profile     *image.Profile // set only for a member of the consumer protocol

	Joining        int  // its joins that wait or are in flight
	Joined         bool // its join was answered, its sync not yet
	Arriving       bool // it is new, and the response to its join waits for its first lane
	RejoinDemanded bool

	// The results of the last reconciliation, to which package lanes adds those of split partitions.
	MustRevoke   bool // it holds a range that the target gives to another worker
	ExpectsLane  bool // it gets one as soon as an owner has rejoined for its first commit
	CanAcquire   bool // a range that the target gives to it is free
	HasReturning bool // it holds a range that is returning
	Holds        bool // it holds any range
	Owes         bool // it is a plain member with a partition that was left out of its last assignment

	AddedAt     time.Duration // when this leader first had it in the range group
	SyncedAt    time.Duration // when its last sync was answered
	CommittedAt time.Duration // when its last commit was applied, or staged in a transaction
}

// AwaitsResponse reports whether the response to a JoinGroup or SyncGroup of the member is delayed.
func (mb *Assignee) AwaitsResponse() bool { return mb.Sync != 0 || mb.Joining > 0 }
