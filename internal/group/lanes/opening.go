package lanes

import (
	"maps"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/trust"
	"github.com/coordinatord/coordinatord/keyrange"
)

// The lanes of a first split are held at the log end until their first fetches are judged. A member that skips to there gets no record ahead of the
// skipped ones of its key, while others work on the backlog.

const (
	// spreadPatience is how long a grant waits for all daemons to apply its hold.
	spreadPatience = time.Second
	// openingHold bounds the holds. A leader that is lost leaves them for no longer.
	openingHold = 10 * time.Second
)

// opening is the state of a partition from its release for a split until its lanes are fetched.
type opening struct {
	since   time.Duration
	end     int64         // the log end offset at the release, or a little less
	heldAt  time.Duration // the last step, from which openingHold counts
	cut     bool
	fetched []keyrange.Range // the lanes that need no hold any more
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
	for _, pi := range pl.group.Image.Ranges.Partitions {
		key := layout.KeyOf(pi)
		if pi.Lanes == nil && pi.Owners.Len() == 0 && pl.openings[key] == nil && splits(key) && !pl.group.Image.Uncommitted(pi) &&
			pl.watchdog.memory.State != trust.Trusted {
			pl.openings[key] = &opening{since: pl.leader.Now, heldAt: pl.leader.Now, end: max(0, pl.host.Log(key).End)}
		}
		if o := pl.openings[key]; o != nil {
			o.step(pl, pi)
		}
	}
}

func (o *opening) step(pl *Planner, pi *image.PartitionImage) {
	if !o.cut && (pi.Lanes != nil || pl.challenges.running[layout.KeyOf(pi)] != nil) {
		o.cut, o.heldAt = pi.Lanes != nil, pl.leader.Now
	}
	if o.cut {
		o.fetched = append(o.fetched, o.newlyFetched(pl, pi)...)
	}
}

// newlyFetched returns the parts of the present cut for whose first fetches the opening need wait no longer.
func (o *opening) newlyFetched(pl *Planner, pi *image.PartitionImage) (parts []keyrange.Range) {
	for r := range pi.Cut() {
		if o.cut && !slices.Contains(o.fetched, r) && pl.group.Observed.Settled(pi, r) {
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
	return holds
}

// awaitsHolds reports whether the first grant has to wait for the daemons. o may be nil.
func (o *opening) awaitsHolds(pl *Planner, key layout.Key) bool {
	return o != nil && !o.cut && pl.leader.Now < o.since+spreadPatience &&
		!slices.ContainsFunc(pl.lanes.Tables.Of(key.Topic).AppliedByAll.HoldsOf(pl.group.Name), func(h lane.Hold) bool { return h.Partition == key.Partition })
}
