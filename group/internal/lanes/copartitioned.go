package lanes

import (
	"cmp"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/group/internal/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

// Any topic of a subscription may be the only busy one, so each is divided among all members by itself. Topics of one size are joined, which
// does the same. The assignor range promises that; under the others a partition is joined only while it costs no member its work.

// newClass lays out the columns of a cohort, with their present pieces.
func (pl *Planner) newClass(co *cohort, p *layout.Plan) *class {
	c := &class{cohort: co, wantsLanes: co.crowded && pl.mode.Enabled()}
	for _, i := range co.subscribers {
		c.members, c.hasWorkers = append(c.members, pl.host.Members()[i]), c.hasWorkers || !pl.host.Members()[i].Plain
	}
	c.unsure = pl.awaitsFirstLookups(c)
	type place struct{ size, partition int32 }
	var places []place
	joined := make(map[place][]layout.Key)
	for _, t := range co.topics {
		for n := range t.Partitions {
			key, at := layout.NewKey(t.Name, t.ID, n), place{t.Partitions, n}
			if _, planned := p.Index[key]; !planned {
				continue
			}
			if joined[at] == nil {
				places = append(places, at)
			}
			joined[at] = append(joined[at], key)
		}
	}
	for _, at := range places {
		col := column{class: c, size: int(at.size), crowded: co.crowded && c.wantsLanes}
		if co.joins {
			pl.addPromised(col, joined[at])
		} else {
			pl.addUnpromised(col, joined[at])
		}
	}
	pl.prepareFirstSplit(c)
	slices.Sort(c.laneTopics)
	c.laneTopics = slices.Compact(c.laneTopics)
	return c
}

// firstLookupsWithin bounds the time for which a topic without a result holds the others back.
const firstLookupsWithin = 5 * time.Second

// awaitsFirstLookups reports whether a new leader has yet to learn which of the topics of a class can be split.
func (pl *Planner) awaitsFirstLookups(c *class) bool {
	if !c.wantsLanes || !c.crowded || len(c.topics) < 2 || pl.Now >= pl.since+firstLookupsWithin {
		return false
	}
	for _, t := range c.topics {
		denied, known := pl.watcher.denied[topicKey{t.Name, t.ID}]
		for n := int32(0); known && !denied && pl.Config.Lanes.Inspects && n < t.Partitions; n++ {
			key := layout.NewKey(t.Name, t.ID, n)
			known = pl.hasLanes(key) || pl.watcher.watchAt(key) != nil && pl.watcher.watchAt(key).looked
		}
		if !known {
			pl.replanBy(pl.since + firstLookupsWithin)
			return true
		}
	}
	return false
}

// addPromised adds partitions whose keys must meet at one member. One that cannot be split keeps all whole, unless another is split already,
// or has to be.
func (pl *Planner) addPromised(like column, keys []layout.Key) {
	mayCut := func(key layout.Key) bool { // a partition with a doubted commit has to be granted whole first
		return pl.hasCommit(key) && (pl.watcher.watchAt(key) == nil || pl.watcher.watchAt(key).claim.state != claimDoubted) && !pl.awaitsStaleReaders(key.Topic)
	}
	forced := slices.ContainsFunc(keys, func(key layout.Key) bool { return pl.forcesLanes(key) && mayCut(key) })
	split := forced || slices.ContainsFunc(keys, pl.hasLanes)
	pl.addJoined(like, keys, func(key layout.Key) bool {
		return !split || pl.hasLanes(key) || forced && mayCut(key) || pl.splittable(like.class, key)
	})
}

// addUnpromised joins those of some partitions that can be split, if their lanes can suffice for all members.
func (pl *Planner) addUnpromised(like column, keys []layout.Key) {
	c := like.class
	lanes := min(pl.Config.MaxOwners, MaxPerPartition(&pl.Config))
	anyCommitted := slices.ContainsFunc(keys, pl.hasCommit)
	if !anyCommitted && pl.awaitsCommit(keys) {
		lanes = len(pl.piecesOf(keys, true))
	}
	cutForPark := func(key layout.Key) bool { return pl.partitionOf(key).HasParks() || pl.hasRetried(key) }
	follows := func(key layout.Key) bool {
		return pl.splittable(c, key) && (!anyCommitted || !pl.lacksCommit(key, true)) && !cutForPark(key)
	}
	if like.crowded && c.owners <= like.size*lanes && slices.ContainsFunc(keys, follows) && (len(keys) == 1 || len(pl.piecesOf(keys, true)) <= MaxPerPartition(&pl.Config)) {
		pl.addJoined(like, keys, follows)
		return
	}
	anyFollows := like.crowded && slices.ContainsFunc(keys, follows)
	for _, key := range keys {
		like.detached = anyFollows && !follows(key) || like.crowded && len(keys) > 1 && cutForPark(key)
		pl.addColumn(like, key)
	}
}

// addJoined adds one column for the partitions that follow, of which there must be one, and a detached one for each other.
func (pl *Planner) addJoined(like column, keys []layout.Key, follows func(layout.Key) bool) {
	var joined []layout.Key
	detached := like
	detached.detached = true
	for _, key := range keys {
		if follows(key) {
			joined = append(joined, key)
		} else {
			pl.addColumn(detached, key)
		}
	}
	pl.addColumn(like, joined...)
}

func (pl *Planner) addColumn(col column, keys ...layout.Key) {
	c := col.class
	col.keys, col.awaitsCommit = keys, pl.awaitsCommit(keys)
	col.hot = !col.crowded && pl.isHot(c, keys...)
	c.wantsLanes = c.wantsLanes || col.hot
	wanted := col.crowded || col.hot
	col.splittable = wanted && !col.awaitsCommit
	for _, key := range keys {
		col.splittable = wanted && pl.splittable(c, key) && col.splittable // each notes its reason
	}
	col.forced = slices.ContainsFunc(keys, pl.forcesLanes)
	laned := col.splittable || col.forced || slices.ContainsFunc(keys, pl.hasLanes)
	col.pieces = pl.piecesOf(keys, laned)
	for i := 0; laned && i < len(keys); i++ {
		c.laneTopics = append(c.laneTopics, keys[i].Topic)
	}
	c.columns = append(c.columns, &col)
}

// awaitsCommit reports whether a column was split without a commit, and still has none. Its members would apply their reset policy to each
// new number.
func (pl *Planner) awaitsCommit(keys []layout.Key) bool {
	anyCommitted := slices.ContainsFunc(keys, pl.hasCommit)
	return slices.ContainsFunc(keys, func(key layout.Key) bool { return pl.lacksCommit(key, anyCommitted) })
}

// lacksCommit is awaitsCommit for one partition. While it is empty, it follows a joined one that has a commit, which it would otherwise hold
// back for good.
func (pl *Planner) lacksCommit(key layout.Key, joinedCommitted bool) bool {
	w := pl.watcher.watchAt(key)
	return pl.hasLanes(key) && !pl.hasCommit(key) && (!joinedCommitted || w == nil || !w.empty)
}

// separate replaces joined columns by one for each partition, unless they are promised: all of them, or those that are whole.
func (pl *Planner) separate(c *class, all bool) {
	if c.joins {
		return
	}
	columns, laneTopics := c.columns, c.laneTopics
	c.columns = nil
	for _, col := range columns {
		if len(col.keys) == 1 || !all && len(col.pieces) > 1 {
			c.columns = append(c.columns, col)
			continue
		}
		for _, key := range col.keys {
			pl.addColumn(*col, key)
		}
	}
	c.laneTopics = laneTopics
}

// divisions groups the columns whose pieces are weighed against one another. Workers have shares of all topics together. So have the members
// if some are outside the scope, since each of those needs a whole partition of any topic.
func (pl *Planner) divisions(c *class, outsiders bool) [][]*column {
	type division struct {
		size  int
		topic string
	}
	return groupBy(c.columns, func(col *column) division {
		switch {
		case c.hasWorkers, outsiders && (col.crowded && col.splittable || len(col.pieces) > 1):
			return division{}
		case col.detached:
			return division{topic: col.keys[0].Topic}
		}
		return division{size: col.size}
	})
}

// groupBy returns the columns with equal keys, in the order of the first of each.
func groupBy[K comparable](columns []*column, groupOf func(*column) K) (groups [][]*column) {
	index := make(map[K]int)
	for _, col := range columns {
		key := groupOf(col)
		if _, ok := index[key]; !ok {
			index[key] = len(groups)
			groups = append(groups, nil)
		}
		groups[index[key]] = append(groups[index[key]], col)
	}
	return groups
}

// poolOf returns the members that share some columns. If there are too few places, they go to the owners, and then to idle members.
func (pl *Planner) poolOf(c *class, columns []*column) []lane.Member {
	places := len(columns) * max(1, pl.Config.MaxOwners)
	if len(c.pool) <= places || len(columns) == len(c.columns) {
		return c.pool
	}
	rank := make(map[keyrange.Worker]int)
	eachOwner(c.columns, func(w keyrange.Worker) { rank[w] = 1 })
	eachOwner(columns, func(w keyrange.Worker) { rank[w] = -1 })
	pool := slices.Clone(c.pool)
	slices.SortStableFunc(pool, func(a, b lane.Member) int { return cmp.Compare(rank[a.Worker], rank[b.Worker]) })
	var placed []lane.Member
	for _, m := range pool {
		if places > 0 || m.WholeOnly {
			placed = append(placed, m)
			places -= layout.OneIf(!m.WholeOnly)
		}
	}
	return placed
}

func eachOwner(columns []*column, f func(keyrange.Worker)) {
	for _, col := range columns {
		for _, p := range col.pieces {
			f(p.Owner)
		}
	}
}

// spreadWholes gives owners to the columns of all classes that no division has. Topics without any commit are likely to be quiet, and come
// last.
func (pl *Planner) spreadWholes() {
	loads := make(map[keyrange.Worker]int)
	var columns []*column
	for _, c := range pl.classes {
		for _, col := range c.columns {
			if mb := pl.host.Owner(col.pieces[0].Owner); col.divided || mb != nil && c.unsure && slices.Contains(c.members, mb) {
				eachOwner([]*column{col}, func(w keyrange.Worker) { loads[w] = 1 })
			} else {
				columns = append(columns, col)
			}
		}
	}
	var committed, uncommitted [][]*column
	for _, topic := range groupBy(columns, func(col *column) string { return col.keys[0].Topic }) {
		if slices.ContainsFunc(topic, func(col *column) bool { return slices.ContainsFunc(col.keys, pl.hasCommit) }) {
			committed = append(committed, topic)
		} else {
			uncommitted = append(uncommitted, topic)
		}
	}
	spreadTopics(committed, loads)
	spreadTopics(uncommitted, loads)
}

func spreadTopics(topics [][]*column, loads map[keyrange.Worker]int) {
	wholes := make([]lane.Wholes, len(topics))
	for i, columns := range topics {
		t, c := &wholes[i], columns[0].class
		t.Load = len(columns[0].keys)
		eachOwner(columns, func(w keyrange.Worker) { t.Owners = append(t.Owners, w) })
		for _, mb := range c.members {
			t.Members = append(t.Members, mb.Workers[0].Number)
		}
	}
	lane.AssignWholes(wholes, loads)
	for i, columns := range topics {
		for k, col := range columns {
			col.pieces[0].Owner = wholes[i].Owners[k]
		}
	}
}

// awaitsStaleReaders reports whether a recreated topic has to stay whole for now, and notes why.
func (pl *Planner) awaitsStaleReaders(topic string) bool {
	why := pl.Tables.Of(topic).WhyNoLanes()
	if why != "" {
		pl.note(why)
		pl.replanBy(pl.Now + layout.LookupInterval)
	}
	return why != ""
}
