package ranges

import (
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/group/lanes"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/group/secure"
	"github.com/coordinatord/coordinatord/keyrange"
)

// Group is the Raft leader's state of a range group, or of a group of another kind that is being converted. All of it can be rebuilt
// from the image, as a new leader does.
//
// Requests that change the group wait until no RangeUpdate is in flight; then one record is built from all of them (compose). The
// target assignment is computed when the image's structure has changed (plan). The difference between target and image says which
// ranges each member must release, receive or get back (reconcile).
type Group struct {
	*kind.Group
	kind.MemberSet[member]
	sharedMembers []*sharedMember // parallel to Members
	orderStep     kind.OrderStep  // at the last target

	active     bool // between Activate and Deactivate
	inherited  bool // it was a range group before this leader loaded it
	converting bool // the record that makes the group a range group is in flight
	paused     bool // the target is that of an operator's pause

	imageSequence uint64                      // the sequence of the image that the members mirror
	structure     uint64                      // grows with each change on which the target depends
	version       uint64                      // grows with each change on which reconcile depends
	reconciled    uint64                      // the version that was reconciled last; the results hold only while it equals version
	withheldAt    uint64                      // the image's StagedChanges when a range was last withheld for a transaction; 0: none is
	workers       map[keyrange.Worker]*member // the member of each worker, as of imageSequence; nil until the image is mirrored

	waiting  []*joining // range members that wait for the conversion
	joins    []*joining
	leaves   []*leaving
	timedOut []*member           // members whose session or rebalance timeout has expired
	fenced   map[string]struct{} // ids of members whose workers were all claimed by others

	heartbeats map[event.ReqID]*event.ConsumerHeartbeat // delayed as a join, a sync or a leave

	target       *layout.Plan
	adopted      *layout.Plan  // the target under which ranges may be revoked from live workers
	planned      uint64        // the structure of target, which is outdated while the two differ
	topics       uint64        // the image's TopicChanges when targetTopics were last looked up
	parks        uint64        // the image's ParkChanges as of the target
	targetTopics []knownTopic  // the topics on which the target depends
	roundAt      time.Duration // the earliest time at which adopted may become target again

	starts    map[layout.Key]*start
	sizes     map[layout.Key]int32     // the partition count of each topic when it was first planned; the key has partition 0
	logs      map[layout.Key]*logState // log start and end offsets
	sweepAt   time.Duration            // when the grant times of former leases are next dropped
	handovers map[layout.Key]*handover
	grantees  map[layout.Key]keyrange.Worker // by partition or lane number: who was last granted it, or has given it up
	backoff   map[layout.Key]time.Duration   // until when a hand-over that timed out is not tried again
	hot       map[hotKey]*hotSlot
	carves    map[layout.Key][]uint32  // slots that get a range of their own at their owner's next sync
	late      map[layout.Key]bool      // partitions with a drain that was reported as late
	clock     keyrange.Lease           // as of the last entry of since
	since     map[keyrange.Lease]int64 // Unix milliseconds when this leader granted each lease, for descriptions
	policies  map[string]resetPolicy   // by topic

	// Changes that the next record makes without a request.
	dueChanges  []image.RangeChange // follow from the image and the target
	logChanges  []image.RangeChange // follow from Kafka's log start and end offsets
	lowering    []layout.Key        // partitions whose truncation dueChanges carry out
	revokedFrom []string            // members from which dueChanges take a range
	steals      int                 // how many of dueChanges take a range after its drain timeout
	canOpen     bool                // a partition can get its frontier
	retryAt     time.Duration       // the earliest time for such a record after one has failed

	lanes       *lanes.Planner // nil: plain members hold whole partitions only
	promptUntil time.Duration  // until then owners may be told to rejoin for a first commit
	planAt      time.Duration  // the earliest time at which [Group.LanesChanged] plans again
	keepsKind   bool           // the group must not become a consumer group, because of its lanes; false: not known

	securing secure.Keeper

	timer kind.Deadline

	work workerBalance
}

// Proceed advances the group as far as it can while no record of it is in flight. It is called after every event that may have changed
// the group, and costs little when nothing has changed.
func (g *Group) Proceed() {
	if !g.active {
		g.convert()
		return
	}
	if g.Busy || !g.Image.IsRange() {
		return
	}
	g.mirror()
	if g.becomeConsumerGroup() {
		return
	}
	g.plan()
	g.reconcile()
	if g.planned != g.structure { // a partition turned out to have no start offset, or lanes have taken a step
		g.plan()
		g.reconcile()
	}
	g.answerArrivals()
	g.securing.AnticipateRevocations()
	g.compose()
	g.rearm()
}

// Timeouts and intervals of a range group that are not configurable.
const (
	syncTimeout      = 3 * time.Second  // how long to delay a SyncGroup whose assignment would be empty only because start offsets are not known yet
	lookupTimeout    = 30 * time.Second // a ListOffsets request without a response is repeated after this time
	minLookupBackoff = time.Second
	maxLookupBackoff = 30 * time.Second
	maxLogStartAge   = 5 * time.Second // maximum age of the cached log start offset when a partition is granted whole
)

// rearm sets the group's timer to its next deadline.
func (g *Group) rearm() {
	due := g.sweepAt
	if g.retryAt > g.Leader.Now {
		due = min(due, g.retryAt)
	}
	if g.adopted != g.target {
		due = min(due, max(g.roundAt, g.Leader.Now))
	}
	if g.lanes != nil {
		due = min(due, g.lanes.NextDeadline())
	}
	due = min(due, g.nextStart(), g.nextBackoffEnd(), g.nextHandover(), g.nextDrain())
	for _, mb := range g.Members {
		switch {
		case mb.Arriving:
			due = min(due, mb.arrival.until)
		case mb.Sync == 0:
		case mb.syncAt+syncTimeout > g.Leader.Now:
			due = min(due, mb.syncAt+syncTimeout)
		case mb.syncAt+mb.laneWait() > g.Leader.Now:
			due = min(due, mb.syncAt+mb.laneWait())
		}
	}
	g.Leader.Timers.Arm(&g.timer, max(due, g.Leader.Now))
}

// timerDue handles the deadlines that have passed.
func (g *Group) timerDue() {
	if !g.active {
		g.convertTimeout()
		return
	}
	g.version++
	g.endBackoffs()
	g.endHandovers()
	if g.Leader.Now >= g.sweepAt {
		g.sweepAt = g.Leader.Now + max(g.Leader.Config.LogCheck, kind.RetryDelay)
		g.forgetLeases(g.Image)
	}
	g.Proceed()
}

// partitionOf returns the image of a partition, or nil.
func (g *Group) partitionOf(key layout.Key) *image.PartitionImage {
	return g.Image.Ranges.Partition(key.Topic, key.ID, key.Partition)
}
