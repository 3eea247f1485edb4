package lanes

import (
	"maps"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/assignment"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/trust"
	"github.com/coordinatord/coordinatord/keyrange"
)

// A sink that stores its own offsets may commit ahead of them. It has none for a lane, begins that at the commit, and so loses the records
// that it has dropped at the revocation. Only a resumption of the whole partition shows that. If the group has not been seen in one, the owner
// gets the partition back after it has released it for the split. A hold keeps all records from it, so the second revocation finds neither
// a batch to wait for nor a buffer to drop.
//
// The new lanes are then held at the log end until their first fetches are judged. A member that skips to there gets no record ahead of the
// skipped ones of its key, while others work on the backlog.

const (
	// spreadPatience is how long a grant waits for all daemons to apply its hold.
	spreadPatience = time.Second
	// resumePatience is how long a split waits for the first fetch of a resumption. A sink may first have to open its store.
	resumePatience = 30 * time.Second
	// longFirstPoll exceeds the default interval of automatic commits.
	longFirstPoll = 7 * time.Second
	// openingHold bounds the holds after that wait. A leader that is lost leaves them for no longer.
	openingHold = 10 * time.Second
)

// opening is the state of a partition from its release for a split until its lanes are fetched.
type opening struct {
	since    time.Duration
	end      int64         // the log end offset at the release, or a little less
	resumer  *Member       // gets the whole partition once more; nil: none does
	resuming bool          // the split waits for its first fetch
	heldAt   time.Duration // the last step, from which openingHold counts
	cut      bool
	fetched  []keyrange.Range // the lanes that need no hold any more
}

// reconcileOpenings begins, continues and ends openings, before the partitions are reconciled.
func (pl *Planner) reconcileOpenings() {
	splits := func(key layout.Key) bool {
		return pl.copartitions[key] != nil && len(pl.host.Target().Of(key)) > 1 && pl.partitionOf(key) != nil && pl.mode.Enabled() && !pl.isProbing()
	}
	if !pl.leader.Config.Lanes.Inspects || pl.lanes.Options(pl.group.Name).Force {
		clear(pl.openings)
		return
	}
	maps.DeleteFunc(pl.openings, func(key layout.Key, o *opening) bool {
		return !splits(key) || o.cut && (!pl.hasLanes(key) || pl.leader.Now >= o.heldAt+openingHold)
	})
	resumes := !pl.watchdog.memory.Resumed && !pl.hasCommittedSplit()
	for _, pi := range pl.group.Image.Ranges.Partitions {
		key := layout.KeyOf(pi)
		if pi.Lanes == nil && pi.Owners.Len() == 0 && pl.openings[key] == nil && splits(key) && !pl.group.Image.Uncommitted(pi) &&
			pl.watchdog.memory.State != trust.Trusted {
			pl.openings[key] = &opening{since: pl.leader.Now, heldAt: pl.leader.Now, end: max(0, pl.host.Log(key).End), resuming: resumes && !sparesResumption(pl, pi)}
		}
		if o := pl.openings[key]; o != nil {
			o.step(pl, pi)
		}
	}
	if pl.group.Observed.ExpectsFirstFetch(pl.leader.Now) && pl.hurriedAt != pl.leader.Now {
		pl.hurriedAt = pl.leader.Now
		pl.leader.Effects.Lanes.BacklogsDue = true
	}
}

// hasCommittedSplit reports whether the time for a resumption has passed. An empty partition is split without one, and often first.
func (pl *Planner) hasCommittedSplit() bool {
	return slices.ContainsFunc(pl.group.Image.Ranges.Partitions, func(pi *image.PartitionImage) bool { return pi.Lanes != nil && !pl.group.Image.Uncommitted(pi) })
}

// sparesResumption reports whether the eager owner of a released partition could spend another poll on records that it has fetched already,
// which no hold prevents, and shows no sign of committing ahead.
func sparesResumption(pl *Planner, pi *image.PartitionImage) bool {
	owner, w := pl.host.Member(pl.group.Observed.LastOwner(pi)), pl.watcher.watchOf(layout.KeyOf(pi))
	return owner != nil && !owner.Cooperative && (w.awaitedCommit && pl.leader.Now >= w.since+longFirstPoll || pl.group.Observed.WentOnUnfetched(pi))
}

// resumerOf returns the last owner of a co-partitioned set, or else one of its next owners; nil if no plain member is either.
func resumerOf(pl *Planner, cp *copartitioned) *Member {
	var candidates []*Member
	if pi := pl.partitionOf(cp.keys[0]); pi != nil {
		candidates = append(candidates, pl.host.Member(pl.group.Observed.LastOwner(pi)))
	}
	for _, p := range cp.pieces {
		candidates = append(candidates, pl.host.Owner(p.Owner))
	}
	if i := slices.IndexFunc(candidates, func(mb *Member) bool { return slices.Contains(cp.topicSet.members, mb) && mb.Plain }); i >= 0 {
		return candidates[i]
	}
	return nil
}

