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

// newTopicSet lays out the co-partitioned sets of a cohort, with their present pieces.
func (pl *Planner) newTopicSet(co *cohort, p *layout.Plan) *topicSet {
	ts := &topicSet{cohort: co, wantsLanes: co.crowded && pl.mode.Enabled()}
	for _, i := range co.subscribers {
		ts.members, ts.hasWorkers = append(ts.members, pl.host.Members()[i]), ts.hasWorkers || !pl.host.Members()[i].Plain
	}
	ts.unsure = pl.awaitsFirstLookups(ts)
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
		cp := copartitioned{topicSet: ts, size: int(at.size), crowded: co.crowded && ts.wantsLanes}
		if co.joins {
			pl.addPromised(cp, joined[at])
		} else {
			pl.addUnpromised(cp, joined[at])
		}
	}
	pl.prepareFirstSplit(ts)
	slices.Sort(ts.laneTopics)
	ts.laneTopics = slices.Compact(ts.laneTopics)
	return ts
}

// firstLookupsWithin bounds the time for which a topic without a result holds the others back.
const firstLookupsWithin = 5 * time.Second

// awaitsFirstLookups reports whether a new leader has yet to learn which of the topics of a topic set can be split.
func (pl *Planner) awaitsFirstLookups(ts *topicSet) bool {
	if !ts.wantsLanes || !ts.crowded || len(ts.topics) < 2 || pl.leader.Now >= pl.since+firstLookupsWithin {
		return false
	}
	for _, t := range ts.topics {
		denied, known := pl.watcher.denied[topicKey{t.Name, t.ID}]
		for n := int32(0); known && !denied && pl.leader.Config.Lanes.Inspects && n < t.Partitions; n++ {
			key := layout.NewKey(t.Name, t.ID, n)
			known = pl.hasLanes(key) || pl.watcher.watchAt(key) != nil && pl.watcher.watchAt(key).checked
		}
		if !known {
			pl.replanBy(pl.since + firstLookupsWithin)
			return true
		}
	}
	return false
}

// addPromised adds partitions whose keys must meet at one member. One that cannot be split keeps all whole, unless another is split already,
// or has to be. Beside one that the daemon may not read, the others are merged.
func (pl *Planner) addPromised(like copartitioned, keys []layout.Key) {
	denied := func(key layout.Key) bool { return pl.watcher.denied[topicKey{key.Topic, key.ID}] }
	like.besideDenied = slices.ContainsFunc(keys, denied)
	mayCut := func(key layout.Key) bool { // a partition with a doubted commit has to be granted whole first
		return pl.hasCommit(key) && (pl.watcher.watchAt(key) == nil || pl.watcher.watchAt(key).claim.state != claimDoubted) &&
			!denied(key) && !pl.awaitsStaleReaders(key.Topic)
	}
	forced := slices.ContainsFunc(keys, func(key layout.Key) bool { return pl.forcesLanes(key) && mayCut(key) })
	split := forced || slices.ContainsFunc(keys, pl.hasLanes)
	ts, first := like.topicSet, len(like.topicSet.copartitions)
	pl.addJoined(like, keys, func(key layout.Key) bool {
		return !split || pl.hasLanes(key) || forced && mayCut(key) || pl.splittable(ts, key)
	})
	ts.addGathering(ts.copartitions[first:])
}

// addUnpromised joins those of some partitions that can be split, if their lanes can suffice for all members.
func (pl *Planner) addUnpromised(like copartitioned, keys []layout.Key) {
	ts := like.topicSet
	lanes := min(pl.leader.Config.MaxOwners, MaxPerPartition(&pl.leader.Config))
	anyCommitted := slices.ContainsFunc(keys, pl.hasCommit)
	if !anyCommitted && pl.awaitsCommit(keys) {
		lanes = len(pl.piecesOf(keys, true))
	}
	cutForPark := func(key layout.Key) bool { return pl.partitionOf(key).HasParks() || pl.hasRetried(key) }
	follows := func(key layout.Key) bool {
		return pl.splittable(ts, key) && (!anyCommitted || !pl.lacksCommit(key, true)) && !cutForPark(key)
	}
	if like.crowded && ts.owners <= like.size*lanes && slices.ContainsFunc(keys, follows) && (len(keys) == 1 || len(pl.piecesOf(keys, true)) <= MaxPerPartition(&pl.leader.Config)) {
		pl.addJoined(like, keys, follows)
		return
	}
	anyFollows := like.crowded && slices.ContainsFunc(keys, follows)
	for _, key := range keys {
		like.detached = anyFollows && !follows(key) || like.crowded && len(keys) > 1 && cutForPark(key)
		pl.addCopartitioned(like, key)
	}
}

// addJoined adds one co-partitioned set for the partitions that follow, of which there must be one, and a detached one for each other.
func (pl *Planner) addJoined(like copartitioned, keys []layout.Key, follows func(layout.Key) bool) {
	var joined []layout.Key
	detached := like
	detached.detached = true
	for _, key := range keys {
		if follows(key) {
			joined = append(joined, key)
		} else {
			pl.addCopartitioned(detached, key)
		}
	}
	pl.addCopartitioned(like, joined...)
}

