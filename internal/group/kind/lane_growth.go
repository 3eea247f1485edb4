package kind

import (
	"slices"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// When a topic grows beyond its first lane number, each group releases its lanes and moves to higher numbers, without waiting for the
// others. The new partitions stay hidden until the last group has: its members would read them from the offsets of their lanes.

// Retiring reports whether the topic has grown beyond the first lane number, and its new partitions are still hidden.
func (t *TopicLanes) Retiring() bool {
	table := t.Table()
	return table != nil && (table.Retired || table.NextFirst != 0 || t.inKafka() > table.First)
}

// MustRelease reports whether a group has to release all its lanes of the topic, to get new numbers.
func (t *TopicLanes) MustRelease(group string) bool {
	return t.Retiring() && !slices.Contains(t.Table().Moved, group)
}

func (t *TopicLanes) inKafka() int32 { return max(t.grown, t.partitions()) }

// Hides reports whether a topic's partition count must not be stored yet, because numbers of lanes would change their meaning. The count
// is dispatched again once the lanes are renumbered.
func (ts *LaneTables) Hides(s *event.TopicSeen) bool {
	table := ts.leader.Durable.LaneTable(s.Name)
	if table == nil || table.ID != s.ID || s.Partitions <= table.First {
		return false
	}
	if t := ts.Of(table.Topic); t.grown != s.Partitions {
		t.grown = s.Partitions
		t.wake()
	}
	return true
}

// nextFirst returns the first lane number of the grown topic; 0 if this leader has yet to see the topic.
func (t *TopicLanes) nextFirst() int32 {
	table := t.Table()
	if table.NextFirst != 0 || t.inKafka() <= table.First {
		return table.NextFirst
	}
	return max(table.Next(), lane.FirstFor(t.inKafka()))
}

// move lets a group use the new numbers, once it holds no lane.
func (t *TopicLanes) move(group string) {
	if t.nextFirst() == 0 || t.tables.leader.Durable.Group(group).HoldsLanes(t.name) {
		return
	}
	next := t.successor()
	next.NextFirst = t.nextFirst()
	next.Moved = append(next.Moved, group)
	t.propose(next, nil)
}

// renumber drops the old numbers and reveals the topic's new partitions, once no member holds such a lane and no daemon serves one. A daemon
// that lags would otherwise serve a lane's records as those of a new partition, and their reader would commit offsets that it never had.
func (t *TopicLanes) renumber() {
	r := t.tables.leader
	if r.Durable.LanesHeld(t.name) {
		return
	}
	table, next := t.Table(), t.successor()
	switch {
	case !table.Retired:
		next.Retired = true
		t.propose(next, nil)
		return
	case t.AppliedByAll == nil || !t.AppliedByAll.Retired || t.AppliedByAll.First != table.First:
		t.survey(nil)
		return
	case t.inKafka() <= table.First:
		return // this leader has yet to see the topic
	}
	next.Rebase(t.nextFirst())
	if t.inKafka() > next.First { // it has grown over the new numbers too
		t.propose(next, nil)
		return
	}
	next.Resize(t.inKafka())
	t.propose(next, func() {
		r.Notice(event.Notice{Kind: event.LanesRenumbered, Subject: event.AboutTopic(t.name), Reason: "topic " + t.name, Count: int(next.Partitions)})
		r.Dispatch(event.TopicSeen{Name: t.name, ID: t.id, Partitions: next.Partitions})
	})
}
