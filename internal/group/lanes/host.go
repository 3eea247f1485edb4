package lanes

import (
	"time"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

// Host is everything that lanes need of their range group.
type Host interface {
	// Members returns the members in the order of joining. The caller must not change the slice.
	Members() []*Member
	// Member returns nil for an unknown member id.
	Member(id string) *Member
	// Owner returns the member of a worker, or nil.
	Owner(w keyrange.Worker) *Member
	// HoldsWhole reports whether a plain member holds a whole partition.
	HoldsWhole(mb *Member, key layout.Key) bool
	// Target returns the last target assignment; nil before the first.
	Target() *layout.Plan
	// Adopted returns the target under which ranges may be revoked now.
	Adopted() *layout.Plan
	// Replan makes the group compute its target again.
	Replan()
	// Replans grows with each reason to do so.
	Replans() uint64
	// ReplanIsDue reports whether the target is outdated.
	ReplanIsDue() bool
	// QueueChange adds a change to the next record. Each reconciliation begins with none.
	QueueChange(ch image.RangeChange)
	// RevokeByForce is QueueChange for a range whose owner is told afterwards.
	RevokeByForce(ch image.RangeChange)
	// AwaitsTransaction reports whether an open transaction has offsets of a range. If so, the group is reconciled when it ends.
	AwaitsTransaction(key layout.Key, r keyrange.Range) bool
	// Log returns the bounds of a partition's log.
	Log(key layout.Key) layout.Log
	// LogVerified reports whether the frontier of a partition describes the present log.
	LogVerified(key layout.Key, pi *image.PartitionImage) bool
	// WantLookup asks for a lookup of a partition now.
	WantLookup(key layout.Key)
	// LookupTime returns how long the last lookup of a partition took. Timeouts grow by it.
	LookupTime(key layout.Key) time.Duration
	// ShowsLoss reports whether retention has passed all slots of a partition, and its consumers are to learn that.
	ShowsLoss(key layout.Key) bool
	// PassesDeleted reports whether a lane with a committed offset goes on at the log start.
	PassesDeleted(key layout.Key, r keyrange.Range, offset int64) bool
}

// Doubts tells whether a revocation could lose the position of a partition without a commit. Package secure implements it.
type Doubts interface {
	// WhyUnsecured returns why a revocation that is not due yet should not be begun; "" if it may.
	WhyUnsecured() string
	// WhyNotLevelled returns why lanes that were switched off have to go on; "" if they do not.
	WhyNotLevelled() string
	// DoubtNote turns such a reason into a note for operators.
	DoubtNote(reason string) string
	// DoubtNotes returns the note of the revocations that wait now, if any do.
	DoubtNotes() []string
	// Excuses reports whether Kafka would make an eager member give up its partitions now.
	Excuses(mb *Member, now time.Duration) bool
}

// common is the state that all parts of the package read: the group, its switch, and the division of the last target.
type common struct {
	group  *kind.Group
	leader *kind.LeaderState
	lanes  *kind.LaneState
	host   Host
	doubts Doubts

	mode      lane.Mode
	levels    bool // see [kind.LaneState.Levels]
	reorders  bool // the group is to get another rule of order, so no further partition is split
	transacts bool // a plain member has committed in a transaction

	topicSets    []*topicSet
	copartitions map[layout.Key]*copartitioned
	remembered   map[layout.Key][]lane.Piece     // the pieces from which the next target starts
	probed       map[layout.Key][]keyrange.Range // the lanes of the probe; empty: none is running
	settled      bool                            // every partition with lanes is held as the target says
}

func (g *common) partitionOf(key layout.Key) *image.PartitionImage {
	return g.group.Image.Ranges.Partition(key.Topic, key.ID, key.Partition)
}

// lookupTime returns how long the last lookup of the slowest of some partitions took.
func (g *common) lookupTime(keys ...layout.Key) (longest time.Duration) {
	for _, key := range keys {
		longest = max(longest, g.host.LookupTime(key))
	}
	return longest
}

func (g *common) hasLanes(key layout.Key) bool {
	pi := g.partitionOf(key)
	return pi != nil && pi.Lanes != nil
}

func (g *common) hasCommit(key layout.Key) bool {
	_, ok := g.group.Image.Committed(key.Topic, key.ID, key.Partition)
	return ok
}

// serves reports whether members are admitted to lanes.
func (g *common) serves() bool { return g.mode.Enabled() || g.levels }