func (pl *Planner) addCopartitioned(cp copartitioned, keys ...layout.Key) {
	ts := cp.topicSet
	cp.keys, cp.awaitsCommit = keys, pl.awaitsCommit(keys)
	cp.hot = !cp.crowded && pl.isHot(ts, keys...)
	ts.wantsLanes = ts.wantsLanes || cp.hot
	wanted := cp.crowded || cp.hot
	cp.splittable = wanted && !cp.awaitsCommit && !cp.besideDenied
	for _, key := range keys {
		cp.splittable = wanted && pl.splittable(ts, key) && cp.splittable // each notes its reason
	}
	cp.forced = slices.ContainsFunc(keys, pl.forcesLanes)
	laned := cp.splittable || cp.forced || slices.ContainsFunc(keys, pl.hasLanes)
	cp.pieces = pl.piecesOf(keys, laned)
	for i := 0; laned && i < len(keys); i++ {
		ts.laneTopics = append(ts.laneTopics, keys[i].Topic)
	}
	ts.copartitions = append(ts.copartitions, &cp)
}

// awaitsCommit reports whether a co-partitioned set was split without a commit, and still has none. Its members would apply their reset
// policy to each new number.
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

// separate replaces joined co-partitioned sets by one for each partition, unless they are promised: all of them, or those that are whole.
func (pl *Planner) separate(ts *topicSet, all bool) {
	if ts.joins {
		return
	}
	copartitions, laneTopics := ts.copartitions, ts.laneTopics
	ts.copartitions = nil
	for _, cp := range copartitions {
		if len(cp.keys) == 1 || !all && len(cp.pieces) > 1 {
			ts.copartitions = append(ts.copartitions, cp)
			continue
		}
		for _, key := range cp.keys {
			pl.addCopartitioned(*cp, key)
		}
	}
	ts.laneTopics = laneTopics
}

// divisions groups the co-partitioned sets whose pieces are weighed against one another. Workers have shares of all topics together. So have
// the members if some are outside the scope, since each of those needs a whole partition of any topic.
func (pl *Planner) divisions(ts *topicSet, outsiders bool) [][]*copartitioned {
	type division struct {
		size  int
		topic string
	}
	return groupBy(ts.copartitions, func(cp *copartitioned) division {
		switch {
		case ts.hasWorkers, outsiders && (cp.crowded && cp.splittable || len(cp.pieces) > 1):
			return division{}
		case cp.detached:
			return division{topic: cp.keys[0].Topic}
		}
		return division{size: cp.size}
	})
}

// groupBy returns the co-partitioned sets with equal keys, in the order of the first of each.
func groupBy[K comparable](copartitions []*copartitioned, groupOf func(*copartitioned) K) (groups [][]*copartitioned) {
	index := make(map[K]int)
	for _, cp := range copartitions {
		key := groupOf(cp)
		if _, ok := index[key]; !ok {
			index[key] = len(groups)
			groups = append(groups, nil)
		}
		groups[index[key]] = append(groups[index[key]], cp)
	}
	return groups
}

// poolOf returns the members that share some co-partitioned sets. If there are too few places, they go to the owners, and then to idle members.
func (pl *Planner) poolOf(ts *topicSet, copartitions []*copartitioned) []lane.Member {
	places := len(copartitions) * max(1, pl.leader.Config.MaxOwners)
	if len(ts.pool) <= places || len(copartitions) == len(ts.copartitions) {
		return ts.pool
	}
	rank := make(map[keyrange.Worker]int)
	eachOwner(ts.copartitions, func(w keyrange.Worker) { rank[w] = 1 })
	eachOwner(copartitions, func(w keyrange.Worker) { rank[w] = -1 })
	pool := slices.Clone(ts.pool)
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

func eachOwner(copartitions []*copartitioned, f func(keyrange.Worker)) {
	for _, cp := range copartitions {
		for _, p := range cp.pieces {
			f(p.Owner)
		}
	}
}

// spreadWholes gives owners to the co-partitioned sets of all topic sets that no division has. Topics without any commit are likely to be
// quiet, and come last.
func (pl *Planner) spreadWholes() {
	loads := make(map[keyrange.Worker]int)
	var copartitions []*copartitioned
	for _, ts := range pl.topicSets {
		for _, cp := range ts.copartitions {
			if mb := pl.host.Owner(cp.pieces[0].Owner); cp.divided || mb != nil && ts.unsure && slices.Contains(ts.members, mb) {
				eachOwner([]*copartitioned{cp}, func(w keyrange.Worker) { loads[w] = 1 })
			} else {
				copartitions = append(copartitions, cp)
			}
		}
	}
	var committed, uncommitted [][]*copartitioned
	for _, topic := range groupBy(copartitions, func(cp *copartitioned) string { return cp.keys[0].Topic }) {
		if slices.ContainsFunc(topic, func(cp *copartitioned) bool { return slices.ContainsFunc(cp.keys, pl.hasCommit) }) {
			committed = append(committed, topic)
		} else {
			uncommitted = append(uncommitted, topic)
		}
	}
	spreadTopics(committed, loads)
	spreadTopics(uncommitted, loads)
}

func spreadTopics(topics [][]*copartitioned, loads map[keyrange.Worker]int) {
	wholes := make([]lane.Wholes, len(topics))
	for i, copartitions := range topics {
		t, ts := &wholes[i], copartitions[0].topicSet
		t.Load = len(copartitions[0].keys)
		eachOwner(copartitions, func(w keyrange.Worker) { t.Owners = append(t.Owners, w) })
		for _, mb := range ts.members {
			t.Members = append(t.Members, mb.Workers[0].Number)
		}
	}
	lane.AssignWholes(wholes, loads)
	for i, copartitions := range topics {
		for k, cp := range copartitions {
			cp.pieces[0].Owner = wholes[i].Owners[k]
		}
	}
}

// awaitsStaleReaders reports whether a recreated topic has to stay whole for now, and notes why.
func (pl *Planner) awaitsStaleReaders(topic string) bool {
	why := pl.lanes.Tables.Of(topic).WhyNoLanes()
	if why != "" {
		pl.note(why)
		pl.replanBy(pl.leader.Now + layout.LookupInterval)
	}
	return why != ""
}
