package streams

import (
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/streams/tasks"
)

// This file follows warm-up tasks. All that it keeps is volatile.

const (
	// endsInterval is the time between two lookups of the changelogs' ends while a member has warm-up tasks.
	endsInterval = time.Second
	// endsMaxAge is how long the ends are used at least, and how long an unanswered lookup holds back the next one.
	endsMaxAge = 5 * time.Second
)

// changelogEnds has the log end offsets of the changelogs. A client knows them only once it has fetched records of each, which it never
// does for an empty store.
type changelogEnds struct {
	offsets    map[changelogPartition]int64
	sums       tasks.Offsets // of the tasks whose changelogs are all in offsets
	answeredAt time.Duration
	askAt      time.Duration // the earliest time of the next lookup
}

type changelogPartition struct {
	id        image.TopicID
	topic     string
	partition int32
}

// recentEnds returns the sums of the changelogs' ends. Old ones would move a task whose state has grown without a warm-up.
func (g *Group) recentEnds() tasks.Offsets {
	// A heartbeat starts the lookup, and the next one uses it.
	interval := kind.Interval(g.timing().HeartbeatInterval, g.Leader.Config.Streams.RebalanceInterval, true)
	if g.Leader.Now >= g.ends.answeredAt+max(endsMaxAge, 2*interval) {
		return nil
	}
	return g.ends.sums
}

// eachStatefulTask calls f with each stateful task of a ready topology, future ones too, and the partitions of its changelogs.
func (g *Group) eachStatefulTask(f func(tasks.ID, []changelogPartition)) {
	r := g.resolve()
	if !r.ready() {
		return
	}
	var changelogs []changelogPartition
	for i, s := range r.future() {
		for partition := int32(0); s.Stateful && partition < s.Tasks; partition++ {
			changelogs = changelogs[:0]
			for _, t := range g.topology.Subtopologies[i].Changelogs {
				changelogs = append(changelogs, changelogPartition{g.Leader.Durable.Topic(t.Name).ID, t.Name, partition})
			}
			f(tasks.ID{Subtopology: s.ID, Partition: partition}, changelogs)
		}
	}
}

// askForEnds looks up the ends of all changelogs, if that is due: the answer may also end the wait of tasks that have no warm-up yet.
func (g *Group) askForEnds() {
	if g.Leader.Now < g.ends.askAt {
		return
	}
	g.ends.askAt = g.Leader.Now + endsMaxAge
	g.eachStatefulTask(func(_ tasks.ID, changelogs []changelogPartition) {
		for _, p := range changelogs {
			g.Leader.Effects.Asks = append(g.Leader.Effects.Asks, event.Ask{Group: g.Name, Topic: p.topic, ID: p.id, Partition: p.partition, At: event.AskLatest})
		}
	})
}

// OffsetsListed stores the ends of changelogs. The next heartbeat of a member with warm-up tasks acts on them.
func (g *Group) OffsetsListed(answers []event.ListedOffset) {
	e := &g.ends
	if g.recentEnds() == nil {
		e.offsets = make(map[changelogPartition]int64)
	}
	for _, a := range answers {
		if p := (changelogPartition{a.ID, a.Topic, a.Partition}); a.Code == image.None && a.At == event.AskLatest {
			e.offsets[p] = a.Offset
		} else {
			delete(e.offsets, p)
		}
	}
	sums := []tasks.Offset{}
	g.eachStatefulTask(func(id tasks.ID, changelogs []changelogPartition) {
		sum := tasks.Offset{Task: id}
		for _, p := range changelogs {
			end, ok := e.offsets[p]
			if !ok {
				return
			}
			sum.Sum += end
		}
		sums = append(sums, sum)
	})
	e.sums, _, _ = tasks.NewOffsets(sums)
	e.answeredAt, e.askAt = g.Leader.Now, g.Leader.Now+endsInterval
}

// noteProgress stores the task offsets of a checked heartbeat, and reports whether a warm-up task is done, so that the targets have to be
// computed again.
func (g *Group) noteProgress(mb *member, h *event.StreamsHeartbeat) bool {
	if h.Epoch == event.EpochJoin {
		mb.progress, mb.heard = tasks.Progress{}, true
	}
	if h.Offsets != nil {
		mb.progress.Offsets, mb.heard = h.Offsets, true
	}
	if h.EndOffsets != nil {
		mb.progress.EndOffsets = h.EndOffsets
	}
	cfg := g.assignorConfig()
	mb.progress.Observe(time.Time{}.Add(g.Leader.Now), mb.state.Assigned, cfg)
	if len(mb.state.Target[tasks.Warmup]) == 0 || g.TargetEpoch != g.Epoch {
		return false
	}
	m := mb.forAssignor()
	if r := g.resolve(); r.app != nil {
		m.Target[tasks.Warmup] = m.Target[tasks.Warmup].Filter(r.runs)
	}
	return tasks.WarmedUp(&m, cfg)
}

// lacksProgress reports whether a new leader has to ask a member for its task offsets. A client reports them only when they change, so
// state that it has restored before the election would count for nothing.
func (g *Group) lacksProgress(mb *member, h *event.StreamsHeartbeat) bool {
	has := &mb.state.Assigned
	return !mb.heard && h.Offsets == nil && len(has[tasks.Standby])+len(has[tasks.Warmup]) > 0 &&
		(g.state.Settings.Warmups > 0 || g.resolve().preparing())
}
