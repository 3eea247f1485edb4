package ranges

import (
	"maps"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/assignment"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/group/internal/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/guard"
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
	resumer  *member       // gets the whole partition once more; nil: none does
	resuming bool          // the split waits for its first fetch
	heldAt   time.Duration // the last step, from which openingHold counts
	cut      bool
	fetched  []keyrange.Range // the lanes that need no hold any more
}

// reconcileOpenings begins, continues and ends openings, before the partitions are reconciled.
func (g *Group) reconcileOpenings() {
	l := g.lanes
	splits := func(key layout.Key) bool {
		return l.columns[key] != nil && len(g.target.Of(key)) > 1 && g.partitionOf(key) != nil && l.mode.Enabled() && !g.isProbing()
	}
	if !g.Config.Lanes.Inspects || g.LaneOptions(g.Name).Force {
		clear(l.openings)
		return
	}
	maps.DeleteFunc(l.openings, func(key layout.Key, o *opening) bool {
		return !splits(key) || o.cut && (!g.hasLanes(key) || g.Now >= o.heldAt+openingHold)
	})
	resumes := !l.guard.Resumed && !layout.HasSplit(g.Image)
	for _, pi := range g.Image.Ranges.Partitions {
		key := layout.KeyOf(pi)
		if pi.Lanes == nil && pi.Owners.Len() == 0 && l.openings[key] == nil && splits(key) && !g.Image.Uncommitted(pi) &&
			l.guard.State != guard.Trusted && g.Config.Lanes.AllUpgraded() {
			l.openings[key] = &opening{since: g.Now, heldAt: g.Now, end: max(0, g.logOf(key).end), resuming: resumes && !sparesResumption(g, pi)}
		}
		if o := l.openings[key]; o != nil {
			o.step(g, pi)
		}
	}
	if g.Observed.ExpectsFirstFetch(g.Now) && l.hurriedAt != g.Now {
		l.hurriedAt = g.Now
		g.Effects.Lanes.BacklogsDue = true
	}
}

// sparesResumption reports whether the eager owner of a released partition could spend another poll on records that it has fetched already,
// which no hold prevents, and shows no sign of committing ahead.
func sparesResumption(g *Group, pi *image.PartitionImage) bool {
	owner, w := g.ByID[g.Observed.LastOwner(pi)], g.lanes.watchOf(layout.KeyOf(pi))
	return owner != nil && !owner.cooperative && (w.awaitedCommit && g.Now >= w.since+longFirstPoll || g.Observed.WentOnUnfetched(pi))
}

// resumerOf returns the last owner of a column, or else one of its next owners; nil if no plain member is either.
func resumerOf(g *Group, col *column) *member {
	var candidates []*member
	if pi := g.partitionOf(col.keys[0]); pi != nil {
		candidates = append(candidates, g.ByID[g.Observed.LastOwner(pi)])
	}
	for _, p := range col.pieces {
		candidates = append(candidates, g.workers[p.Owner])
	}
	if i := slices.IndexFunc(candidates, func(mb *member) bool { return slices.Contains(col.class.members, mb) && mb.plain }); i >= 0 {
		return candidates[i]
	}
	return nil
}

func (o *opening) step(g *Group, pi *image.PartitionImage) {
	col := g.lanes.columns[layout.KeyOf(pi)]
	if o.resuming && !slices.Contains(col.class.members, o.resumer) {
		o.resumer, o.since = resumerOf(g, col), g.Now
	}
	switch {
	case pi.Lanes != nil && !o.cut:
		o.cut, o.heldAt = true, g.Now
		o.resumer, o.resuming = nil, false
	case o.resuming && (col.forced || o.resumer == nil): // a park cannot wait
		o.resumer, o.resuming = nil, false
	case o.resuming:
		o.heldAt = g.Now
		seen := g.Observed.Settled(pi, keyrange.Whole())
		o.resuming = !seen && g.Now < o.since+resumePatience
	}
	if o.cut {
		o.fetched = append(o.fetched, o.newlyFetched(g, pi)...)
	}
}

// newlyFetched returns the parts of the present cut for whose first fetches the opening need wait no longer.
func (o *opening) newlyFetched(g *Group, pi *image.PartitionImage) (parts []keyrange.Range) {
	for r := range pi.Cut() {
		if (o.cut || o.resuming) && !slices.Contains(o.fetched, r) && g.Observed.Settled(pi, r) {
			parts = append(parts, r)
		}
	}
	return parts
}

// openingsDue reports whether an inspection has let an opening take a step.
func (g *Group) openingsDue() bool {
	for key, o := range g.lanes.openings { // the order is not seen
		if pi := g.partitionOf(key); pi != nil && len(o.newlyFetched(g, pi)) > 0 {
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
func (o *opening) holds(g *Group, key layout.Key, scoped []lane.Client) (holds []lane.Hold) {
	if o == nil || g.Now >= o.heldAt+openingHold {
		return nil
	}
	ofLanes := lane.Hold{Group: g.Name, Partition: key.Partition, Offset: o.end, Until: holdEnd(g.Wall), Clients: scoped}
	for _, p := range g.target.Of(key) {
		mb := g.workers[p.Worker]
		if mb != nil && mb.plain && !slices.Contains(o.fetched, p.Range) && !g.partitionOf(key).IsParked(p.Range) {
			ofLanes.Ranges = append(ofLanes.Ranges, p.Range)
		}
	}
	if ofLanes.Ranges != nil {
		holds = append(holds, ofLanes)
	}
	if o.resumer != nil && g.Config.AllKnowPositions() {
		holds = append(holds, lane.Hold{
			Group: g.Name, Partition: key.Partition, Ranges: []keyrange.Range{keyrange.Whole()}, Until: ofLanes.Until,
			Clients: []lane.Client{g.LaneClient(o.resumer.Client)},
		})
	}
	return holds
}

// awaitsHolds reports whether the first grant has to wait for the daemons. o may be nil.
func (o *opening) awaitsHolds(g *Group, key layout.Key) bool {
	return o != nil && !o.cut && g.Now < o.since+spreadPatience &&
		!slices.ContainsFunc(g.Tables.Of(key.Topic).AppliedByAll.HoldsOf(g.Name), func(h lane.Hold) bool { return h.Partition == key.Partition })
}

// eachResumptionMove is [Group.eachLaneMove] while a partition of the column is resumed, which it reports.
func (g *Group) eachResumptionMove(key layout.Key, pi *image.PartitionImage, pieces []assignment.Piece, m *laneMoves) (resuming bool) {
	l := g.lanes
	resumes := func(key layout.Key) bool { return l.openings[key] != nil && l.openings[key].resuming }
	if pi.Lanes != nil || !slices.ContainsFunc(l.columns[key].keys, resumes) {
		return false
	}
	for _, p := range pieces {
		if mb := g.workers[p.Worker]; mb != nil && mb.plain {
			m.awaits(mb)
		}
	}
	switch o, owner := l.openings[key], g.workers[pi.SoleOwner(keyrange.Whole()).Worker]; {
	case owner != nil:
		m.holds(owner)
	case !resumes(key):
	case o.awaitsHolds(g, key) || g.awaitsVerdict(key, keyrange.Whole()):
		m.awaits(o.resumer)
	default:
		m.grant(o.resumer, o.resumer.workers[0].Number, keyrange.Whole())
	}
	return true
}
