package lanes

import (
	"slices"
	"strconv"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

// divideTopicSet decides the pieces of a topic set and their owners, and which co-partitioned sets are to be merged. It leaves topics that
// stay whole to [Planner.spreadWholes].
func (pl *Planner) divideTopicSet(ts *topicSet) {
	splits := ts.wantsLanes && !ts.unsure && !ts.undecided && ts.laneHolders() > 1 && len(ts.laneTopics) > 0
	outsiders := slices.ContainsFunc(ts.pool, func(m lane.Member) bool { return pl.host.Owner(m.Worker).noLanes != "" })
	if outsiders || !splits {
		pl.separate(ts, outsiders || ts.lacksHolders())
	}
	for _, cp := range ts.copartitions {
		if ts.lacksHolders() && !slices.ContainsFunc(cp.keys, pl.hasLanes) {
			cp.pieces = pl.piecesOf(cp.keys, false) // no merge would undo a split that has not begun
		}
	}
	b := pl.newBudget(ts)
	for _, cp := range ts.copartitions {
		b.cutOutParks(cp)
	}
	ts.splits = splits
	if pl.divideByWork(ts, b) {
		pl.planMerges(ts.copartitions, len(ts.pool), nil, false)
		return
	}
	for _, copartitions := range pl.divisions(ts, outsiders) {
		if ts.hasWorkers || slices.ContainsFunc(copartitions, func(cp *copartitioned) bool { return len(cp.pieces) > 1 || splits && cp.crowded && cp.splittable }) {
			pl.divideCopartitions(copartitions, b, splits)
		}
	}
}

func (ts *topicSet) laneHolders() (n int) {
	for _, m := range ts.pool {
		n += layout.OneIf(!m.WholeOnly)
	}
	return n
}

// lacksHolders reports whether too few members can hold lanes for a split to be of use.
func (ts *topicSet) lacksHolders() bool { return !ts.undecided && ts.laneHolders() < 2 }

// divideCopartitions is divideTopicSet for one division.
func (pl *Planner) divideCopartitions(copartitions []*copartitioned, b *budget, splits bool) {
	ts := b.topicSet
	in := lane.Input{Members: pl.poolOf(ts, copartitions), DealOnly: ts.unsure || ts.undecided && slices.ContainsFunc(copartitions, (*copartitioned).isForced)}
	grain := pl.grainOf(ts, copartitions)
	if !ts.balance.announced || grain == lane.Coarse || slices.ContainsFunc(copartitions, func(cp *copartitioned) bool { return pl.hasLanes(cp.keys[0]) }) {
		ts.balance.grain, ts.balance.announced = grain, false
	}
	in.Grain = ts.balance.grain
	for _, cp := range copartitions {
		in.Columns = append(in.Columns, lane.Column{Pieces: cp.unparked(), Partitions: len(cp.keys), Splittable: cp.crowded && cp.splittable})
	}
	if splits {
		in.MaySplit = func(i int, r keyrange.Range) bool {
			return !b.sparesPool(&in, copartitions[i], r) && b.split(copartitions[i], r)
		}
	}
	awaited := lane.Divide(&in)
	idle := slices.ContainsFunc(copartitions, func(cp *copartitioned) bool { return cp.awaitsCommit }) && hasIdle(&in)
	for i, cp := range copartitions {
		cp.pieces = b.substitute(cp, in.Columns[i].Pieces)
	}
	pl.planMerges(copartitions, len(in.Members), awaited, idle)
}

// planMerges decides which of the co-partitioned sets that some members share are to be merged. awaited lists those that a member needs whole, and
// idle says that a member has no piece.
func (pl *Planner) planMerges(copartitions []*copartitioned, members int, awaited []int, idle bool) {
	for i, cp := range copartitions {
		cp.divided = true
		if !slices.ContainsFunc(cp.keys, pl.hasLanes) {
			continue
		}
		ts, laneHolders := cp.topicSet, cp.topicSet.laneHolders()
		cp.mustMerge = pl.mustMerge(cp, laneHolders)
		cp.levels = pl.levels && !ts.hasWorkers && pl.whyUnserved(cp, laneHolders) == "" // no hold stops a worker
		if cp.mustMerge == "" && !ts.hasWorkers {
			cp.mustMerge = pl.watchdog.whyLevelledBack(cp.keys...)
			cp.levels = cp.mustMerge != ""
		}
		needless := !cp.crowded && !cp.hot || ts.lacksHolders() || cp.besideDenied || slices.Contains(pl.merger.futile, cp.keys[0])
		spare := len(cp.pieces) - 2*len(cp.parked)
		worn := 4*spare >= 3*(MaxPerPartition(&pl.leader.Config)-2*len(cp.parked)) && spare*len(copartitions) > 8*members && !ts.balance.Searching()
		switch due := pl.watchdog.mergeDue(cp, needless || worn || pl.hasRetried(cp.keys...) || slices.Contains(awaited, i) && !cp.forced); {
		case cp.mustMerge != "":
			cp.wantsMerge = true
		case cp.awaitsCommit && (due || idle):
			pl.note(cp.keys[0].String() + " is neither split further nor merged until the group has committed an offset of it")
		case due && ts.hasWorkers:
			pl.noteWait(cp.keys[0].String() + " is not merged while workers share its topic")
		default:
			cp.wantsMerge = due && pl.mergesBesideParks(cp)
		}
	}
}

// hasIdle reports whether a division leaves a member without a piece.
func hasIdle(in *lane.Input) bool {
	return slices.ContainsFunc(in.Members, func(m lane.Member) bool {
		return !slices.ContainsFunc(in.Columns, func(c lane.Column) bool {
			return slices.ContainsFunc(c.Pieces, func(p lane.Piece) bool { return p.Owner == m.Worker })
		})
	})
}

const orderChanges = "the order of the lanes changes"

// mustMerge returns why the lanes of a co-partitioned set cannot go on; "" if they can.
func (pl *Planner) mustMerge(cp *copartitioned, laneHolders int) string {
	switch {
	case layout.ReturnsToKafka(pl.group):
		return "the group returns to Kafka"
	case pl.reorders && pl.lanes.ConfiguredMode(pl.group.Name).Enabled():
		return orderChanges
	case !pl.mode.Enabled():
		return "lanes are switched off"
	}
	return pl.whyUnserved(cp, laneHolders)
}

// whyUnserved returns why the lanes of a co-partitioned set cannot even go on until they are level; "" if they can.
func (pl *Planner) whyUnserved(cp *copartitioned, laneHolders int) string {
	ts := cp.topicSet
	if laneHolders+len(ts.deferred) == 0 && !ts.undecided {
		return "no member is left that can hold lanes"
	}
	for _, key := range cp.keys {
		if r := pl.watcher.refusalAt(key); r != nil && r.blocked {
			return r.Text
		}
		if pl.watcher.denied[topicKey{key.Topic, key.ID}] {
			return "the daemon's user may not read topic " + key.Topic
		}
		if t := pl.lanes.Tables.Of(key.Topic); t.Numbering(pl.group.Name).Exhausted() && !t.MustRelease(pl.group.Name) && pl.highestNumber(ts, key.Topic) >= lane.MaxNumbers {
			return "topic " + key.Topic + " has no lane numbers left"
		}
	}
	return pl.watchdog.restrained(lane.MergeNow, cp.keys...)
}

// MaxPerPartition bounds the lanes of a partition, each of which needs a range of the ownership and a step of the frontier.
func MaxPerPartition(c *kind.Config) int { return min(c.MaxRanges, c.MaxSteps, image.MaxPieces) }

// budget counts the numbers and lanes that a target uses.
type budget struct {
	pl       *Planner
	topicSet *topicSet
	next     map[string]lane.Numbering // by topic
	lanes    map[*copartitioned]int
	// covers has the halves that can get no number, and the finer lanes with numbers that stand in for each.
	covers map[copartitionedRange][]keyrange.Range
}

type copartitionedRange struct {
	cp *copartitioned
	r  keyrange.Range
}

// newBudget counts the present pieces of a topic set. Splits of the last target that no longer fit are called off.
func (pl *Planner) newBudget(ts *topicSet) *budget {
	b := &budget{pl: pl, topicSet: ts, next: make(map[string]lane.Numbering), lanes: make(map[*copartitioned]int), covers: make(map[copartitionedRange][]keyrange.Range)}
	for _, name := range ts.laneTopics {
		b.next[name] = pl.lanes.Tables.Of(name).Numbering(pl.group.Name)
	}
	for _, cp := range ts.copartitions {
		var ranges []keyrange.Range
		for _, p := range cp.pieces {
			ranges = append(ranges, p.Range)
		}
		if len(ranges) > 1 && b.reserve(cp, ranges...) != "" {
			cp.pieces = pl.piecesOf(cp.keys, false)
		}
		b.lanes[cp] = len(cp.pieces)
	}
	return b
}

// reserve counts the numbers of lanes in all topics of a co-partitioned set, or returns the topic that has too few.
func (b *budget) reserve(cp *copartitioned, ranges ...keyrange.Range) (exhausted string) {
	next := make([]lane.Numbering, len(cp.keys))
	for i, key := range cp.keys {
		next[i] = b.next[key.Topic]
		for _, r := range ranges {
			if next[i].Take(lane.Lane{Partition: key.Partition, Range: r}) >= b.topicSet.limitOf(key.Topic) {
				return key.Topic
			}
		}
	}
	for i, key := range cp.keys {
		b.next[key.Topic] = next[i]
	}
	return ""
}

// sparesPool reports whether a piece stays as it is, because its halves have no fixed numbers and it is at most half of a member's share.
func (b *budget) sparesPool(in *lane.Input, cp *copartitioned, r keyrange.Range) bool {
	small := 2*r.Size()*uint64(len(in.Members)) <= keyrange.Whole().Size()*uint64(len(in.Columns))
	return small && b.pooled(cp, r)
}

// pooled reports whether the halves of a piece have no fixed numbers.
func (b *budget) pooled(cp *copartitioned, r keyrange.Range) bool {
	low, high := lane.Halves(r)
	numbering, partition := b.next[cp.keys[0].Topic], cp.keys[0].Partition
	return numbering.Pooled(lane.Lane{Partition: partition, Range: low}) || numbering.Pooled(lane.Lane{Partition: partition, Range: high})
}

// split reserves the halves of a piece, or notes why it cannot.
func (b *budget) split(cp *copartitioned, r keyrange.Range) bool {
	if b.lanes[cp] >= MaxPerPartition(&b.pl.leader.Config) {
		b.pl.note(cp.keys[0].String() + " is not split further: it has " + strconv.Itoa(b.lanes[cp]) +
			" lanes (group.keyrange.max.ranges, group.keyrange.max.steps)")
		return false
	}
	low, high := lane.Halves(r)
	switch topic := b.reserve(cp, low, high); {
	case topic == "":
		b.lanes[cp]++
		return true
	case b.reuse(cp, r):
		return true
	case b.topicSet.limitOf(topic) < lane.MaxNumbers:
		b.pl.note("topic " + topic + " is not split further: a member's client also produces to it, and must keep its partition count; " +
			"give the consumers a client.id of their own")
	default:
		b.pl.note("topic " + topic + " is not split further: it has no partition numbers left for further lanes")
	}
	return false
}

// reuse splits a piece into lanes that have numbers from an earlier split. Only granted lanes are numbered, so its halves may have none.
func (b *budget) reuse(cp *copartitioned, r keyrange.Range) bool {
	low, high := lane.Halves(r)
	lows, highs := b.cover(cp, low), b.cover(cp, high)
	lanes := b.lanes[cp] + len(lows) + len(highs) - max(1, len(b.covers[copartitionedRange{cp, r}]))
	if lows == nil || highs == nil || lanes > MaxPerPartition(&b.pl.leader.Config) {
		return false
	}
	b.lanes[cp] = lanes
	b.covers[copartitionedRange{cp, low}] = lows
	b.covers[copartitionedRange{cp, high}] = highs
	return true
}

// cover returns the coarsest lanes that make up a range and have usable numbers in all topics of a co-partitioned set; nil if there are none.
func (b *budget) cover(cp *copartitioned, r keyrange.Range) []keyrange.Range {
	if !slices.ContainsFunc(cp.keys, func(key layout.Key) bool {
		n, ok := b.next[key.Topic].Known(lane.Lane{Partition: key.Partition, Range: r})
		return !ok || n >= b.topicSet.limitOf(key.Topic)
	}) {
		return []keyrange.Range{r}
	}
	if !lane.Halvable(r) {
		return nil
	}
	low, high := lane.Halves(r)
	if lows := b.cover(cp, low); lows != nil {
		if highs := b.cover(cp, high); highs != nil {
			return append(lows, highs...)
		}
	}
	return nil
}

// substitute replaces the pieces that [budget.reuse] has made by their lanes, and adds the parked ones.
func (b *budget) substitute(cp *copartitioned, pieces []lane.Piece) []lane.Piece {
	out := make([]lane.Piece, 0, len(pieces))
	for _, p := range pieces {
		cover := b.covers[copartitionedRange{cp, p.Range}]
		if cover == nil {
			out = append(out, p)
		}
		for _, r := range cover {
			out = append(out, lane.Piece{Range: r, Owner: p.Owner})
		}
	}
	return cp.withParked(out)
}
