package ranges

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/group/internal/kind"
	"github.com/coordinatord/coordinatord/group/internal/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/guard"
	"github.com/coordinatord/coordinatord/keyrange"
)

// This file gathers the facts by which package guard judges a split group, and replicates its memory.

// fetchPause is the longest time without a fetch in which a member still counts as fetching.
const fetchPause = 15 * time.Second

// regrantPatience is the least time for a first fetch, however long the member has left the lane unfetched before its rejoin.
const regrantPatience = 5 * time.Second

// guardState is the leader's part of a group's guard.
type guardState struct {
	guard    guard.Memory // runs ahead of the image
	unstored bool         // the image may never get the present memory
	splits   map[layout.Key]*split
	merged   map[layout.Key]*merged
	backlog  bool          // a watched partition had an unprocessed record when the group was last seen whole
	movingAt time.Duration // when a lane last made progress, or no member was fetching beyond an unprocessed record
	// The first and the last commit since the last progress that left a lane where it was, although its member had fetched beyond. 0: none.
	stuckFrom, stuckAt time.Duration
}

// split is the conduct of the members in one split partition.
type split struct {
	// committed bounds the records that members have committed. The frontier is no such bound, since the daemon advances it too.
	committed int64
	first     *keyrange.Range // the first lane that a commit has moved forward; nil: none
	inherited bool            // it was split before this leader followed it, so first says nothing of the past
	resumed   map[keyrange.Range]resumption
	neglected map[keyrange.Range]neglect
}

// neglect is how long a member has left a lane's record at the offset next unfetched: under its present lease, and under earlier ones.
type neglect struct {
	owner            *member
	lease            keyrange.Lease
	next             int64
	present, earlier time.Duration
}

// addNeglect takes the time for which a lane is unfetched under its present lease, and returns the sum for all leases of its member.
func (s *split) addNeglect(h heldLane, idle time.Duration) time.Duration {
	n, lease := s.neglected[h.Range], h.pi.SoleOwner(h.Range).Lease
	switch {
	case n.owner != h.owner || n.next != h.Next.Offset || h.owner.fetchedLanes:
		n = neglect{owner: h.owner, next: h.Next.Offset}
	case n.lease != lease:
		n.earlier += n.present
	}
	n.lease, n.present = lease, idle
	s.neglected[h.Range] = n
	return n.earlier + n.present
}

// resumption is the first OffsetFetch for a lane under a lease.
type resumption struct {
	lease keyrange.Lease
	at    time.Duration
}

// loadGuard begins with the stored memory, whose findings are logged already.
func (g *Group) loadGuard() {
	l := g.lanes
	l.guardState = guardState{guard: g.Durable.LaneGuard(g.Name), splits: make(map[layout.Key]*split), merged: make(map[layout.Key]*merged), movingAt: g.Now}
	l.openings = make(map[layout.Key]*opening)
	for _, k := range l.guard.Kept {
		l.findings = append(l.findings, g.effective(k.Finding))
	}
	for _, m := range l.guard.Merges {
		l.merged[layout.NewKey(m.Topic, m.ID, m.Partition)] = &merged{offset: m.Offset}
	}
	for _, pi := range g.Image.Ranges.Partitions {
		if pi.Lanes == nil {
			continue
		}
		s := g.splitOf(pi)
		s.inherited = true
		if l.guard.State == guard.OnTrial || l.guard.State == guard.FallingBack {
			s.committed = pi.Frontier.LowWatermark().Offset
		}
	}
}

// storeGuard makes the group plan again if the memory has changed, and proposes it.
func (g *Group) storeGuard() {
	l := g.lanes
	if l.guard.TakeChanged() {
		l.unstored = true
		g.structure++
	}
	if l.unstored && g.Config.Lanes.AllUpgraded() {
		l.unstored = false
		g.Propose(guardRecord(g.Group, &l.guard), &kind.Waiter{Failed: func(image.Code) { l.unstored = true }})
	}
}

