package mover

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/fetch/scan"
	"github.com/coordinatord/coordinatord/internal/streams/mover/evidence"
	"github.com/coordinatord/coordinatord/internal/streams/mover/layout"
	"github.com/coordinatord/coordinatord/internal/streams/mover/logread"
	"github.com/coordinatord/coordinatord/internal/streams/mover/taskmeta"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/internal/view"
)

// committed returns the application's offset in a partition, or -1.
func (m *Move) committed(topic string, partition int32) int64 {
	if o, ok := m.Committed.Lookup(topic, partition); ok {
		return o.At
	}
	return -1
}

// readUpTo returns the highest offset that the application has committed within a real partition of v, or -1.
func (m *Move) readUpTo(v *view.View, partition int32) int64 {
	highest := int64(-1)
	if partition < v.RealPartitions() {
		for bucket := range v.RuleOf(partition).Factor {
			highest = max(highest, m.committed(v.Name, v.Virtual(partition, bucket)))
		}
	}
	return highest
}

// unreadFrom returns the lowest offset that the application has committed within a real partition of v; -1 if a task has none.
func (m *Move) unreadFrom(v *view.View, partition int32) int64 {
	lowest := int64(math.MaxInt64)
	for bucket := range v.RuleOf(partition).Factor {
		lowest = min(lowest, m.committed(v.Name, v.Virtual(partition, bucket)))
	}
	return lowest
}

// hasRead reports whether the application has committed a record of the topic behind v.
func (m *Move) hasRead(v *view.View, r *kgo.Record) bool {
	return r.Partition < v.RealPartitions() && r.Offset < m.committed(v.Name, v.PartitionFor(r.Partition, r.Key, r.Offset))
}

// offsets sets the offsets of the new id.
func (m *Move) offsets(ctx context.Context, client *kgo.Client, p *Plan) error {
	p.Offsets = kadm.Offsets{}
	for _, name := range m.staying(p.Topics) {
		for _, o := range m.Committed[name] {
			if o.At >= 0 {
				p.Offsets.Add(o.Offset)
			}
		}
	}
	for i := range p.Topics {
		if t := &p.Topics[i]; t.repartition {
			if err := m.repartitionOffsets(p, t); err != nil {
				return err
			}
		}
	}
	for _, in := range m.Inputs {
		if err := m.inputOffsets(ctx, client, p, in); err != nil {
			return err
		}
	}
	return nil
}

// inherit returns the metadata of the new tasks of an input or repartition topic: that of task v is at v % classes. A new task gets its
// keys from the old ones with the same remainder by classes.
func (m *Move) inherit(topic string, tasks, classes int32) ([]string, error) {
	inherited := make([]string, classes)
	byTask := m.metadataByTask(topic, tasks)
	for class := range classes {
		var all []string
		for u := class; u < tasks; u += classes {
			all = append(all, byTask[u])
		}
		var exact bool
		inherited[class], exact = taskmeta.Merge(all)
		if !exact && !m.AcceptInexactFinals {
			const forUndo = "let each task get a record of the same time, or use --rewind, or add --accept-inexact-final-results. The results since " +
				"the earliest of those times then come again, and a task that is behind by more than the grace period can lose its last ones"
			return nil, fmt.Errorf("the tasks that read %s have emitted final results (onWindowClose) up to different times, so that merging them would repeat "+
				"or omit some: %s", topic, m.remedy(forUndo, tasks))
		}
	}
	return inherited, nil
}

// remedy returns the advice for tasks that cannot be merged. An undo keeps the id, and has no choice of sizes.
func (m *Move) remedy(forUndo string, tasks int32) string {
	if m.From == m.To {
		return forUndo
	}
	return fmt.Sprintf("use a view whose number of partitions is a multiple of %d", tasks)
}

// metadataByTask returns the metadata of a topic's tasks, with the times up to which they have really emitted. A task does not commit a
// partition from which it has read nothing since its start, and takes the latest time of each store from all its partitions.
func (m *Move) metadataByTask(topic string, tasks int32) []string {
	byTask := make([]string, tasks)
	for task := range tasks {
		byTask[task] = m.Committed[topic][task].Metadata
	}
	stores := taskmeta.LatestEmits(byTask)
	if len(stores) == 0 {
		return byTask
	}
	sources := slices.DeleteFunc(slices.Collect(maps.Keys(m.Committed)), func(name string) bool {
		isInput := slices.ContainsFunc(m.Inputs, func(in Input) bool { return in.From.Name == name })
		return name != topic && !isInput && !scale.IsRepartitionTopic(m.From, name)
	})
	for task := range tasks {
		var all []string
		for _, source := range sources {
			all = append(all, m.Committed[source][task].Metadata)
		}
		emitted := taskmeta.LatestEmits(all)
		maps.DeleteFunc(emitted, func(store string, _ int64) bool {
			_, sameSubtopology := stores[store]
			return !sameSubtopology
		})
		byTask[task] = taskmeta.WithEmits(byTask[task], emitted)
	}
	return byTask
}

