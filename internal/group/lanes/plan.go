package lanes

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	"github.com/coordinatord/coordinatord/assignment"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

// This file computes the target assignment of the topics that plain members read: how each partition is cut into pieces, and who is to own
// each piece. A piece is a whole partition or a lane. The target only says where the group should get to. The group's reconciliation and
// the merger take it there, in as many rebalances as that needs.
//
// For example, a topic has 2 partitions, and 2 consumers hold one each. Two more join, so the topic is crowded: it has fewer partitions
// than members. The first target leaves both partitions whole, since the daemons have yet to survey the clients, that is, to report whether
// they also produce to the topic. Once they have, and if nothing speaks against a split, the next target halves both partitions and gives
// each consumer one lane.
//
// [Planner.Plan] takes steps 1 to 3 for each topic set, which is the topics that have the same subscribers, and then the others for all:
//
//  1. newTopicSet (copartitioned.go) groups the partitions into co-partitioned sets, and finds their present pieces and owners.
//  2. admitToLanes decides which members may hold lanes, which only whole partitions, and which have to wait.
//  3. divideTopicSet (divide.go) halves pieces, gives them to members, and marks the sets that are to be merged.
//  4. spreadWholes gives owners to the partitions that no division has covered.
//  5. Three things override that result: partitions whose keys must meet at one member (gather), a running probe (planProbe), and a split
//     that is being undone (restoreOwner).
//  6. setTarget writes the pieces into the plan. If an owner cannot have the number of its lane in its Metadata yet, the present cut stays
//     for now, provided that each of its pieces can get an owner.
//
// The invariants are:
//
//   - Planning starts from the cut in the image and in the last target. It makes no split partition whole: only the merger does that, after
//     it has compared the offsets of the lanes.
//   - A member gets no lane if its client produces to the topic and would have to be shown more partitions for it. A producer whose
//     partition count changes can reorder the records of a key.
//   - A partition without a commit is split for load only while it has no record for the group, since a consumer applies its reset policy
//     to each new number.
//   - The reasons for withholding lanes become notes, each of which is logged when it first appears.

// topicSet is a cohort, the topics that have the same subscribers, with the state of its division in one target.
type topicSet struct {
	*cohort
	members      []*Member
	copartitions []*copartitioned
	balance      *topicSetBalance
	splits       bool // pieces may be halved now
	hasWorkers   bool
	wantsLanes   bool         // its partitions are to be split, as far as they can be
	laneTopics   []string     // the topics that are split, or can be now
	admitted     []*Member    // the plain members that are to be shown lanes
	deferred     []*Member    // those of them that get a share only in a later target
	undecided    bool         // the survey or the permissions of a member are outstanding, so nothing is split further
	uncommitted  []layout.Key // the partitions that lack only a commit for their split; it may have duplicates
	prepares     bool         // no partition can be split yet, but members are shown the lanes of the uncommitted ones in advance
	unsure       bool         // the first lookups, which decide its co-partitioned sets, are outstanding; so no piece moves
	limits       map[string]int32
	pool         []lane.Member
	demand       *demand // nil until the first reconciliation
	gatherings   []gathering
}

// copartitioned is the partitions that have the same cut and the same owners.
type copartitioned struct {
	topicSet     *topicSet
	keys         []layout.Key
	pieces       []lane.Piece
	expected     []lane.Piece // the lanes that it is likely to get after its first commit
	parked       []uint32     // the slots of the pieces that get no owner, ascending
	forced       bool         // see [Planner.forcesLanes]
	size         int          // the partition count of its topics
	hot          bool         // it is not crowded, but may be split because of its load
	limited      bool         // the balancer has asked for a split that it could not have
	crowded      bool         // lanes are on, and its cohort is crowded
	divided      bool         // a division has chosen its owners, so spreadWholes does not
	splittable   bool
	detached     bool // it cannot follow its joined partitions into lanes yet
	besideDenied bool // its keys must meet those of a topic that the daemon may not read
	awaitsCommit bool // it was split without a commit, and keeps its lanes as they are
	wantsMerge   bool
	mustMerge    string // why it is merged in spite of a backlog; "": it is not
	levels       bool   // that merge waits for the slowest lane; otherwise it may repeat records
}