func (o *opening) step(pl *Planner, pi *image.PartitionImage) {
	cp := pl.copartitions[layout.KeyOf(pi)]
	if o.resuming && !slices.Contains(cp.topicSet.members, o.resumer) {
		o.resumer, o.since = resumerOf(pl, cp), pl.leader.Now
	}
	switch {
	case pi.Lanes != nil && !o.cut:
		o.cut, o.heldAt = true, pl.leader.Now
		o.resumer, o.resuming = nil, false
	case o.resuming && (cp.forced || o.resumer == nil): // a park cannot wait
		o.resumer, o.resuming = nil, false
	case o.resuming:
		o.heldAt = pl.leader.Now
		seen := pl.group.Observed.Settled(pi, keyrange.Whole())
		o.resuming = !seen && pl.leader.Now < o.since+resumePatience
	}
	if o.cut {
		o.fetched = append(o.fetched, o.newlyFetched(pl, pi)...)
	}
}

// newlyFetched returns the parts of the present cut for whose first fetches the opening need wait no longer.
func (o *opening) newlyFetched(pl *Planner, pi *image.PartitionImage) (parts []keyrange.Range) {
	for r := range pi.Cut() {
		if (o.cut || o.resuming) && !slices.Contains(o.fetched, r) && pl.group.Observed.Settled(pi, r) {
			parts = append(parts, r)
		}
	}
	return parts
}

// openingsDue reports whether an inspection has let an opening take a step.
func (pl *Planner) openingsDue() bool {
	for key, o := range pl.openings { // the order is not seen
		if pi := pl.partitionOf(key); pi != nil && len(o.newlyFetched(pl, pi)) > 0 {
			return true
		}
	}
	return false
}

// holdEnd returns the end of a hold that is renewed as time passes, in Unix milliseconds like wall.
func holdEnd(wall int64) int64 {
	step := (openingHold / 2).Milliseconds()
	return (wall/step + 2) * step
}

// holds returns the holds of the partition. o may be nil.
func (o *opening) holds(pl *Planner, key layout.Key, scoped []lane.Client) (holds []lane.Hold) {
	if o == nil || pl.leader.Now >= o.heldAt+openingHold {
		return nil
	}
	ofLanes := lane.Hold{Group: pl.group.Name, Partition: key.Partition, Offset: o.end, Until: holdEnd(pl.leader.Wall), Clients: scoped}
	for _, p := range pl.host.Target().Of(key) {
		mb := pl.host.Owner(p.Worker)
		if mb != nil && mb.Plain && !slices.Contains(o.fetched, p.Range) && !pl.partitionOf(key).IsParked(p.Range) {
			ofLanes.Ranges = append(ofLanes.Ranges, p.Range)
		}
	}
	if ofLanes.Ranges != nil {
		holds = append(holds, ofLanes)
	}
	if o.resumer != nil {
		holds = append(holds, lane.Hold{
			Group: pl.group.Name, Partition: key.Partition, Ranges: []keyrange.Range{keyrange.Whole()}, Until: ofLanes.Until,
			Clients: []lane.Client{pl.lanes.Client(o.resumer.Client)},
		})
	}
	return holds
}

// awaitsHolds reports whether the first grant has to wait for the daemons. o may be nil.
func (o *opening) awaitsHolds(pl *Planner, key layout.Key) bool {
	return o != nil && !o.cut && pl.leader.Now < o.since+spreadPatience &&
		!slices.ContainsFunc(pl.lanes.Tables.Of(key.Topic).AppliedByAll.HoldsOf(pl.group.Name), func(h lane.Hold) bool { return h.Partition == key.Partition })
}

// eachResumptionMove is [Planner.EachMove] while a partition of the co-partitioned set is resumed, which it reports.
func (pl *Planner) eachResumptionMove(key layout.Key, pi *image.PartitionImage, pieces []assignment.Piece, m *Moves) (resuming bool) {
	resumes := func(key layout.Key) bool { return pl.openings[key] != nil && pl.openings[key].resuming }
	if pi.Lanes != nil || !slices.ContainsFunc(pl.copartitions[key].keys, resumes) {
		return false
	}
	for _, p := range pieces {
		if mb := pl.host.Owner(p.Worker); mb != nil && mb.Plain {
			m.Awaits(mb)
		}
	}
	switch o, owner := pl.openings[key], pl.host.Owner(pi.SoleOwner(keyrange.Whole()).Worker); {
	case owner != nil:
		m.Holds(owner)
	case !resumes(key):
	case o.awaitsHolds(pl, key) || pl.host.AwaitsTransaction(key, keyrange.Whole()):
		m.Awaits(o.resumer)
	default:
		m.Grant(o.resumer, o.resumer.Workers[0].Number, keyrange.Whole())
	}
	return true
}
