package lanes

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	"github.com/coordinatord/coordinatord/assignment"
	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/group/internal/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

// topicSet is a cohort whose target package lane decides.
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
	undecided    bool         // one of them is not surveyed yet
	uncommitted  []layout.Key // only a commit is missing for their split; may have duplicates
	prepares     bool         // no other partition can be split
	unsure       bool         // the first lookups are due, on which its co-partitioned sets depend; no piece moves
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
	hot          bool         // it is not crowded, but may be split for its work
	limited      bool         // the balancer was refused a split
	crowded      bool         // lanes are on, and its cohort is crowded
	divided      bool         // package lane has weighed it against lanes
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
			pl.setTarget(p, cp)
		}
	}
	pl.planDeliveries(p)
	maps.DeleteFunc(pl.remembered, func(key layout.Key, _ []lane.Piece) bool { return pl.copartitions[key] == nil })
	for _, note := range pl.notes {
		if !slices.Contains(before, note) {
			pl.leader.Notice(event.Notice{Kind: event.LanesWithheld, Group: pl.group.Name, Generation: pl.group.Generation, Reason: note})
		}
	}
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
		pl.remember(key, cp.pieces)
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

// remember sets the pieces from which the next target of a partition starts.
func (pl *Planner) remember(key layout.Key, pieces []lane.Piece) {
	if len(pieces) > 1 && len(pl.remembered[key]) <= 1 && !pl.hasLanes(key) {
		pl.leader.Notice(event.Notice{Kind: event.LanesSplit, Group: pl.group.Name, Generation: pl.group.Generation, Subject: key.Subject(), Reason: key.String(), Count: len(pieces)})
	}
	pl.remembered[key] = pieces
}

// maxNotes bounds the reasons that a description lists.
const maxNotes = 20

func (pl *Planner) note(text string) {
	if len(pl.notes) < maxNotes && !slices.Contains(pl.notes, text) {
		pl.notes = append(pl.notes, text)
	}
}

// splittable reports whether a partition may be split now, and notes why not.
func (pl *Planner) splittable(ts *topicSet, key layout.Key) bool {
	pi, w := pl.partitionOf(key), pl.watcher.watchAt(key)
	denied, known := pl.watcher.denied[topicKey{key.Topic, key.ID}]
	switch {
	case key.ID == image.TopicID{}:
		pl.note("topic " + key.Topic + " has no topic id; lanes need Kafka 2.8 or later")
	case denied:
		pl.note("the daemon's user may not read topic " + key.Topic + "; grant it READ on the topic")
	case !known || pl.awaitsStaleReaders(key.Topic):
	case pi == nil || pl.watchdog.restrained(lane.NoSplit, key) != "" || !pl.watcher.isSafeToSplit(ts, key):
	case pi.Lanes != nil:
		return true
	case pl.group.Image.Uncommitted(pi) && (w == nil || !w.empty || ts.hasWorkers):
		if ts.wantsLanes && w != nil && w.uncommitted {
			pl.awaitFirstCommit(ts, key, w)
		}
	case w != nil && w.claim.state == claimDoubted:
		pl.note(key.String() + " stays whole until its member has committed again: the log does not have the committed offset under its leader epoch")
	default:
		return true
	}
	return false
}

// piecesOf returns the coarsest pieces that lie within those of the image and, if split, those of the last target.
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

// admitToLanes decides which members of a topic set may hold lanes. It returns false if the topic set is left to the assignor of range groups.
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
	slices.SortStableFunc(members, func(a, b *Member) int { // owners keep their places
		return cmp.Compare(layout.OneIf(holds[b.Workers[0].Number]), layout.OneIf(holds[a.Workers[0].Number]))
	})
	ts.limits = make(map[string]int32)
	places := len(ts.copartitions) * max(1, pl.leader.Config.MaxOwners)
	for _, mb := range members {
		w := mb.Workers[0].Number
		switch {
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
			if !unchecked || holds[w] || !ts.wantsLanes {
				ts.pool = append(ts.pool, m)
			}
			continue
		}
		switch pl.scopeOf(ts, mb) {
		case outOfScope:
			m.WholeOnly = true
		case unsurveyed:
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

// scopeOf returns the scope of a plain member. If its client produces and keeps its partition count, that limits the numbers of the topic set.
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
			for _, p := range pl.piecesOf(cp.keys, false) { // a joined partition may be cut more finely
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
