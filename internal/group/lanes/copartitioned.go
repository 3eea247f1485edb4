package lanes

import (
	"cmp"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

// This file decides which partitions are cut alike and go to the same members. Such partitions form a co-partitioned set, and are called
// joined. There are two reasons to join partitions of the same number, in topics with the same partition count:
//
//   - The assignor range promises that they go to the same member, and applications rely on that to join records by key.
//   - Any topic of a subscription may be the only busy one, so each topic has to be divided among all members by itself. Joining does that
//     for several topics at once. Without the promise, partitions are joined only while that costs no member its work.
//
// For example, four members with the assignor range read orders and payments, which have 2 partitions each. There are two sets: partition 0
// of both topics, and partition 1 of both. Each set is halved, so one member gets the lower half of the keys of both orders-0 and
// payments-0. Now a release adds refunds, whose 2 partitions have records but no commit, and so cannot be split. refunds-0 becomes a
// detached set of its own. Until it can follow, one member gets it together with all lanes of orders-0 and payments-0 (gather.go).
//
// For each target, newTopicSet takes these steps:
//
//  1. It collects the partitions that have the same number and the same partition count.
//  2. addPromised or addUnpromised decides which of them are joined, and which are detached.
//  3. addCopartitioned finds out whether each set may be split, and takes its present pieces and owners.
//
// The rest of the file serves the division: separate undoes joins that are not promised, divisions and poolOf say which sets are shared
// among which members, and spreadWholes gives owners to the sets that remain.
//
// The invariants are:
//
//   - Each partition of the topic set that the plan has is in exactly one set, and no set is empty.
//   - The partitions of a set share one list of pieces. So the set is split for load only if each of its partitions may be.
//   - separate never parts partitions that are promised to stay together.
//   - The sets are built anew for each target. Their pieces are remembered by partition.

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
			known = pl.hasLanes(key) || pl.watcher.watchAt(key) != nil && len(pl.watcher.watchAt(key).ends) > 0
		}
		if !known {
			pl.replanBy(pl.since + firstLookupsWithin)
			return true
		}
	}
	return false
}

// addPromised adds partitions whose keys must meet at one member. like has the fields that the new sets begin with.
//
// While all are whole they form one set, so one that cannot be split keeps the others whole too. Once any is split, or has to be for a
// parked key or a probe, those that cannot follow are detached. If the daemon may not read one of them, that one cannot follow at all, so
// the others are marked to be merged.
func (pl *Planner) addPromised(like copartitioned, keys []layout.Key) {
	denied := func(key layout.Key) bool { return pl.watcher.denied[topicKey{key.Topic, key.ID}] }
	like.besideDenied = slices.ContainsFunc(keys, denied)
	// A partition whose commit is not found in the log has to be granted whole first, so that its member commits again.
	mayCut := func(key layout.Key) bool {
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

// addUnpromised adds partitions whose keys need not meet. It joins those that can be split, if the topics are crowded and the joined sets
// can have a lane for each member. Otherwise each partition becomes a set of its own. A partition that is cut for a parked key is never
// joined, since the others would have to be cut like it.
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

// addJoined adds one co-partitioned set for the partitions for which follows holds, and a detached set for each of the others. follows must
// hold for at least one.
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
		// splittable is called for every partition, also after one has failed, so that each adds its note.
		cp.splittable = wanted && pl.splittable(ts, key) && cp.splittable
	}
	cp.forced = slices.ContainsFunc(keys, pl.forcesLanes)
	laned := cp.splittable || cp.forced || slices.ContainsFunc(keys, pl.hasLanes)
	cp.pieces = pl.piecesOf(keys, laned)
	for i := 0; laned && i < len(keys); i++ {
		ts.laneTopics = append(ts.laneTopics, keys[i].Topic)
	}
	ts.copartitions = append(ts.copartitions, &cp)
}

// awaitsCommit reports whether a co-partitioned set was split without a commit, and still has none. Its lanes must then stay as they are,
// because its members would apply their reset policy to each new number.
func (pl *Planner) awaitsCommit(keys []layout.Key) bool {
	anyCommitted := slices.ContainsFunc(keys, pl.hasCommit)
	return slices.ContainsFunc(keys, func(key layout.Key) bool { return pl.lacksCommit(key, anyCommitted) })
}

// lacksCommit is awaitsCommit for one partition. An empty partition does not count if a joined one has a commit. It may never get a record
// to commit, and would then keep the joined partition from being split for good.
func (pl *Planner) lacksCommit(key layout.Key, joinedCommitted bool) bool {
	w := pl.watcher.watchAt(key)
	return pl.hasLanes(key) && !pl.hasCommit(key) && (!joinedCommitted || w == nil || !w.empty)
}

// separate replaces each set of several partitions by one set for each partition, so that they can go to different members. Unless all is
// set, it leaves the sets that are split. It does nothing if the assignor promises to keep partitions together.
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

// divisions groups the co-partitioned sets that are shared out together. Usually those are the sets of the topics with one partition count,
// and the detached sets of each topic are apart. With workers, all sets are shared out together. outsiders says that some members can hold
// no lanes. The sets that are or may be split then go together too, since such a member needs a whole partition, of whichever topic.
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

// spreadWholes gives owners to the co-partitioned sets that no division has covered, across all topic sets. Topics without any commit are
// likely to be quiet. They come last, so that the others are spread evenly first.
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