// repartitionOffsets commits the start of the copy, which holds the unread records only.
func (m *Move) repartitionOffsets(p *Plan, t *Topic) error {
	classes := view.Classes(t.tasks(), t.Partitions)
	windowed := slices.ContainsFunc(p.Topics, func(t Topic) bool {
		return t.Kind == Window || t.Kind == Session || t.Kind == Program && t.settings.deleted
	})
	if windowed && classes < t.tasks() && t.evidence.Records > 0 {
		return fmt.Errorf("%s has %d unread records, and windows would drop some as late once its partitions are merged: "+
			"let the application read them, or use a view whose number of partitions is a multiple of %d", t.Name, t.evidence.Records, t.tasks())
	}
	inherited, err := m.inherit(t.Name, t.tasks(), classes)
	if err != nil {
		return err
	}
	for v := range t.Partitions {
		p.Offsets.Add(kadm.Offset{Topic: t.Copy, Partition: v, LeaderEpoch: -1, Metadata: inherited[v%classes]})
	}
	return nil
}

func (m *Move) inputOffsets(ctx context.Context, client *kgo.Client, p *Plan, in Input) error {
	tasks := in.From.Partitions * in.From.Factor
	classes := view.Classes(tasks, in.To.Size())
	if len(in.From.Growths) > 0 && !slices.ContainsFunc(p.Topics, func(t Topic) bool { return t.before() == tasks }) {
		tasks, classes = in.From.Size(), 1 // it began after a growth, where the number of a task says nothing about its keys
	}
	inherited, err := m.inherit(in.From.Name, tasks, classes)
	if err != nil {
		return err
	}
	a := aligner{Move: m, in: in, begins: slices.Clone(in.Begins), unread: map[int32]unreadRecord{}, grown: len(in.From.Growths) > 0}
	if err := a.align(ctx, client); err != nil {
		return err
	}
	if a.misplaced.N > 0 && !m.AcceptMisplaced {
		return fmt.Errorf("%d records that the application would read from %s are not where the default partitioner puts their key since %s has grown, such as %s. "+
			"They would reach a task that does not have the state of their key. Add --accept-misplaced-records if that does no harm, as when all stores lie after a repartition",
			a.misplaced.N, in.To.Name, in.To.Topic, a.misplaced.First)
	}
	p.Misplaced += a.misplaced.N
	for v, o := range a.begins {
		if o.At >= 0 {
			o.Topic = in.To.Name
			o.Partition = int32(v)
			o.Metadata = inherited[int32(v)%classes]
			p.Offsets.Add(o)
		}
	}
	return nil
}

// An aligner moves the offset of each new partition of an input past the records that are in the state already, and fails where
// unread records lie before these. The old partitions of one real partition have different offsets even when all has been read.
type aligner struct {
	*Move
	in        Input
	grown     bool
	begins    []kadm.Offset
	unread    map[int32]unreadRecord // the first one, by new partition
	misplaced evidence.Tally
}

type unreadRecord struct {
	offset        int64
	transactional bool
}

func (a *aligner) align(ctx context.Context, client *kgo.Client) error {
	from, to := a.in.From, a.in.To
	if !a.grown && from.Partitions == to.Partitions && to.Factor%from.Factor == 0 && (from.KeylessFirst == to.KeylessFirst || from.Factor == 1) {
		return nil // each new partition is a part of one old partition
	}
	extents, isolation := logread.Extents, scan.ReadUncommitted
	if a.AssumeReadCommitted { // a task that has processed nothing since its start does not commit past an aborted record
		extents, isolation = logread.CommittedExtents, scan.ReadCommitted
	}
	logs, err := extents(ctx, client, to.Topic, to.Partitions)
	if err != nil {
		return fmt.Errorf("cannot list the offsets of %s: %w", to.Topic, err)
	}
	for p := range to.Partitions {
		e := logread.Extent{Start: logs[p].End, End: logs[p].End}
		for bucket := range to.Factor {
			begin := &a.begins[to.Virtual(p, bucket)]
			if a.grown && begin.At < 0 { // auto.offset.reset could skip the records written since the growth
				begin.At, begin.LeaderEpoch = logs[p].Start, -1
			}
			e.Start = min(e.Start, max(begin.At, logs[p].Start))
		}
		if !a.grown {
			e.End = min(e.End, a.readUpTo(from, p))
		}
		if err := logread.EachRecord(ctx, client, to.Topic, p, e, isolation, a.visit); err != nil {
			return err
		}
	}
	return nil
}

func (a *aligner) visit(r *kgo.Record) error {
	from, to := a.in.From, a.in.To
	v := to.PartitionFor(r.Partition, r.Key, r.Offset)
	read := a.hasRead(from, r)
	first, blocked := a.unread[v]
	if read && !blocked {
		if begin := &a.begins[v]; r.Offset >= begin.At {
			begin.At, begin.LeaderEpoch = r.Offset+1, -1
		}
		return nil
	}
	if !blocked {
		a.unread[v] = unreadRecord{r.Offset, r.Attrs.IsTransactional()}
	}
	switch {
	case a.grown && r.Key != nil && layout.DefaultPartition(r.Key, to.Partitions) != r.Partition:
		a.misplaced.Add(r)
	case read:
		remedy := "pause the producers, let the application catch up, then stop it"
		if a.grown {
			remedy = a.remedy("reset the application, and run streams forget", from.Partitions*from.Factor)
		}
		if a.From == a.To && first.transactional && !a.AssumeReadCommitted {
			remedy += ". The unread record may be an aborted one: if the application has exactly_once_v2 or isolation.level=read_committed, add --assume-read-committed"
		}
		return fmt.Errorf("partition %d of %s would resume at the unread offset %d, and so read offset %d again, which would count twice: %s",
			v, to.Name, first.offset, r.Offset, remedy)
	}
	return nil
}