// Plan replaces the target of the topics that plain members may split. pl may be nil.
func (pl *Planner) Plan(p *layout.Plan) {
	if pl == nil {
		return
	}
	before, former := pl.notes, pl.topicSets
	pl.topicSets = nil
	pl.copartitions = make(map[layout.Key]*copartitioned)
	pl.notes = nil
	pl.postponed, pl.replanAt = false, 0
	pl.waits = nil
	for _, mb := range pl.host.Members() {
		mb.noLanes = ""
	}
	cohorts, _ := cohortsOf(pl.leader.Durable, subscribersOf(pl.group, pl.host.Members()))
	for _, co := range cohorts {
		ts := pl.newTopicSet(co, p)
		if !pl.admitToLanes(ts) {
			continue
		}
		ts.balance = pl.balanceOf(ts, former)
		pl.divideTopicSet(ts)
		pl.expectLanes(ts)
		pl.noteGrowth(ts)
		pl.topicSets = append(pl.topicSets, ts)
	}
	pl.spreadWholes()
	for _, ts := range pl.topicSets {
		ts.gather()
	}
	pl.planProbe()
	for _, ts := range pl.topicSets {
		for _, cp := range ts.copartitions {
			pl.watchdog.restoreOwner(cp)
			pl.postponeMerge(cp)
			pl.setTarget(p, cp)
		}
	}
	pl.withhold(p)
	pl.planDeliveries(p)
	maps.DeleteFunc(pl.remembered, func(key layout.Key, _ []lane.Piece) bool { return pl.copartitions[key] == nil })
	maps.DeleteFunc(pl.unsplit, func(key layout.Key, _ int) bool { return pl.copartitions[key] == nil })
	for _, note := range pl.notes {
		if !slices.Contains(before, note) {
			pl.leader.Notice(event.Notice{Kind: event.LanesWithheld, Group: pl.group.Name, Generation: pl.group.Generation, Reason: note})
		}
	}
}

// postponeMerge keeps the lanes of a paused group apart, since no member would level them. A merge that accepts repeats goes on.
func (pl *Planner) postponeMerge(cp *copartitioned) {
	if !pl.group.Image.IsPaused() || cp.mustMerge != "" && !cp.levels {
		return
	}
	if cp.wantsMerge && cp.levels {
		pl.noteWait("the lanes are merged only after groups resume")
	}
	cp.wantsMerge = false
}

// setTarget enters the partitions of a co-partitioned set into the target.
func (pl *Planner) setTarget(p *layout.Plan, cp *copartitioned) {
	pieces := make([]assignment.Piece, len(cp.pieces))
	for i, piece := range cp.pieces {
		pieces[i] = assignment.Piece{Range: piece.Range, Worker: piece.Owner}
	}
	pl.withholdProbed(cp, pieces)
	postponed := pl.awaitsRefresh(cp) && !pl.isProbing()
	pl.postponed = pl.postponed || postponed
	for _, key := range cp.keys {
		pl.remembered[key] = cp.pieces
		if !pl.hasLanes(key) {
			pl.unsplit[key] = len(pieces)
		}
		pl.copartitions[key] = cp
		p.Pieces[p.Index[key]] = pieces
		if !postponed {
			continue
		}
		if interim := pl.interimPieces(cp, key); interim != nil {
			p.Pieces[p.Index[key]] = interim
		}
	}
}

// noticeSplits logs the partitions that have got their first lanes. A target does not tell, since a challenge may yet refuse it.
func (pl *Planner) noticeSplits() {
	for _, pi := range pl.group.Image.SplitPartitions() {
		key := layout.KeyOf(pi)
		if count := pl.unsplit[key]; count > 0 {
			pl.leader.Notice(event.Notice{
				Kind: event.LanesSplit, Group: pl.group.Name, Generation: pl.group.Generation, Subject: key.Subject(), Reason: key.String(),
				Count: max(count, len(pi.Lanes.Starts)),
			})
			delete(pl.unsplit, key)
		}
	}
}

// maxNotes bounds the reasons that a description lists.
const maxNotes = 20

func (pl *Planner) note(text string) {
	if len(pl.notes) < maxNotes && !slices.Contains(pl.notes, text) {
		pl.notes = append(pl.notes, text)
	}
}

