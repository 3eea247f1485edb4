package lanes

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/progress"
	"github.com/coordinatord/coordinatord/internal/lane/trust"
	"github.com/coordinatord/coordinatord/keyrange"
)

// This file gathers the facts by which package trust judges a split group, and replicates its memory.

const (
	// fetchPause is the longest time without a fetch in which a member still counts as fetching.
	fetchPause = 15 * time.Second
	// regrantPatience is the least time for a first fetch, however long the member has left the lane unfetched before its rejoin.
	regrantPatience = 5 * time.Second
	// backlogAge is how long a record must have waited to count as a backlog, rather than as the rest of a poll.
	backlogAge = 5 * time.Second
)

// Watchdog judges how the application copes with lanes, and keeps the findings that limit them.
type Watchdog struct {
	*common
	watcher *Watcher
	merging func(layout.Key) bool

	findings, former []lane.Finding // of the target, and of the one before

	memory   trust.Memory // runs ahead of the image
	unstored bool         // the image may never get the present memory
	splits   map[layout.Key]*split
	merged   map[layout.Key]*merged
	old      map[layout.Key]progress.Backlog // by the log ends that came with commits
	tickedAt time.Duration                   // of the members' clocks
	backlog  bool                            // a watched partition had an unprocessed record when the group was last seen whole
	movingAt time.Duration                   // when a lane last made progress, or no member was fetching beyond an unprocessed record
	// The first and the last commit since the last progress that left a lane where it was, although its member had fetched beyond. 0: none.
	stuckFrom, stuckAt time.Duration

	heldLanes int // at the last step; it only sizes a list
}

// split is the conduct of the members in one split partition.
type split struct {
	// committed bounds the records that members have committed. The frontier is no such bound, since the daemon advances it too.
	committed int64
	first     *keyrange.Range // the first lane that a commit has moved forward; nil: none
	inherited bool            // it was split before this leader followed it, so first says nothing of the past
	resumed   map[keyrange.Range]resumption
	moved     map[keyrange.Range]keyrange.Lease // under which a commit has last moved the lane forward
	cut       []uint32                          // has all ranges of the maps; nil: not known
}

// followCut forgets the ranges that are no lanes any more.
func (s *split) followCut(pi *image.PartitionImage) {
	if slices.Equal(s.cut, pi.Lanes.Starts) {
		return
	}
	s.cut = slices.Clone(pi.Lanes.Starts)
	maps.DeleteFunc(s.resumed, func(r keyrange.Range, _ resumption) bool { return pi.LaneAt(r.Lo) != r })
	maps.DeleteFunc(s.moved, func(r keyrange.Range, _ keyrange.Lease) bool { return pi.LaneAt(r.Lo) != r })
}

// resumption is the first OffsetFetch for a lane under a lease.
type resumption struct {
	lease keyrange.Lease
	at    time.Duration
}

// loadMemory begins with the stored memory, whose findings are logged already.
func (wd *Watchdog) loadMemory() {
	wd.memory, wd.movingAt = wd.leader.Durable.LaneTrust(wd.group.Name), wd.leader.Now
	wd.splits, wd.merged = make(map[layout.Key]*split), make(map[layout.Key]*merged)
	wd.old = make(map[layout.Key]progress.Backlog)
	for _, k := range wd.memory.Kept {
		wd.findings = append(wd.findings, wd.effective(k.Finding))
	}
	for _, m := range wd.memory.Merges {
		wd.merged[layout.NewKey(m.Topic, m.ID, m.Partition)] = &merged{offset: m.Offset}
	}
	for _, pi := range wd.group.Image.Ranges.Partitions {
		if pi.Lanes == nil {
			continue
		}
		s := wd.splitOf(pi)
		s.inherited = true
		if wd.memory.State == trust.OnTrial || wd.memory.State == trust.FallingBack {
			s.committed = pi.Frontier.LowWatermark().Offset
		}
	}
}

// storeMemory makes the group plan again if the memory has changed, and proposes it.
func (wd *Watchdog) storeMemory() {
	if wd.memory.TakeChanged() {
		wd.unstored = true
		wd.host.Replan()
	}
	if wd.unstored {
		wd.unstored = false
		record := &image.LaneTrust{Group: wd.group.Name, Memory: wd.memory.Clone()}
		wd.leader.Propose(record, &kind.Waiter{Failed: func(image.Code) { wd.unstored = true }})
	}
}