// reconcileGuard takes the guard a step further.
func (g *Group) reconcileGuard() {
	l := g.lanes
	if !l.mode.Enabled() {
		return
	}
	if hasControlGroup(g.Group) != slices.ContainsFunc(l.findings, func(f lane.Finding) bool { return f.Cause == lane.CauseElection }) {
		g.structure++
	}
	g.followMerges()
	facts := g.guardFacts()
	if state := l.guard.State; facts.Lanes > 0 && (state == guard.Whole || state == guard.BackedOff) {
		l.guard.Begin(g.Commits.Pace(g.Now, l.backlog))
	}
	l.guard.Step(&facts)
	g.storeGuard()
}

// splitOf returns the state of a split partition, and creates it if needed.
func (g *Group) splitOf(pi *image.PartitionImage) *split {
	l := g.lanes
	s := l.splits[layout.KeyOf(pi)]
	if s == nil {
		bound, _ := pi.Frontier.High(keyrange.Whole())
		s = &split{committed: bound.Offset, resumed: make(map[keyrange.Range]resumption), neglected: make(map[keyrange.Range]neglect)}
		l.splits[layout.KeyOf(pi)] = s
	}
	return s
}

// noteCommit takes a member's commit before it is proposed, so that the guard's record precedes it in the log.
func (g *Group) noteCommit(mb *member, r *image.RangeCommit) {
	if g.lanes == nil || !mb.plain || !g.lanes.mode.Enabled() {
		return
	}
	for _, t := range r.Topics {
		id := g.Durable.PresentID(t.Name, t.ID)
		for i := range t.Partitions {
			p := &t.Partitions[i]
			key := layout.NewKey(t.Name, id, p.Partition)
			if p.Form == image.CommitPlain {
				g.noteWholeCommit(mb, key, p.Position.Offset)
			} else if pi := g.partitionOf(key); pi != nil && pi.Lanes != nil && len(p.Entries) > 0 {
				g.noteLaneCommit(mb, pi, &p.Entries[0])
			}
		}
	}
	g.storeGuard()
}

// noteLaneCommit counts a commit that moves a held lane forward. A tracker of contiguous offsets moves one lane at most: the one that has
// the first record after the split.
func (g *Group) noteLaneCommit(mb *member, pi *image.PartitionImage, e *keyrange.CommitRange) {
	if pi.LaneAt(e.Range.Lo) != e.Range || g.workers[pi.SoleOwner(e.Range).Worker] != mb {
		return
	}
	l, w := g.lanes, g.lanes.watchOf(layout.KeyOf(pi))
	low, _ := pi.Frontier.Low(e.Range)
	if e.Position.Offset <= low.Offset || e.Position == w.advanced[e.Range].to { // an old commit is raised to an advance in flight
		if b := w.backlogs[e.Range]; (heldLane{RangeBacklog: &b.RangeBacklog}).isAhead() {
			l.stuckFrom = cmp.Or(l.stuckFrom, g.Now)
			l.stuckAt = g.Now
		}
		return
	}
	l.stuckFrom, l.stuckAt = 0, 0
	s := g.splitOf(pi)
	if s.first == nil {
		s.first = new(e.Range)
	}
	s.committed = max(s.committed, e.Position.Offset)
	l.movingAt = g.Now
	l.guard.Progressed(s.first.Overlap(e.Range).Empty())
}

// LaneResumed notes that the offset of a lane was fetched. Clients do that after the application's handler of the assignment has returned.
func (g *Group) LaneResumed(topic string, id image.TopicID, l lane.Lane) {
	if g.lanes == nil || !g.active || !g.Image.IsRange() {
		return
	}
	pi := g.partitionOf(layout.NewKey(topic, id, l.Partition))
	if pi == nil || pi.LaneAt(l.Range.Lo) != l.Range {
		return
	}
	if s, lease := g.splitOf(pi), pi.SoleOwner(l.Range).Lease; s.resumed[l.Range].lease != lease {
		s.resumed[l.Range] = resumption{lease, g.Now}
	}
}