// splittable reports whether a partition may be split now. If it may not, and an operator should know why, it adds a note.
func (pl *Planner) splittable(ts *topicSet, key layout.Key) bool {
	pi, w := pl.partitionOf(key), pl.watcher.watchAt(key)
	denied, known := pl.watcher.denied[topicKey{key.Topic, key.ID}]
	switch {
	case key.ID == image.TopicID{}:
		pl.note("topic " + key.Topic + " has no topic id; lanes need Kafka 2.8 or later")
	case denied:
		pl.note("the daemon's user may not read topic " + key.Topic + "; grant it READ on the topic")
	case !known || pl.awaitsStaleReaders(key.Topic):
		// No lookup has shown yet that the daemon may read the topic, or members still hold lanes of a deleted topic of this name.
	case pi == nil || pl.watchdog.restrained(lane.NoSplit, key) != "" || !pl.watcher.isSafeToSplit(ts, key):
		// The partition has no frontier yet, a finding forbids its split, or the checks before a split have not passed.
	case pi.Lanes != nil:
		return true
	case pl.reorders:
	case pl.group.Image.Uncommitted(pi) && (w == nil || !w.empty || ts.hasWorkers):
		// Without a commit, only a partition that has no record for the group is split, and only among consumers.
		if ts.wantsLanes && w != nil && w.uncommitted {
			pl.awaitFirstCommit(ts, key, w)
		}
	case pl.group.Image.Uncommitted(pi) && pl.silent && pl.leader.Config.Lanes.Inspects && !pl.lanes.Options(pl.group.Name).Force:
		// No challenge is possible without a commit, so this is the only sign that a lane's next owner would go on from one.
		pl.noteWait(key.String() + " stays whole until a member has asked for its committed offset with OffsetFetch")
	case pl.postponesChallenge(key):
	case w != nil && w.claim.state == claimDoubted:
		pl.note(key.String() + " stays whole until its member has committed again: the log does not have the committed offset under its leader epoch")
	default:
		return true
	}
	return false
}

// piecesOf returns the pieces from which the division of some partitions starts. They are cut wherever the image cuts any of the
// partitions. If split is set, they are also cut where the last target was. A piece keeps its owner in the last target if that member is
// still there, and otherwise gets its owner in the image.
func (pl *Planner) piecesOf(keys []layout.Key, split bool) []lane.Piece {
	var starts []uint32
	var last []lane.Piece
	for _, key := range keys {
		for r := range pl.partitionOf(key).Cut() {
			starts = append(starts, r.Lo)
		}
		remembered := pl.remembered[key]
		if !split && len(remembered) > 1 {
			continue // the split was called off before it began
		}
		for _, p := range remembered {
			starts = append(starts, p.Range.Lo)
		}
		if last == nil {
			last = remembered
		}
	}
	slices.Sort(starts)
	starts = slices.Compact(starts)
	pieces := make([]lane.Piece, len(starts))
	for i, lo := range starts {
		p := &pieces[i]
		p.Range = (keyrange.Range{Lo: lo, Hi: keyrange.Whole().Hi})
		if i+1 < len(starts) {
			p.Range.Hi = starts[i+1] - 1
		}
		for len(last) > 0 && last[0].Range.Hi < lo {
			last = last[1:]
		}
		if len(last) > 0 {
			p.Owner = last[0].Owner
		}
		for _, key := range keys {
			if pi := pl.partitionOf(key); pi != nil && pl.host.Owner(p.Owner) == nil {
				p.Owner = pi.SoleOwner(p.Range).Worker
			}
		}
	}
	return pieces
}

// admitToLanes decides which members of a topic set may hold lanes, and fills the pool of those among whom it is divided. It returns false
// if the topic set has workers, and no plain member needs lanes of it. The target that the group has computed for workers then stands.
func (pl *Planner) admitToLanes(ts *topicSet) bool {
	holds, holdsLane := make(map[keyrange.Worker]bool), make(map[keyrange.Worker]bool)
	split := false
	for _, cp := range ts.copartitions {
		split = split || cp.forced || slices.ContainsFunc(cp.keys, pl.hasLanes)
		for _, p := range cp.pieces {
			holds[p.Owner], holdsLane[p.Owner] = true, holdsLane[p.Owner] || len(cp.pieces) > 1
		}
	}
	members := slices.Clone(ts.members)
	// The places are limited, so the members that own a piece come first, and keep theirs.
	slices.SortStableFunc(members, func(a, b *Member) int {
		return cmp.Compare(layout.OneIf(holds[b.Workers[0].Number]), layout.OneIf(holds[a.Workers[0].Number]))
	})
	ts.limits = make(map[string]int32)
	places := len(ts.copartitions) * max(1, pl.leader.Config.MaxOwners)
	for _, mb := range members {
		w := mb.Workers[0].Number
		switch {
		case len(ts.copartitions) == 0: // its partitions are withheld, or do not exist yet
			continue
		case places <= 0:
			mb.noLanes = "there is no place for it: " + strconv.Itoa(pl.leader.Config.MaxOwners) +
				" members at most share a partition (group.keyrange.max.owners.per.partition)"
			pl.note("some members are idle: " + strconv.Itoa(pl.leader.Config.MaxOwners) +
				" members at most share a partition; raise group.keyrange.max.owners.per.partition")
			continue
		case !mb.Plain:
			for _, worker := range mb.Workers {
				ts.pool, places = append(ts.pool, lane.Member{Worker: worker.Number, Weight: worker.Weight}), places-1
			}
			continue
		}
		m := lane.Member{Worker: w, Weight: layout.DefaultWeight}
		out, unchecked := pl.keptOut(ts, mb)
		ts.undecided = ts.undecided || unchecked
		if out {
			m.WholeOnly = true
			// A new member whose permissions are still unknown stays out of the pool for now, since it may soon be fit for a lane.
			if !unchecked || holds[w] || !ts.wantsLanes {
				ts.pool = append(ts.pool, m)
			}
			continue
		}
		switch pl.scopeOf(ts, mb) {
		case outOfScope:
			m.WholeOnly = true
		case unsurveyed:
			// Until the survey is back, a member gets no lane unless it has one already. A new member waits outside the pool.
			ts.undecided, m.WholeOnly = true, !holdsLane[w]
			if !holds[w] && ts.wantsLanes {
				ts.admitted, places = append(ts.admitted, mb), places-1
				continue
			}
		case inScope:
			if !holds[w] && pl.defers(ts, mb) {
				ts.admitted, ts.deferred = append(ts.admitted, mb), append(ts.deferred, mb)
				places--
				continue
			}
		}
		ts.pool, ts.admitted = append(ts.pool, m), append(ts.admitted, mb)
		places -= layout.OneIf(!m.WholeOnly)
	}
	hasPlain := len(ts.admitted) > 0 || ts.undecided
	return !ts.hasWorkers || hasPlain && (split || ts.wantsLanes)
}