// step takes the watchdog a step further.
func (wd *Watchdog) step() {
	for _, mb := range wd.host.Members() {
		if mb.sinceBusy != nil {
			mb.sinceBusy.Tick(wd.leader.Now-wd.tickedAt, progress.Look{Owed: true})
		}
		mb.neglect.Tick(wd.leader.Now-wd.tickedAt, progress.Look{Owed: mb.neglects})
		mb.neglects = false
	}
	wd.tickedAt = wd.leader.Now
	maps.DeleteFunc(wd.old, func(key layout.Key, _ progress.Backlog) bool { return wd.partitionOf(key) == nil })
	if !wd.mode.Enabled() {
		return
	}
	if hasControlGroup(wd.group) != slices.ContainsFunc(wd.findings, func(f lane.Finding) bool { return f.Cause == lane.CauseElection }) {
		wd.host.Replan()
	}
	wd.followMerges()
	facts := wd.facts()
	if state := wd.memory.State; facts.Lanes > 0 && (state == trust.Whole || state == trust.BackedOff) {
		wd.memory.Begin(wd.group.Commits.Pace(wd.leader.Now, wd.backlog))
	}
	wd.memory.Step(&facts)
	wd.storeMemory()
}

// splitOf returns the state of a split partition, and creates it if needed.
func (wd *Watchdog) splitOf(pi *image.PartitionImage) *split {
	s := wd.splits[layout.KeyOf(pi)]
	if s == nil {
		bound, _ := pi.Frontier.High(keyrange.Whole())
		s = &split{committed: bound.Offset, moved: make(map[keyrange.Range]keyrange.Lease), resumed: make(map[keyrange.Range]resumption)}
		wd.splits[layout.KeyOf(pi)] = s
	}
	return s
}

// NoteCommit takes a member's commit before it is proposed, so that the watchdog's record precedes it in the log. wd may be nil.
func (wd *Watchdog) NoteCommit(mb *Member, r *image.RangeCommit) {
	if wd == nil || !mb.Plain {
		return
	}
	for _, t := range r.Topics {
		id := wd.leader.Durable.PresentID(t.Name, t.ID)
		for i := range t.Partitions {
			p := &t.Partitions[i]
			key := layout.NewKey(t.Name, id, p.Partition)
			pi, whole := wd.partitionOf(key), p.Form == image.CommitPlain
			if whole && pi != nil && p.Position.Offset > pi.Frontier.LowWatermark().Offset && wd.host.HoldsWhole(mb, key) {
				wd.noteProgress(mb, key, p.Position.Offset, p.End)
			}
			switch {
			case !wd.mode.Enabled(): // the way back needs no more
			case whole:
				wd.noteWholeCommit(mb, key, p.Position.Offset)
			case pi != nil && pi.Lanes != nil && len(p.Entries) > 0:
				wd.noteLaneCommit(mb, pi, &p.Entries[0], p.End)
			}
		}
	}
	if wd.mode.Enabled() {
		wd.storeMemory()
	}
}

// noteLaneCommit counts a commit that moves a held lane forward. A tracker of contiguous offsets moves one lane at most: the one that has
// the first record after the split.
func (wd *Watchdog) noteLaneCommit(mb *Member, pi *image.PartitionImage, e *keyrange.CommitRange, end int64) {
	if pi.LaneAt(e.Range.Lo) != e.Range || wd.host.Owner(pi.SoleOwner(e.Range).Worker) != mb {
		return
	}
	w := wd.watcher.watchOf(layout.KeyOf(pi))
	low, _ := pi.Frontier.Low(e.Range)
	if e.Position.Offset <= low.Offset || e.Position == w.advanced[e.Range].to { // an old commit is raised to an advance in flight
		if b := w.backlogs.of(e.Range); (heldLane{RangeBacklog: &b.RangeBacklog}).isAhead() {
			wd.stuckFrom = cmp.Or(wd.stuckFrom, wd.leader.Now)
			wd.stuckAt = wd.leader.Now
		}
		return
	}
	wd.noteProgress(mb, layout.KeyOf(pi), e.Position.Offset, end)
	wd.stuckFrom, wd.stuckAt = 0, 0
	s := wd.splitOf(pi)
	if s.first == nil {
		s.first = new(e.Range)
	}
	s.committed = max(s.committed, e.Position.Offset)
	s.moved[e.Range] = pi.SoleOwner(e.Range).Lease
	wd.movingAt = wd.leader.Now
	wd.memory.Progressed(s.first.Overlap(e.Range).Empty())
}