// heldLane is a lane of a plain member, with its last lookup.
type heldLane struct {
	*event.RangeBacklog
	pi    *image.PartitionImage
	owner *member
}

func (h heldLane) isFetched() bool { return h.Reading.Fetched && h.Reading.Idle < fetchPause }

// isAhead reports whether the member goes on fetching beyond unprocessed records. One record and a transaction marker are no evidence:
// some clients commit the offset of their last record.
func (h heldLane) isAhead() bool {
	return h.Pending && h.isFetched() && h.Reading.Last > h.Next.Offset+2
}

// isUnproven reports whether the split of a partition may have stopped the group. An election may depend on the one that was split last.
func (g *Group) isUnproven(pi *image.PartitionImage) bool {
	s := g.splitOf(pi)
	return g.lanes.guard.State == guard.OnTrial || s.first == nil && !s.inherited
}

func (g *Group) guardFacts() guard.Facts {
	l := g.lanes
	f := guard.Facts{Wall: g.Wall, Known: true}
	var held []heldLane
	backlog := false
	for _, pi := range g.Image.Ranges.Partitions {
		switch w := l.watches[layout.KeyOf(pi)]; {
		case w == nil || layout.Outdated(g.Group, pi):
		case pi.Lanes == nil:
			backlog = backlog || w.backlogs[keyrange.Whole()].Pending
		default:
			held = g.appendHeld(held, &f, pi, w)
		}
	}
	if f.Lanes == 0 {
		l.backlog = backlog
		l.stuckFrom, l.stuckAt = 0, 0
	}
	ahead := false
	for _, h := range held {
		h.owner.fetchedLanes = h.owner.fetchedLanes || h.Reading.Fetched
		f.Fetched = f.Fetched || h.owner.fetchedLanes
		if h.isAhead() && g.isUnproven(h.pi) {
			ahead = true
			f.Uncommitted = max(f.Uncommitted, g.servedSince(layout.KeyOf(h.pi), l.movingAt))
		}
	}
	if g.isProbing() { // its trials fail by design
		ahead, held = false, nil
		l.stuckFrom, l.stuckAt = 0, 0
	}
	if !ahead {
		l.movingAt = g.Now
		f.Uncommitted = 0
	}
	f.Recommitted = l.stuckAt - l.stuckFrom
	f.NoMerge = g.whyNoFallBack(f.Fetched)
	f.Unfetched = g.unfetched(held)
	return f
}

// appendHeld adds the lanes of a split partition to the facts, and appends those that plain members hold.
func (g *Group) appendHeld(held []heldLane, f *guard.Facts, pi *image.PartitionImage, w *watch) []heldLane {
	s := g.splitOf(pi)
	maps.DeleteFunc(s.resumed, func(r keyrange.Range, _ resumption) bool { return pi.LaneAt(r.Lo) != r })
	maps.DeleteFunc(s.neglected, func(r keyrange.Range, _ neglect) bool { return pi.LaneAt(r.Lo) != r })
	f.Lanes = max(f.Lanes, len(pi.Lanes.Starts))
	if col := g.lanes.columns[layout.KeyOf(pi)]; col == nil || col.class.hasWorkers {
		high, _ := pi.Frontier.High(keyrange.Whole())
		s.committed = high.Offset
	}
	for r := range layout.UnparkedCut(pi) {
		b, ok := w.backlogs[r]
		if !ok || g.isOld(&b) || g.lanes.merges[layout.KeyOf(pi)] != nil {
			f.Known = false
			continue
		}
		if low, _ := pi.Frontier.Low(r); max(low.Offset, b.Next.Offset) < s.committed {
			if b.Pending || g.lanes.guard.State == guard.Trusted {
				f.Repeats = true
			} else {
				f.Known = false // the search has yet to get that far
			}
		}
		if mb := g.workers[pi.SoleOwner(r).Worker]; mb != nil && mb.plain && b.askedAt >= mb.syncedAt {
			held = append(held, heldLane{&b.RangeBacklog, pi, mb})
		}
	}
	return held
}

