package image

import (
	"fmt"
	"slices"
)

// The invariants of the replicated state. Package group lists the invariants of the leader's volatile state.
//
//	I1  Group index: a group is found under its name, and at its index in State.order.
//	I2  Counters: the counts of members and offsets equal the sums over the groups.
//	I3  Members and phase: a group has members if and only if its phase is not PhaseEmpty; their ids differ; its leader is one of them, but a
//	    range group, consumer group or streams group has none.
//	I4  Offsets: they are sorted by topic and id, none is counted twice, and each topic knows how many groups hold it.
//	I13 Low watermark: partitions with a frontier are sorted, and each has an offset among the group's: the low watermark, or -1
//	    before the first commit.
//	I14 Classic group without ranges: in a classic group nothing is held, nothing drains, and each frontier that is left has several steps
//	    or lanes.
//	I15 Range ownership: in a range group workers have distinct numbers, each held range belongs to one of them under a lease that the clock has
//	    passed, and each draining range is still held by the worker that has to release it.
//	I16 Staged offsets: the staging list has each group with staged offsets once, and no other. No list of staged offsets is empty.
//	I17 Consumer members: a consumer group is not a range group, and has the state of each of its members.
//	I19 Cut: the lanes of a split partition cover each slot once.
//	I20 Streams members: a streams group is of no other kind, and has a topology and the state of each of its members.

// mustHold panics when an invariant is broken. A check reads the whole state, so a large one is not checked each time.
func (st *State) mustHold() {
	st.unchecked++
	if st.unchecked < (len(st.order)+st.members+st.offsets)/256 {
		return
	}
	st.unchecked = 0
	if err := st.Check(); err != nil {
		panic(err)
	}
}

// Check returns which invariant is broken, if any. Its cost grows with the whole state.
func (st *State) Check() error {
	var members, count, withoutID int
	if len(st.order) != len(st.groups) {
		return fmt.Errorf("invariant I1 (group index): the list has %d groups and the map has %d", len(st.order), len(st.groups))
	}
	held := make(map[*Topic]int)
	for i, im := range st.order {
		if st.groups[im.Name] != im || im.place != i {
			return fmt.Errorf("invariant I1 (group index): group %q at index %d is indexed wrongly", im.Name, i)
		}
		members += len(im.Members)
		if err := im.check(); err != nil {
			return fmt.Errorf("group %q: %w", im.Name, err)
		}
		for _, o := range im.Topics {
			count += o.count
			held[o.Topic]++
			if o.ID == (TopicID{}) {
				withoutID++
			}
			if st.topics[o.Topic.Name] != o.Topic {
				return fmt.Errorf("invariant I4 (offsets): group %q holds a forgotten topic %q", im.Name, o.Topic.Name)
			}
		}
	}
	if members != st.members || count != st.offsets || withoutID != st.withoutID {
		return fmt.Errorf("invariant I2 (counters): the counters of members, offsets and offsets without a topic id are %d, %d and %d; the groups have %d, %d and %d",
			st.members, st.offsets, st.withoutID, members, count, withoutID)
	}
	for i, t := range st.names {
		sum := 0
		for _, h := range t.held {
			sum += h.groups
		}
		if st.topics[t.Name] != t || t.place != i || sum != held[t] || sum == 0 && !t.Known {
			return fmt.Errorf("invariant I4 (offsets): topic %q is held %d times and the counter is %d", t.Name, held[t], sum)
		}
	}
	return st.checkStaging()
}

func (st *State) checkStaging() error {
	listed := make(map[*Group]bool, len(st.staging))
	for _, im := range st.staging {
		if listed[im] || st.groups[im.Name] != im {
			return fmt.Errorf("invariant I16 (staged offsets): group %q is listed twice, or is gone", im.Name)
		}
		if len(im.Staged) == 0 || slices.ContainsFunc(im.Staged, func(s Staged) bool { return len(s.Partitions) == 0 }) {
			return fmt.Errorf("invariant I16 (staged offsets): group %q has an empty list of staged offsets", im.Name)
		}
		listed[im] = true
	}
	for _, im := range st.order {
		if im.Staged != nil && !listed[im] {
			return fmt.Errorf("invariant I16 (staged offsets): group %q is not listed", im.Name)
		}
	}
	return nil
}

func (im *Group) check() error {
	if (im.Phase == PhaseEmpty) != (len(im.Members) == 0) {
		return fmt.Errorf("invariant I3 (members and phase): the group is in phase %d with %d members", im.Phase, len(im.Members))
	}
	for i := range im.Members {
		if im.MemberIndex(im.Members[i].MemberID) != i {
			return fmt.Errorf("invariant I3 (members and phase): member %q is duplicated or indexed wrongly", im.Members[i].MemberID)
		}
	}
	switch {
	case im.IsStreams():
		if err := im.checkStreams(); err != nil {
			return err
		}
	case im.IsConsumer():
		if err := im.checkConsumers(); err != nil {
			return err
		}
	case len(im.Members) > 0 && !im.IsRange() && im.Leader != PausedLeader && im.MemberIndex(im.Leader) < 0:
		return fmt.Errorf("invariant I3 (members and phase): the group leader %q is not a member", im.Leader)
	}
	for i, o := range im.Topics {
		if i > 0 && compareTopics(im.Topics[i-1], o.Topic.Name, o.ID) >= 0 {
			return fmt.Errorf("invariant I4 (offsets): topic %q is out of order", o.Topic.Name)
		}
		if err := o.check(); err != nil {
			return fmt.Errorf("invariant I4 (offsets): topic %q: %w", o.Topic.Name, err)
		}
	}
	if im.Ranges != nil {
		return im.Ranges.check()
	}
	return nil
}

func (o *Offsets) check() error {
	n := 0
	extras := 0
	last := int32(-1)
	bad := ""
	o.Each(func(partition int32, p Offset) {
		n++
		if p.slot >= firstExtra {
			extras++
		}
		if partition <= last || p.slot == absent {
			bad = fmt.Sprintf("partition %d after %d", partition, last)
		}
		last = partition
	})
	if len(o.sparse) > 0 && int(o.sparse[0].partition) < len(o.dense) {
		bad = "sparse below dense"
	}
	if bad != "" || n != o.count || n == 0 || extras+len(o.free) != len(o.extras) {
		return fmt.Errorf("%d offsets counted %d, %d of %d extras and %d free %s", n, o.count, extras, len(o.extras), len(o.free), bad)
	}
	return nil
}