// noteProgress takes a commit that moves a partition or a lane forward. end is a recent log end offset, or negative.
func (wd *Watchdog) noteProgress(mb *Member, key layout.Key, offset, end int64) {
	wd.old[key] = wd.old[key].Noted(wd.leader.Now, end, backlogAge)
	if wd.old[key].Has(offset) {
		mb.sinceBusy = new(progress.Clock)
	}
}

// unexcused returns the part of a wait for the member that has passed since it last worked through a backlog, or all of a wait that has
// reached [trust.LongPatience]. One fetch can be minutes of work, and many clients neglect their other lanes meanwhile. That is no reason
// to warn of them. Remedies do not wait, since a member with a backlog may also be unable to see its lanes.
func (mb *Member) unexcused(wait time.Duration) time.Duration {
	if mb.sinceBusy == nil || wait >= trust.LongPatience {
		return wait
	}
	return min(wait, mb.sinceBusy.Waited)
}

// LaneResumed notes that the offset of a lane was fetched. Clients do that after the application's handler of the assignment has returned.
func (wd *Watchdog) LaneResumed(topic string, id image.TopicID, l lane.Lane) {
	pi := wd.partitionOf(layout.NewKey(topic, id, l.Partition))
	if pi == nil || pi.LaneAt(l.Range.Lo) != l.Range {
		return
	}
	if s, lease := wd.splitOf(pi), pi.SoleOwner(l.Range).Lease; s.resumed[l.Range].lease != lease {
		s.resumed[l.Range] = resumption{lease, wd.leader.Now}
		s.cut = nil
	}
}

// heldLane is a lane of a plain member, with its last lookup.
type heldLane struct {
	*event.RangeBacklog
	pi    *image.PartitionImage
	owner *Member
	split *split // only within [Watchdog.facts]
}

func (h heldLane) isFetched() bool { return h.Reading.Fetched && h.Reading.Idle < fetchPause }

// isAhead reports whether the member goes on fetching beyond unprocessed records. One record and a transaction marker are no evidence:
// some clients commit the offset of their last record.
func (h heldLane) isAhead() bool {
	return h.Pending && h.isFetched() && h.Reading.Last > h.Next.Offset+2
}

// isUnproven reports whether the split of a partition may have stopped the group. An election may depend on the one that was split last.
func (wd *Watchdog) isUnproven(s *split) bool {
	return wd.memory.State == trust.OnTrial || s.first == nil && !s.inherited
}

func (wd *Watchdog) facts() trust.Facts {
	f := trust.Facts{Wall: wd.leader.Wall, Known: true}
	held := make([]heldLane, 0, wd.heldLanes)
	backlog := false
	for _, pi := range wd.group.Image.Ranges.Partitions {
		switch w := wd.watcher.watches[layout.KeyOf(pi)]; {
		case w == nil || layout.Outdated(wd.group, pi):
		case pi.Lanes == nil:
			backlog = backlog || w.backlogs.of(keyrange.Whole()).Pending
		default:
			held = wd.appendHeld(held, &f, pi, w)
		}
	}
	wd.heldLanes = len(held)
	if f.Lanes == 0 {
		wd.backlog = backlog
		wd.stuckFrom, wd.stuckAt = 0, 0
	}
	ahead := false
	for _, h := range held {
		h.owner.fetchedLanes = h.owner.fetchedLanes || h.Reading.Fetched
		f.Fetched = f.Fetched || h.owner.fetchedLanes
		if h.isAhead() && wd.isUnproven(h.split) {
			ahead = true
			f.Uncommitted = max(f.Uncommitted, wd.watcher.servedSince(layout.KeyOf(h.pi), wd.movingAt))
		}
	}
	if wd.isProbing() || wd.group.Image.IsPaused() { // trials fail by design, and paused members are to stop
		ahead, held = false, nil
		wd.stuckFrom, wd.stuckAt = 0, 0
	}
	if !ahead {
		wd.movingAt = wd.leader.Now
		f.Uncommitted = 0
	}
	f.Recommitted = wd.stuckAt - wd.stuckFrom
	f.NoMerge = wd.whyNoFallBack(f.Fetched)
	f.Unfetched = wd.unfetched(held)
	return f
}

