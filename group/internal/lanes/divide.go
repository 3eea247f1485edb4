package lanes

import (
	"slices"
	"strconv"

	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/group/internal/kind"
	"github.com/coordinatord/coordinatord/group/internal/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

// divideClass decides the pieces of a class and their owners, and which columns are to be merged. It leaves topics that stay whole to
// [Planner.spreadWholes].
func (pl *Planner) divideClass(c *class) {
	splits := c.wantsLanes && !c.unsure && !c.undecided && c.laneHolders() > 1 && len(c.laneTopics) > 0
	outsiders := slices.ContainsFunc(c.pool, func(m lane.Member) bool { return pl.host.Owner(m.Worker).noLanes != "" })
	if outsiders || !splits {
		pl.separate(c, outsiders || c.lacksHolders())
	}
	for _, col := range c.columns {
		if c.lacksHolders() && !slices.ContainsFunc(col.keys, pl.hasLanes) {
			col.pieces = pl.piecesOf(col.keys, false) // no merge would undo a split that has not begun
		}
	}
	b := pl.newBudget(c)
	for _, col := range c.columns {
		b.cutOutParks(col)
	}
	c.splits = splits
	if pl.divideByWork(c, b) {
		pl.planMerges(c.columns, len(c.pool), nil, false)
		return
	}
	for _, columns := range pl.divisions(c, outsiders) {
		if c.hasWorkers || slices.ContainsFunc(columns, func(col *column) bool { return len(col.pieces) > 1 || splits && col.crowded && col.splittable }) {
			pl.divideColumns(columns, b, splits)
		}
	}
}

func (c *class) laneHolders() (n int) {
	for _, m := range c.pool {
		n += layout.OneIf(!m.WholeOnly)
	}
	return n
}

// lacksHolders reports whether too few members can hold lanes for a split to be of use.
func (c *class) lacksHolders() bool { return !c.undecided && c.laneHolders() < 2 }

// divideColumns is divideClass for one division.
func (pl *Planner) divideColumns(columns []*column, b *budget, splits bool) {
	c := b.class
	in := lane.Input{Members: pl.poolOf(c, columns), DealOnly: c.unsure || c.undecided && slices.ContainsFunc(columns, (*column).isForced)}
	for _, col := range columns {
		in.Columns = append(in.Columns, lane.Column{Pieces: col.unparked(), Partitions: len(col.keys), Splittable: col.crowded && col.splittable})
	}
	if splits {
		in.MaySplit = func(i int, r keyrange.Range) bool { return !b.sparesPool(&in, columns[i], r) && b.split(columns[i], r) }
	}
	awaited := lane.Divide(&in)
	idle := slices.ContainsFunc(columns, func(col *column) bool { return col.awaitsCommit }) && hasIdle(&in)
	for i, col := range columns {
		col.pieces = b.substitute(col, in.Columns[i].Pieces)
	}
	pl.planMerges(columns, len(in.Members), awaited, idle)
}

// planMerges decides which of the columns that some members share are to be merged. awaited lists those that a member needs whole, and
// idle says that a member has no piece.
func (pl *Planner) planMerges(columns []*column, members int, awaited []int, idle bool) {
	for i, col := range columns {
		col.divided = true
		if !slices.ContainsFunc(col.keys, pl.hasLanes) {
			continue
		}
		c, laneHolders := col.class, col.class.laneHolders()
		col.mustMerge = pl.mustMerge(col, laneHolders)
		col.levels = pl.levels && !c.hasWorkers && pl.whyUnserved(col, laneHolders) == "" // no hold stops a worker
		needless := !col.crowded && !col.hot || c.lacksHolders()
		spare := len(col.pieces) - 2*len(col.parked)
		worn := 4*spare >= 3*(MaxPerPartition(&pl.Config)-2*len(col.parked)) && spare*len(columns) > 8*members && !c.balance.Searching()
		switch due := pl.watchdog.mergeDue(col, needless || worn || pl.hasRetried(col.keys...) || slices.Contains(awaited, i) && !col.forced); {
		case col.mustMerge != "":
			col.wantsMerge = true
		case col.awaitsCommit && (due || idle):
			pl.note(col.keys[0].String() + " is neither split further nor merged until the group has committed an offset of it")
		case due && c.hasWorkers:
			pl.note(col.keys[0].String() + " is not merged while workers share its topic")
		default:
			col.wantsMerge = due && pl.mergesBesideParks(col)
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

// mustMerge returns why the lanes of a column cannot go on; "" if they can.
func (pl *Planner) mustMerge(col *column, laneHolders int) string {
	switch {
	case layout.ReturnsToKafka(pl.Group):
		return "the group returns to Kafka"
	case !pl.mode.Enabled():
		return "lanes are switched off"
	}
	return pl.whyUnserved(col, laneHolders)
}

// whyUnserved returns why the lanes of a column cannot even go on until they are level; "" if they can.
func (pl *Planner) whyUnserved(col *column, laneHolders int) string {
	c := col.class
	if laneHolders+len(c.deferred) == 0 && !c.undecided {
		return "no member is left that can hold lanes"
	}
	for _, key := range col.keys {
		if r := pl.watcher.refusalAt(key); r != nil && r.blocked {
			return r.Text
		}
		if pl.watcher.denied[topicKey{key.Topic, key.ID}] {
			return "the daemon's user may not read topic " + key.Topic
		}
		if t := pl.Tables.Of(key.Topic); t.Numbering(pl.Name).Exhausted() && !t.MustRelease(pl.Name) && pl.highestNumber(c, key.Topic) >= lane.MaxNumbers {
			return "topic " + key.Topic + " has no lane numbers left"
		}
	}
	return pl.watchdog.restrained(lane.MergeNow, col.keys...)
}

// MaxPerPartition bounds the lanes of a partition, each of which needs a range of the ownership and a step of the frontier.
func MaxPerPartition(c *kind.Config) int { return min(c.MaxRanges, c.MaxSteps, image.MaxPieces) }

// budget counts the numbers and lanes that a target uses.
type budget struct {
	pl    *Planner
	class *class
	next  map[string]lane.Numbering // by topic
	lanes map[*column]int
	// covers has the halves that can get no number, and the finer lanes with numbers that stand in for each.
	covers map[columnRange][]keyrange.Range
}

type columnRange struct {
	col *column
	r   keyrange.Range
}

// newBudget counts the present pieces of a class. Splits of the last target that no longer fit are called off.
func (pl *Planner) newBudget(c *class) *budget {
	b := &budget{pl: pl, class: c, next: make(map[string]lane.Numbering), lanes: make(map[*column]int), covers: make(map[columnRange][]keyrange.Range)}
	for _, name := range c.laneTopics {
		b.next[name] = pl.Tables.Of(name).Numbering(pl.Name)
	}
	for _, col := range c.columns {
		var ranges []keyrange.Range
		for _, p := range col.pieces {
			ranges = append(ranges, p.Range)
		}
		if len(ranges) > 1 && b.reserve(col, ranges...) != "" {
			col.pieces = pl.piecesOf(col.keys, false)
		}
		b.lanes[col] = len(col.pieces)
	}
	return b
}

// reserve counts the numbers of lanes in all topics of a column, or returns the topic that has too few.
func (b *budget) reserve(col *column, ranges ...keyrange.Range) (exhausted string) {
	next := make([]lane.Numbering, len(col.keys))
	for i, key := range col.keys {
		next[i] = b.next[key.Topic]
		for _, r := range ranges {
			if next[i].Take(lane.Lane{Partition: key.Partition, Range: r}) >= b.class.limitOf(key.Topic) {
				return key.Topic
			}
		}
	}
	for i, key := range col.keys {
		b.next[key.Topic] = next[i]
	}
	return ""
}

// sparesPool reports whether a piece stays as it is, because its halves have no fixed numbers and it is at most half of a member's share.
func (b *budget) sparesPool(in *lane.Input, col *column, r keyrange.Range) bool {
	small := 2*r.Size()*uint64(len(in.Members)) <= keyrange.Whole().Size()*uint64(len(in.Columns))
	return small && b.pooled(col, r)
}

// pooled reports whether the halves of a piece have no fixed numbers.
func (b *budget) pooled(col *column, r keyrange.Range) bool {
	low, high := lane.Halves(r)
	numbering, partition := b.next[col.keys[0].Topic], col.keys[0].Partition
	return numbering.Pooled(lane.Lane{Partition: partition, Range: low}) || numbering.Pooled(lane.Lane{Partition: partition, Range: high})
}

// split reserves the halves of a piece, or notes why it cannot.
func (b *budget) split(col *column, r keyrange.Range) bool {
	if b.lanes[col] >= MaxPerPartition(&b.pl.Config) {
		b.pl.note(col.keys[0].String() + " is not split further: it has " + strconv.Itoa(b.lanes[col]) +
			" lanes (group.keyrange.max.ranges, group.keyrange.max.steps)")
		return false
	}
	low, high := lane.Halves(r)
	switch topic := b.reserve(col, low, high); {
	case topic == "":
		b.lanes[col]++
		return true
	case b.reuse(col, r):
		return true
	case b.class.limitOf(topic) < lane.MaxNumbers:
		b.pl.note("topic " + topic + " is not split further: a member's client also produces to it, and must keep its partition count; " +
			"give the consumers a client.id of their own")
	default:
		b.pl.note("topic " + topic + " is not split further: it has no partition numbers left for further lanes")
	}
	return false
}

// reuse splits a piece into lanes that have numbers from an earlier split. Only granted lanes are numbered, so its halves may have none.
func (b *budget) reuse(col *column, r keyrange.Range) bool {
	low, high := lane.Halves(r)
	lows, highs := b.cover(col, low), b.cover(col, high)
	lanes := b.lanes[col] + len(lows) + len(highs) - max(1, len(b.covers[columnRange{col, r}]))
	if lows == nil || highs == nil || lanes > MaxPerPartition(&b.pl.Config) {
		return false
	}
	b.lanes[col] = lanes
	b.covers[columnRange{col, low}] = lows
	b.covers[columnRange{col, high}] = highs
	return true
}

// cover returns the coarsest lanes that make up a range and have usable numbers in all topics of a column; nil if there are none.
func (b *budget) cover(col *column, r keyrange.Range) []keyrange.Range {
	if !slices.ContainsFunc(col.keys, func(key layout.Key) bool {
		n, ok := b.next[key.Topic].Known(lane.Lane{Partition: key.Partition, Range: r})
		return !ok || n >= b.class.limitOf(key.Topic)
	}) {
		return []keyrange.Range{r}
	}
	if !lane.Halvable(r) {
		return nil
	}
	low, high := lane.Halves(r)
	if lows := b.cover(col, low); lows != nil {
		if highs := b.cover(col, high); highs != nil {
			return append(lows, highs...)
		}
	}
	return nil
}

// substitute replaces the pieces that [budget.reuse] has made by their lanes, and adds the parked ones.
func (b *budget) substitute(col *column, pieces []lane.Piece) []lane.Piece {
	out := make([]lane.Piece, 0, len(pieces))
	for _, p := range pieces {
		cover := b.covers[columnRange{col, p.Range}]
		if cover == nil {
			out = append(out, p)
		}
		for _, r := range cover {
			out = append(out, lane.Piece{Range: r, Owner: p.Owner})
		}
	}
	return col.withParked(out)
}
