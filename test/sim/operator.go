package sim

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// The commands that move or remove offsets. Each tells the oracle what the operator has named, before the coordinator hears of it.

func (w *world) doCommand(op Op) {
	t := w.kafka.topics[op.Who%len(w.kafka.topics)]
	p := t.parts[int(op.Arg2)%len(t.parts)]
	switch op.Kind { //nolint:exhaustive // the others are for other parts of the world
	case OpStop:
		w.stopGroup(op.Arg%4 == 0)
	case OpSetOffset:
		w.setOffset(w.newOperator(), p, max(p.start, p.end()-op.Arg), AdminReset)
	case OpDelete:
		if op.Arg%2 == 0 {
			w.deleteGroup()
		} else {
			w.deleteOffset(p)
		}
	case OpExport:
		w.export(op.Arg)
	case OpImport:
		for p := range w.kafka.partitions {
			if p.view.onKafka != nil {
				w.setOffset(w.newOperator(), p, *p.view.onKafka, OffsetImported)
			}
		}
	}
}

func (w *world) newOperator() *process {
	admin := newProcess(w, 0)
	admin.explained = "it is no member"
	return admin
}

func (w *world) stopGroup(kill bool) {
	for _, p := range w.live {
		switch {
		case !p.alive:
		case kill:
			p.crash()
		default:
			p.leave()
		}
	}
}

// stopped tells whether no process of the group runs.
func (w *world) stopped() bool {
	return !slices.ContainsFunc(w.live, func(p *process) bool { return p.alive && p.judged() })
}

// setOffset commits from outside the group, as a reset and an import do, and counts a success.
func (w *world) setOffset(admin *process, p *partition, to int64, count Event) {
	p.view.resets = append(p.view.resets, to)
	c := &event.Commit{Version: 8, Group: groupName, Generation: -1, Retention: -1, Topics: []image.OffsetTopic{{
		Name: p.topic.name, Partitions: []image.OffsetPartition{{Partition: p.number, Offset: to, LeaderEpoch: p.position(to).LeaderEpoch}},
	}}}
	admin.conn.send("commit", func(id event.ReqID) event.Event { c.Req = id; return c }, time.Second, func(res event.Result) {
		if r, ok := res.(*event.CommitResult); ok && r.Code == image.None {
			w.stats.add(count)
		}
	})
}

// commandTime bounds the time from a command to its record.
const commandTime = 2 * time.Second

func (w *world) deleteGroup() {
	for p := range w.kafka.partitions {
		p.view.deletableTo = w.now + commandTime
	}
	request := func(id event.ReqID) event.Event { return event.DeleteGroups{Req: id, Groups: []string{groupName}} }
	w.newOperator().conn.send("delete group", request, time.Second, func(event.Result) {})
}

func (w *world) deleteOffset(p *partition) {
	p.view.deletableTo = w.now + commandTime
	d := event.DeleteOffsets{Group: groupName, Topics: []image.PartitionSet{{Topic: p.topic.name, Partitions: []int32{p.number}}}}
	w.newOperator().conn.send("delete offset", func(id event.ReqID) event.Event { d.Req = id; return d }, time.Second, func(event.Result) {})
}

// export reads the offsets of the group as the export, the mirror and a return do, and gives them to Kafka. A consumer there then
// commits up to n more records of each partition.
func (w *world) export(n int64) {
	noticed := w.now
	if len(w.oracle.seen) > 0 { // a running group learns of retention by its own checks
		noticed -= 2 * w.ep.Setting.LogCheck
		if w.oracle.startedAt > noticed { // it may have had none yet
			noticed = 0
		}
	}
	f := event.Fetch{RequireStable: true, Groups: []event.FetchGroup{{Group: groupName, MemberEpoch: -1, All: true}}}
	records := len(w.cluster.log)
	w.newOperator().conn.send("fetch", func(id event.ReqID) event.Event { f.Req = id; return f }, time.Second, func(res event.Result) {
		r, ok := res.(event.FetchResult)
		if !ok || len(w.cluster.log) > records { // a record has overtaken it
			return
		}
		for _, t := range r.Groups[0].Topics {
			for _, got := range t.Partitions {
				if p := w.kafka.partition(t.Topic, got.Partition); got.Code == image.None && got.Offset >= 0 {
					w.stats.add(OffsetExported)
					w.oracle.checkOffset(p, got.Offset, "an export")
					w.oracle.checkInLog(p, got.Offset, p.startAt(noticed), "Kafka")
					p.view.onKafka = new(min(max(got.Offset, p.start)+n, p.end()))
				}
			}
		}
	})
}
