package coordinator

import (
	"math"
	"slices"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/view"
)

// A topic and its views are names for the same records, and on Kafka a group has one position in them. So the latest commit of a key
// counts, under whichever name it was made. Only a member that reads two names at once wants each record twice, and keeps them apart.

// topicNames is a copy of the offsets that a group has under the names of one topic. The first is the topic's own.
type topicNames []*topicName

type topicName struct {
	*view.View                  // the topic itself is a view of factor 1
	commits    []commit         // by partition; nil: the group has none
	apart      image.Subscribed // the names that are read beside this one
	unread     bool             // the members read the topic, but only under other names
	parked     bool             // its offsets lead to parked records, and must stay
	unstable   func(topic string, partition int32) bool
}

type commit struct {
	image.OffsetPartition
	time  int64 // Unix milliseconds
	valid bool
	empty bool // no client has made it: it only says that the partition has no earlier record
}

// position is where a group resumes a partition, if its own offset does not say so.
type position struct {
	image.OffsetPartition
	replaces int64 // the stored offset; -1: none
	since    int64 // the time of the oldest commit that counts
	known    bool  // all its keys have a commit; otherwise the offset is 0
	uneven   bool  // some of its keys are further
	unstable bool  // an open transaction may change it
}

// namedPosition is the position of a partition of a name.
type namedPosition struct {
	position
	of *topicName
}

// namesOf copies a group's offsets of a topic and its views. wanted are listed even without offsets, and onKafka count as the latest
// commits. It returns nil unless one name could take offsets from another.
func namesOf(st *image.State, views *view.Image, group string, topic Topic, wanted []string, onKafka []image.OffsetTopic) topicNames {
	im := st.Group(group)
	if st.App(group) != nil { // its tasks read a view under the topic's name
		return nil
	}
	if im == nil {
		im = &image.Group{}
	}
	all := topicNames{{View: view.Whole(topic.Name, topic.Partitions), parked: im.HasParks()}}
	all[0].ID, all[0].TopicID = topic.ID, topic.ID
	used := func(name string) bool {
		return len(im.OffsetsNamed(name)) > 0 || slices.Contains(wanted, name) || im.Staged != nil
	}
	for _, v := range views.Of(topic.Name) {
		if v.TopicID == topic.ID && used(v.Name) {
			all = append(all, &topicName{View: &v})
			all[0].Partitions = max(all[0].Partitions, v.RealPartitions()) // the cache may be behind
		}
	}
	taken := slices.IndexFunc(onKafka, func(t image.OffsetTopic) bool { return t.Name == topic.Name })
	if len(all) == 1 || len(all) == 2 && !used(topic.Name) && taken < 0 {
		return nil
	}
	subscribed, unstable := im.Subscribed(), im.Unstable()
	reads := !subscribed.Unknown && slices.ContainsFunc(all, func(n *topicName) bool { return subscribed.Has(n.Name) })
	for _, n := range all {
		n.apart, n.unread, n.unstable = im.SubscribedWith(n.Name), reads && !subscribed.Has(n.Name), unstable
		n.copyOffsets(im, all[0])
	}
	for i := 0; taken >= 0 && i < len(onKafka[taken].Partitions); i++ {
		all[0].put(commit{OffsetPartition: onKafka[taken].Partitions[i], time: math.MaxInt64, valid: true})
	}
	return all
}

// copyOffsets must be called for the topic first.
func (n *topicName) copyOffsets(im *image.Group, topic *topicName) {
	for _, offsets := range im.OffsetsNamed(n.Name) {
		if offsets.ID != n.ID && offsets.ID != (image.TopicID{}) {
			continue
		}
		offsets.Each(func(partition int32, o image.Offset) {
			metadata, _ := offsets.Extra(o)
			c := commit{
				time: o.CommitTime, valid: o.Offset >= 0,
				Partition: partition, LeaderEpoch: o.Epoch, Offset: o.Offset, Metadata: metadata,
			}
			a := offsets.Advance(o)
			c.empty = a != nil && a.First && !a.Begun()
			// The advance of a partition without a commit stops at its first record, which the group may have read in the topic.
			if a != nil && a.First && n.Has(partition) && topic.at(n.Real(partition)).Offset > o.Offset {
				c.valid = false
			}
			n.put(c)
		})
	}
}

func (n *topicName) put(c commit) {
	if !n.Has(c.Partition) {
		return
	}
	if n.commits == nil {
		n.commits = slices.Repeat([]commit{n.at(0)}, int(n.Size()))
	}
	n.commits[c.Partition] = c
}

func (n *topicName) at(partition int32) commit {
	if n.commits == nil {
		return commit{Offset: -1}
	}
	return n.commits[partition]
}