// scope says whether a plain member is shown the lanes of its topic set.
type scope uint8

const (
	inScope scope = iota
	unsurveyed
	outOfScope
)

// scopeOf reports whether a plain member can be shown the lanes of its topic set. A client that also produces must keep the partition count
// that it is shown. If that count covers all present lanes, the member stays in the scope, and the count becomes a limit for the numbers of
// new lanes.
func (pl *Planner) scopeOf(ts *topicSet, mb *Member) scope {
	if why := pl.watchdog.barred(ts, mb); why != "" {
		mb.noLanes = why
		return outOfScope
	}
	client, result := pl.lanes.Client(mb.Client), inScope
	for _, name := range ts.laneTopics {
		t := pl.lanes.Tables.Of(name)
		switch count := t.Table().CountOf(client); {
		case t.Produces(client) && (count == 0 || pl.highestNumber(ts, name) >= count):
			mb.noLanes = clientText(mb) + " also produces to topic " + name +
				", so its members hold whole partitions only; give the consumers a client.id of their own"
			pl.note(mb.noLanes)
			return outOfScope
		case count == 0 && !pl.serves():
			return outOfScope
		case count == 0:
			result = unsurveyed
		}
	}
	for _, name := range ts.laneTopics {
		if t := pl.lanes.Tables.Of(name); t.Produces(client) {
			ts.limits[name] = min(ts.limitOf(name), t.Table().CountOf(client))
		}
	}
	return result
}

func (ts *topicSet) limitOf(topic string) int32 { return cmp.Or(ts.limits[topic], lane.MaxNumbers) }

// highestNumber returns the highest number that the image's lanes of a topic have, or would get; 0 if it has none.
func (pl *Planner) highestNumber(ts *topicSet, topic string) (highest int32) {
	numbering := pl.lanes.Tables.Of(topic).Numbering(pl.group.Name)
	for _, cp := range ts.copartitions {
		for _, key := range cp.keys {
			if key.Topic != topic || !slices.ContainsFunc(cp.keys, pl.hasLanes) {
				continue
			}
			// Another partition of the set may be cut more finely, and this one will follow it.
			for _, p := range pl.piecesOf(cp.keys, false) {
				highest = max(highest, numbering.Take(lane.Lane{Partition: key.Partition, Range: p.Range}))
			}
		}
	}
	return highest
}

// noteGrowth notes the topics of a topic set whose new partitions are hidden, or that have become too large for lanes.
func (pl *Planner) noteGrowth(ts *topicSet) {
	for _, topic := range ts.topics {
		switch table := pl.leader.Durable.LaneTable(topic.Name); {
		case table != nil && pl.lanes.Tables.Of(topic.Name).Retiring():
			pl.note("topic " + topic.Name + " has grown into the numbers of its lanes; its new partitions are hidden until the members of " +
				"all groups have released those lanes, which takes their rebalance timeout at most")
		case ts.wantsLanes && topic.Partitions > lane.MaxPartitions && (table == nil || table.First >= lane.MaxNumbers):
			pl.note("topic " + topic.Name + " is not split: it has more than " + strconv.Itoa(lane.MaxPartitions) + " partitions")
		}
	}
}
