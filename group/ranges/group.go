package ranges

import (
	"time"

	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/group/internal/kind"
	"github.com/coordinatord/coordinatord/keyrange"
)

// Group is a range group on the leader, or the preparation of one while the group is still of another kind. All of it can be
// made anew from the image, which is what a new leader does.
//
// Requests that change the group wait until no RangeUpdate is in flight; then one record is made of all of them (compose).
// The target is computed when the image's structure has changed (plan). From target and image follows what each member has to
// give, to receive or to get back (reconcile).
type Group struct {
	*kind.Group
	kind.Roster[member]
	active     bool // between Begin and Retire
	converting bool // the record that makes the group a range group is in flight

	seen       uint64 // the sequence of the image that the members mirror
	structure  uint64 // grows with each change on which the target depends
	version    uint64 // grows with each change on which reconcile depends
	reconciled uint64 // the version that was reconciled last
	withheldAt uint64 // the image's StagedChanges when a range was last withheld for a transaction; 0: none is
	workers    map[keyrange.Worker]*member

	waiting []*joining // range members that wait for the conversion
	joins   []*joining
	leaves  []*leaving
	gone    []*member           // whose time has run out
	fenced  map[string]struct{} // ids of members whose workers were all claimed by others

	heartbeats map[event.ReqID]*event.ConsumerHeartbeat // parked as a join, a sync or a leave

	target  *plan
	adopted *plan         // the target by which ranges may be taken from live workers
	planned uint64        // the structure of target
	topics  uint64        // the image's TopicChanges when known was last looked up
	known   []knownTopic  // the topics on which the target depends
	roundAt time.Duration // the earliest time at which adopted may become target again

	starts    map[partKey]*start
	sizes     map[partKey]int32 // of topics, under partition 0, as first planned
	logs      map[partKey]*logEnds
	logCheck  time.Duration // when the ends of the logs are next asked for
	handovers map[partKey]*handover
	backoff   map[partKey]time.Duration // until when a hand-over that timed out is not tried again
	hot       map[hotKey]*hotSlot
	carves    map[partKey][]uint32     // slots that get a range of their own at their owner's next sync
	late      map[partKey]bool         // partitions with a drain that was reported as late
	clock     keyrange.Lease           // as of the last entry of since
	since     map[keyrange.Lease]int64 // Unix milliseconds when this leader gave each lease, for people
	policies  map[string]resetPolicy   // by topic

	// What the next record does although no request asks for it.
	dueChanges  []image.RangeChange // follow from the image and the target
	logChanges  []image.RangeChange // follow from Kafka's answers about logs
	revokedFrom []string            // members from which dueChanges take a range
	steals      int                 // how many of dueChanges take a range after its drain timeout
	canOpen     bool                // a partition can get its frontier
	retryAt     time.Duration       // the earliest time for such a record after one has failed

	timer kind.Deadline
}

// Proceed takes the group as far as it can go while no record of it is in flight. It is called after whatever may have changed
// something, and costs little when nothing has.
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
	if g.planned != g.structure { // a partition that nobody can begin
		g.plan()
		g.reconcile()
	}
	g.compose()
	g.rearm()
}

// coordinatorID is named as the leader of a range group: nobody leads, the coordinator assigns. No client takes itself for
// it: it is nobody's member id, and does not begin with anyone's instance id and a dash.
const coordinatorID = "(coordinator)"

// What a range group waits for at most, or at least, beyond what is configured.
const (
	syncPatience  = 3 * time.Second  // a SyncGroup that would be empty only because start offsets are not known yet
	askPatience   = 30 * time.Second // an answer to an Ask; then it is asked again
	askRetryFirst = time.Second
	askRetryLast  = 30 * time.Second
	logFresh      = 5 * time.Second // how old the log start may be when a partition is granted whole
)

// partKey names a partition.
type partKey struct {
	topic     string
	id        image.TopicID
	partition int32
}

func keyOf(p *image.PartitionImage) partKey { return partKey{p.Topic, p.ID, p.Partition} }

// rearm sets the timer of a range group to the next instant at which something is to be done that no event brings.
func (g *Group) rearm() {
	due := g.logCheck
	if g.retryAt > g.Now {
		due = min(due, g.retryAt)
	}
	if g.adopted != g.target {
		due = min(due, max(g.roundAt, g.Now))
	}
	due = min(due, g.nextStart(), g.nextBackoffEnd(), g.nextHandover(), g.nextDrain())
	for _, mb := range g.Members {
		if mb.Sync != 0 && mb.syncAt+syncPatience > g.Now {
			due = min(due, mb.syncAt+syncPatience)
		}
	}
	g.Timers.Arm(&g.timer, max(due, g.Now))
}

// timerDue does what the timer of a range group was set for.
func (g *Group) timerDue() {
	if !g.active {
		g.convertTimeout()
		return
	}
	g.version++
	g.endBackoffs()
	g.endHandovers()
	if g.Now >= g.logCheck {
		g.logCheck = g.Now + max(g.Config.LogCheck, kind.RetryDelay)
		g.forgetLeases(g.Image)
		g.askLogs()
	}
	g.Proceed()
}