// sources returns the commits that concern a partition, and the time since when all of its keys have had one; -1: they have not. Earlier
// commits are outdated. unshown says that the group reads a view that does not show the partition yet.
func (all topicNames) sources(to *topicName, partition int32, beside []string) (commits []commit, since int64, unstable, unshown bool) {
	since = -1
	if own := to.at(partition); own.valid {
		commits, since = append(commits, own), own.time
	}
	for _, from := range all {
		if from == to || to.apart.Has(from.Name) || slices.Contains(beside, from.Name) {
			continue
		}
		if to.Real(partition) >= from.RealPartitions() {
			unshown = unshown || from.commits != nil
			continue
		}
		oldest := int64(math.MaxInt64)
		for u := range view.Sources(from.View, to.View, partition) {
			unstable = unstable || from.unstable(from.Name, u)
			if c := from.at(u); c.valid {
				commits, oldest = append(commits, c), min(oldest, c.time)
			} else {
				oldest = -1
			}
		}
		since = max(since, oldest)
	}
	return commits, since, unstable, unshown
}

// committedBeside reports whether a real partition has a commit under a name from which another takes positions.
func (all topicNames) committedBeside(to *topicName, partition int32) bool {
	for _, from := range all {
		if from == to || to.apart.Has(from.Name) {
			continue
		}
		for u := range view.Sources(from.View, all[0].View, partition) {
			if c := from.at(u); c.valid && !c.empty {
				return true
			}
		}
	}
	return false
}

// position returns the lowest of the commits that are not outdated. ok is false if that is the partition's own offset, or there is none.
// beside are further names that the caller reads.
func (all topicNames) position(to *topicName, partition int32, beside []string) (at position, ok bool) {
	if !to.Has(partition) || to.unstable(to.Name, partition) || to.parked && to.at(partition).valid {
		return at, false
	}
	own := to.at(partition)
	commits, since, unstable, unshown := all.sources(to, partition, beside)
	at = position{
		replaces: own.Offset, since: math.MaxInt64, known: since >= 0, unstable: unstable,
		Offset: math.MaxInt64,
	}
	highest := int64(-1)
	for _, c := range commits {
		if c.time < since {
			continue
		}
		if c.Offset < at.Offset {
			at.OffsetPartition = c.OffsetPartition
		}
		at.since, highest = min(at.since, c.time), max(highest, c.Offset)
	}
	switch {
	case !at.known && !unshown && !slices.ContainsFunc(commits, func(c commit) bool { return !c.empty }):
		at.OffsetPartition = image.OffsetPartition{Offset: -1, LeaderEpoch: -1}
	case !at.known:
		at.OffsetPartition = image.OffsetPartition{LeaderEpoch: -1}
	}
	at.Partition, at.uneven = partition, highest > at.Offset
	stands := own.valid && own.time >= since && own.Offset == at.Offset
	return at, unstable || !stands && at.Offset >= 0
}

// positions returns those of some partitions that have a position from another name. With whole, a set stands for all of its name's.
func (all topicNames) positions(sets []image.PartitionSet, beside []string, whole bool) (found []namedPosition) {
	for _, n := range all {
		asked := make([]bool, n.Size()) // a request may name a partition many times
		for _, set := range sets {
			for i := 0; set.Topic == n.Name && i < len(set.Partitions); i++ {
				if n.Has(set.Partitions[i]) {
					asked[set.Partitions[i]] = true
				}
			}
		}
		whole := whole && slices.Contains(beside, n.Name)
		for partition := range n.Size() {
			if !whole && !asked[partition] {
				continue
			}
			if at, ok := all.position(n, partition, beside); ok {
				found = append(found, namedPosition{at, n})
			}
		}
	}
	return found
}

// current returns the offsets that bring the stored ones up to date, so that the lowest under all names is the group's position. They also
// fill the gaps of a view, which would count as the log start.
func (all topicNames) current() (topics []image.OffsetTopic) {
	for _, n := range all {
		t := image.OffsetTopic{Name: n.Name, ID: n.ID}
		for partition, own := range n.commits {
			at, ok := all.position(n, int32(partition), nil)
			if ok && at.known && at.Offset != own.Offset && (own.valid || n != all[0]) {
				t.Partitions = append(t.Partitions, at.OffsetPartition)
			}
		}
		if t.Partitions != nil {
			topics = append(topics, t)
		}
	}
	return topics
}

// outdated adds the offsets of each name that the members have left, once all of them are outdated, to an expiry.
func (all topicNames) outdated(expiry *image.OffsetDelete) {
	for _, n := range all {
		set, newest, keep := image.PartitionSet{Topic: n.Name}, int64(0), !n.unread || all[0].parked
		for i := 0; i < len(n.commits) && !keep; i++ {
			if c := n.commits[i]; c.Offset >= 0 {
				_, since, _, _ := all.sources(n, c.Partition, nil)
				set.Partitions, newest, keep = append(set.Partitions, c.Partition), max(newest, c.time), since <= c.time
			}
		}
		if !keep && set.Partitions != nil {
			expiry.Topics, expiry.Before = append(expiry.Topics, set), max(expiry.Before, newest)
		}
	}
}