// appendHeld adds the lanes of a split partition to the facts, and appends those that plain members hold.
func (wd *Watchdog) appendHeld(held []heldLane, f *trust.Facts, pi *image.PartitionImage, w *watch) []heldLane {
	s := wd.splitOf(pi)
	s.followCut(pi)
	f.Lanes = max(f.Lanes, len(pi.Lanes.Starts))
	if cp := wd.copartitions[layout.KeyOf(pi)]; cp == nil || cp.topicSet.hasWorkers {
		high, _ := pi.Frontier.High(keyrange.Whole())
		s.committed = high.Offset
	}
	merging := wd.merging(layout.KeyOf(pi))
	for r := range layout.UnparkedCut(pi) {
		b, ok := w.backlogs.find(r)
		if !ok || wd.watcher.isOld(b) || merging {
			f.Known = false
			continue
		}
		if low, _ := pi.Frontier.Low(r); max(low.Offset, b.Next.Offset) < s.committed {
			if b.Pending || wd.memory.State == trust.Trusted {
				f.Repeats = true
			} else {
				f.Known = false // the search has yet to get that far
			}
		}
		if mb := wd.host.Owner(pi.SoleOwner(r).Worker); mb != nil && mb.Plain && b.askedAt >= mb.SyncedAt {
			held = append(held, heldLane{&b.RangeBacklog, pi, mb, s})
		}
	}
	return held
}

// unfetched returns one lane for each member that has left any unfetched for trust.MinPatience. One that is losing its lanes has been
// judged, and one whose lanes take turns is not yet.
func (wd *Watchdog) unfetched(held []heldLane) (out []trust.Unfetched) {
	moved := slices.ContainsFunc(wd.memory.Kept, func(k trust.Kept) bool { return k.Cause == lane.CauseUnfetched && k.Member != "" })
	for _, h := range held {
		idle := wd.unfetchedFor(h)
		h.owner.neglects = h.owner.neglects || idle > 0
		if moved && idle >= regrantPatience && !h.owner.fetchedLanes {
			idle = max(idle, h.owner.neglect.Waited) // moving one member's lanes makes eager members rejoin, which must not begin their time anew
		}
		if idle < trust.MinPatience || h.owner.noLanes != "" || h.owner.turns.running != nil ||
			slices.ContainsFunc(out, func(u trust.Unfetched) bool { return u.Member == h.owner.ID }) {
			continue
		}
		taker, fetchesOthers := false, false
		for _, other := range held {
			taker = taker || other.isFetched() && other.owner != h.owner && other.owner.noLanes == "" && other.pi.Topic == h.pi.Topic
			fetchesOthers = fetchesOthers || other.isFetched() && other.owner == h.owner && other.pi == h.pi
		}
		number, _ := NumberOf(wd.group, layout.KeyOf(h.pi), h.Range)
		out = append(out, trust.Unfetched{
			Topic: h.pi.Topic, Member: h.owner.ID, For: idle, Busy: h.owner.unexcused(idle) < trust.MinPatience,
			Evidence: clientText(h.owner) + " did not fetch lane " + strconv.Itoa(int(number)) + " of " + layout.KeyOf(h.pi).String(),
			// A member that can fetch lanes may have paused this one for a reason, or still have the pause of a former grant.
			Movable: taker && (!h.owner.fetchedLanes || fetchesOthers && idle >= 4*trust.MinPatience),
		})
	}
	return out
}

// unfetchedFor returns how long a lane has had a backlog and no fetch at all. A member that has not asked for its offset may be loading
// state, for which Kafka allows it the rebalance timeout.
func (wd *Watchdog) unfetchedFor(h heldLane) time.Duration {
	if !h.Pending || h.Reading.Fetched {
		return 0
	}
	idle := min(h.Reading.Idle, h.Age)
	if r := wd.splitOf(h.pi).resumed[h.Range]; r.lease == h.pi.SoleOwner(h.Range).Lease {
		return min(idle, wd.leader.Now-r.at)
	}
	if h.Reading.Idle < h.owner.Rebalance {
		return 0
	}
	return idle
}

// whyNoFallBack returns the reason why the watchdog may not merge the group's lanes; "" if it may. fetched says that a member has fetched one.
func (wd *Watchdog) whyNoFallBack(fetched bool) string {
	switch byName := wd.lanes.NoMergeByDefault(wd.group.Name); {
	case wd.lanes.Options(wd.group.Name).Force:
		return "the group has --force"
	case wd.probeImminent():
		return "a probe looks for a bad record"
	case wd.group.Image.HasParks():
		return "a key is parked"
	case wd.mode == lane.NoMerge && !byName:
		return "the group has --no-merge"
	case byName && wd.memory.State == trust.Trusted:
		return "the group merges only with --merge"
	case !fetched && wd.memory.State != trust.Trusted: // the application has no state of its lanes that a finding could protect
	case slices.ContainsFunc(wd.findings, func(f lane.Finding) bool { return f.Restraint.Has(lane.StaySplit) }):
		return "another finding forbids a merge"
	}
	return ""
}