// unfetched returns one lane for each member that has left any unfetched for guard.MinPatience. One that is losing its lanes has been
// judged.
func (g *Group) unfetched(held []heldLane) (out []guard.Unfetched) {
	moved := slices.ContainsFunc(g.lanes.guard.Kept, func(k guard.Kept) bool { return k.Cause == lane.CauseUnfetched && k.Member != "" })
	for _, h := range held {
		idle := g.unfetchedFor(h)
		if sum := g.splitOf(h.pi).addNeglect(h, idle); moved && idle >= regrantPatience {
			idle = sum // moving one member's lanes makes eager members rejoin, which must not begin their time anew
		}
		if idle < guard.MinPatience || h.owner.noLanes != "" || slices.ContainsFunc(out, func(u guard.Unfetched) bool { return u.Member == h.owner.ID }) {
			continue
		}
		taker, fetchesOthers := false, false
		for _, other := range held {
			taker = taker || other.isFetched() && other.owner != h.owner && other.owner.noLanes == "" && other.pi.Topic == h.pi.Topic
			fetchesOthers = fetchesOthers || other.isFetched() && other.owner == h.owner && other.pi == h.pi
		}
		number, _ := g.numberOf(layout.KeyOf(h.pi), h.Range)
		out = append(out, guard.Unfetched{
			Topic: h.pi.Topic, Member: h.owner.ID, For: idle,
			Evidence: clientText(h.owner) + " did not fetch lane " + strconv.Itoa(int(number)) + " of " + layout.KeyOf(h.pi).String(),
			// A member that can fetch lanes may have paused this one for a reason, or still have the pause of a former grant.
			Movable: taker && (!h.owner.fetchedLanes || fetchesOthers && idle >= 4*guard.MinPatience),
		})
	}
	return out
}

// unfetchedFor returns how long a lane has had a backlog and no fetch at all. A member that has not asked for its offset may be loading
// state, for which Kafka allows it the rebalance timeout.
func (g *Group) unfetchedFor(h heldLane) time.Duration {
	if !h.Pending || h.Reading.Fetched {
		return 0
	}
	idle := min(h.Reading.Idle, h.Age)
	if r := g.splitOf(h.pi).resumed[h.Range]; r.lease == h.pi.SoleOwner(h.Range).Lease {
		return min(idle, g.Now-r.at)
	}
	if h.Reading.Idle < h.owner.Rebalance {
		return 0
	}
	return idle
}

// whyNoFallBack returns the reason why the guard may not merge the group's lanes; "" if it may. fetched says that a member has fetched one.
func (g *Group) whyNoFallBack(fetched bool) string {
	l := g.lanes
	switch byName := g.NoMergeByDefault(g.Name); {
	case g.LaneOptions(g.Name).Force:
		return "the group has --force"
	case g.probeImminent():
		return "a probe looks for a bad record"
	case g.Image.HasParks():
		return "a key is parked"
	case l.mode == lane.NoMerge && !byName:
		return "the group has --no-merge"
	case byName && l.guard.State == guard.Trusted:
		return "the group merges only with --merge"
	case !fetched && l.guard.State != guard.Trusted: // the application has no state of its lanes that a finding could protect
	case slices.ContainsFunc(l.findings, func(f lane.Finding) bool { return f.Restraint.Has(lane.StaySplit) }):
		return "another finding forbids a merge"
	}
	return ""
}

func clientText(mb *member) string {
	return "client id " + strconv.Quote(mb.Client.ID) + " on host " + mb.Client.Host
}
