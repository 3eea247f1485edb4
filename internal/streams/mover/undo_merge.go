package mover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/streams/mover/evidence"
	"github.com/coordinatord/coordinatord/internal/streams/mover/journal"
	"github.com/coordinatord/coordinatord/internal/streams/mover/layout"
	"github.com/coordinatord/coordinatord/internal/streams/mover/logread"
	"github.com/coordinatord/coordinatord/internal/streams/mover/taskmeta"
	"github.com/coordinatord/coordinatord/internal/view"
)

// This file plans an undo that keeps all that the application has processed.
//
// For example, 8 tasks read 2 partitions. The tasks 1, 3, 5 and 7 share partition 1, so their live entries go to partition 1 of the new
// changelog. That holds for any key and any partitioner, and no declaration is needed. Only after an input has grown, entries are placed by
// their record keys, as the producers now place the records.
//
// One task can only go on at one offset. So no record of a real partition may be unread while a later one is in the state.

// planMerge finds the content of the topics that change their size, and the offsets.
func (u *Undo) planMerge(ctx context.Context) error {
	if err := errors.Join(u.refuseUnlogged(), u.refuseTablesOfInputs()); err != nil {
		return err
	}
	m, plan := &u.move, &Plan{Topics: u.topics, Offsets: kadm.Offsets{}}
	m.AcceptMisplaced = m.AcceptMisplaced || len(u.topics) == 0 // there is no state to miss
	for _, in := range m.Inputs {
		if err := u.mergeInput(ctx, plan, in); err != nil {
			return err
		}
	}
	for _, in := range u.retiredInputs() {
		if err := u.mergeRetired(ctx, plan, in); err != nil {
			return err
		}
	}
	for i := range u.topics {
		t := &u.topics[i]
		var err error
		switch {
		case t.tasks() == t.Partitions && len(u.details[t.Name].Partitions) == int(t.Partitions) && !u.followsGrowth(t):
			for _, o := range m.Committed[t.Name] {
				if o.At >= 0 {
					plan.Offsets.Add(o.Offset)
				}
			}
		case u.isFormer(t) && m.declared(t) == Keep: // it is divided, so the offsets of its tasks mean nothing to Kafka
		case t.repartition:
			err = u.mergeRepartition(ctx, t, plan.Offsets)
		default:
			err = u.mergeStore(ctx, t)
		}
		if err != nil && u.isFormer(t) && t.repartition {
			return fmt.Errorf("%w. The last release does not read that topic: if no rollback will need it, add --repartition %s=keep", err, t.stem)
		}
		if err != nil && u.isFormer(t) {
			return fmt.Errorf("%w. The last release has no changelog for that store: if no rollback will need it, add --store %s=keep", err, t.stem)
		}
		if err != nil {
			return err
		}
	}
	if plan.Misplaced > 0 && len(u.topics) > 0 {
		u.warnf("%d records of the inputs will reach a task that does not have the state of their key.", plan.Misplaced)
	}
	u.setOffsets(plan.Offsets)
	if len(journal.ForBackup.Topics(u.name, u.details)) > 0 {
		u.warnf("The undo deletes the backup, so no --rewind can follow it. If the scaled application may have given wrong results, rewind instead.")
	}
	return nil
}

// mergeInput adds the offsets of a source topic to the plan.
func (u *Undo) mergeInput(ctx context.Context, plan *Plan, in Input) error {
	for p := range in.To.Partitions {
		in.Begins = append(in.Begins, kadm.Offset{At: u.move.unreadFrom(in.From, p), LeaderEpoch: -1})
	}
	return u.move.inputOffsets(ctx, u.client, plan, in)
}

// mergeRetired adds the offsets of a source that the last release does not read, and so cannot catch up with. If they cannot be merged, a
// rollback would skip its records, or read them again on top of its former stores.
func (u *Undo) mergeRetired(ctx context.Context, plan *Plan, in Input) error {
	err := fmt.Errorf("%s has got more partitions since it was last read", in.To.Name)
	if len(u.details[in.To.Name].Partitions) == int(in.To.Partitions) {
		err = u.mergeInput(ctx, plan, in)
	}
	if err == nil || len(unvouched([]string{in.To.Name}, u.request.Removed)) == 0 {
		return nil
	}
	return fmt.Errorf("%w. The last release does not read %s, and a rollback after the undo would skip its records or count them twice. "+
		"Roll back before the undo, or if no rollback will follow, add --assume-removed %[2]s", err, in.To.Name)
}

// refuseUnlogged asks about the stores without a changelog of releases after the last scaling, which has asked about the others.
func (u *Undo) refuseUnlogged() error {
	var stores, sources []string
	for _, t := range u.unlogged() {
		if slices.ContainsFunc(t.Topics, u.isChangelog) || len(unvouched([]string{t.Name}, u.request.Lost)) == 0 {
			continue
		}
		stores = append(stores, t.Name)
		for _, name := range t.Topics {
			if u.move.topology == nil || !slices.Contains(u.move.topology.Sources(), name) {
				sources = append(sources, name)
			}
		}
	}
	if stores == nil {
		return nil
	}
	list, optimized := strings.Join(slices.Compact(stores), ","), ""
	if sources != nil {
		optimized = fmt.Sprintf(". If topology.optimization restores it from %s, wipe all state directories before you add that flag, and it loses nothing",
			strings.Join(sources, " or "))
	}
	return missingFlag("--accept-state-loss="+list, "a release has the store %s, which has no changelog, so the entries of its tasks cannot be merged. "+
		"Add --accept-state-loss %[1]s if it is only a cache, if the application no longer has it, or if that release was checked but never ran; "+
		"or rewind%s", list, optimized)
}

// refuseTablesOfInputs demands wiped disks for a table that is restored from a divided input. That log does not change, so a task would
// resume it at its checkpoint, with only the keys that it had.
func (u *Undo) refuseTablesOfInputs() error {
	for _, in := range u.move.Inputs {
		if in.From.Factor > 1 && u.isChangelog(in.To.Name) && !u.request.AssumeWiped {
			return fmt.Errorf("its input %s is the changelog of a table (topology.optimization), of which an old disk would keep only the keys of one task. %s", in.To.Name, wipe)
		}
	}
	return nil
}

// followsGrowth reports whether a topic gets the size of an input that has grown.
func (u *Undo) followsGrowth(t *Topic) bool {
	return slices.ContainsFunc(u.move.Inputs, func(in Input) bool { return len(in.From.Growths) > 0 && in.To.Size() == t.size })
}

// placing returns the partition that each record of a topic gets.
func (u *Undo) placing(t *Topic) (func(*kgo.Record) (int32, bool), error) {
	if !u.followsGrowth(t) && t.before()%t.Partitions == 0 {
		return func(r *kgo.Record) (int32, bool) { return r.Partition % t.Partitions, true }, nil
	}
	t.Kind = KeyValue
	if !t.repartition {
		t.Kind = u.move.declared(t)
	}
	switch {
	case t.join != nil, t.Kind == Program, t.scaling != nil && t.scaling.Pinning != 0:
		return nil, fmt.Errorf("an input has grown, and %s cannot follow: it belongs to a foreign-key join, has keys of its own, or its producers have another "+
			"partitioner than the Java client's default. As on Kafka, reset the application; then run streams forget", t.Name)
	case (t.Kind == "" || t.Kind == Keep) && logread.Remaining(t.extents, logread.Starts(t.extents)) > 0:
		return nil, fmt.Errorf("an input has grown, so the entries of the store %s must move with their keys, and no scaling has checked those. "+
			"If they have the bytes of the input's keys, add --store %[1]s=key-value, window or session", t.stem)
	}
	return func(r *kgo.Record) (int32, bool) {
		key, ok := t.Kind.RecordKey(r.Key)
		return layout.Pinning(0).Task(r, key, t.Partitions), ok
	}, nil
}

// readdress makes the copy of a foreign-key join's subscriptions name the partitions that their responses will have.
func (u *Undo) readdress(t, filling *Topic) {
	if t.join != nil && !t.hasResponses() {
		filling.responses = find(u.topics, t.join.Responses).Partitions
	}
}

// mergeRepartition plans a repartition topic with only its unread records, so the tasks may have stopped at any offsets in it.
func (u *Undo) mergeRepartition(ctx context.Context, t *Topic, offsets kadm.Offsets) error {
	m, read := &u.move, t.view()
	place, err := u.placing(t)
	if err != nil {
		return err
	}
	r, err := u.replace(ctx, t, journal.Repartition)
	if err != nil {
		return err
	}
	unread := slices.Clone(t.extents)
	for p := range t.before() {
		unread[p].Start = min(max(unread[p].Start, m.unreadFrom(read, p)), unread[p].End)
		err := t.eachPage(ctx, u.client, p, unread[p], func(records []*kgo.Record, _ int64) error {
			for _, record := range records {
				if !m.hasRead(read, record) {
					r.count(record)
				}
			}
			return nil
		})
		if err != nil {
			return fmt.Errorf("cannot read %s: %w", t.Name, err)
		}
	}
	if r.records > 0 && slices.ContainsFunc(u.topics, func(store Topic) bool { return !store.repartition && store.settings.deleted && store.mayShareTasks(t) }) {
		return fmt.Errorf("%s has %d unread records, and windows would drop some as late once its tasks are merged: %s", t.Name, r.records, catchUp)
	}
	filling := r.fill(t.Name, unread, func(record *kgo.Record) bool { return !m.hasRead(read, record) })
	filling.placing = place
	u.readdress(t, filling)
	classes := view.Classes(t.tasks(), t.Partitions)
	inherited, err := m.inherit(t.Name, t.tasks(), classes)
	if err != nil {
		return err
	}
	for p := range t.Partitions {
		offsets.Add(kadm.Offset{Topic: t.Name, Partition: p, Metadata: cmp.Or(inherited[p%classes], taskmeta.UnknownTime)})
	}
	return nil
}

const (
	catchUp = "pause the producers, let the application catch up, and stop it"
	wipe    = "Wipe all state directories, and add --assume-wiped-disks"
)

// mergeStore plans a changelog with the live entries of all tasks. Tombstones precede them, for all else that a disk may have.
func (u *Undo) mergeStore(ctx context.Context, t *Topic) error {
	if t.isVersioned() {
		return fmt.Errorf("the store %s is versioned, by its %s, and a restore would skip the older versions of all tasks but one: use --rewind", t.stem, compactionLagConfig)
	}
	place, err := u.placing(t)
	if err != nil {
		return err
	}
	r, err := u.replace(ctx, t, journal.Changelog)
	if err != nil {
		return err
	}
	s := &survey{Undo: u, topic: t, place: place, live: make([][]int64, t.before()), dead: make([][]int64, t.before()), times: make([]evidence.Times, t.before())}
	classes := t.Partitions // tasks of different classes have no key in common
	if t.Kind != "" || t.before()%t.Partitions != 0 {
		classes = 1
	}
	for class := range classes {
		if err := s.readClass(ctx, class, classes); err != nil {
			return err
		}
	}
	if err := s.judge(); err != nil {
		return err
	}
	for p, times := range s.times {
		r.records += int64(len(s.live[p]))
		if times.Records > 0 {
			r.oldest = min(cmp.Or(r.oldest, times.Oldest), times.Oldest)
		}
	}
	r.fillTombstones(s.dead)
	entries := r.fill(t.Name, t.extents, among(s.live))
	entries.placing = place
	entries.buffered = strings.Contains(t.stem, generatedBuffer) || s.unbuffered == 0
	u.readdress(t, entries)
	return nil
}

func (t *Topic) isVersioned() bool { return t.compactionLag() >= additionalRetention }

// fillTombstones adds a tombstone for the key at each of these offsets, in the same partition.
func (r *replacement) fillTombstones(offsets [][]int64) {
	chosen := among(offsets)
	r.fill(r.topic.Name, r.topic.extents[:min(r.topic.before(), r.topic.Partitions)], func(record *kgo.Record) bool {
		record.Value, record.Headers = nil, nil
		return chosen(record)
	})
}

// among returns a test for the records at these offsets, which are by partition. It sorts them.
func among(offsets [][]int64) func(*kgo.Record) bool {
	for _, some := range offsets {
		slices.Sort(some)
	}
	return func(r *kgo.Record) bool {
		_, found := slices.BinarySearch(offsets[r.Partition], r.Offset)
		return found
	}
}

// A keyHash stands for a key. It is long enough never to take two keys for one.
type keyHash [2]uint64

var secondSeed = maphash.MakeSeed()

func hashOf(key []byte) keyHash {
	return keyHash{maphash.Bytes(seed, key), maphash.Bytes(secondSeed, key)}
}

// lastRecord is the last record of a key in one task's partition.
type lastRecord struct {
	offset    int64
	task      int16 // [scale.MaxPartitions] fits
	partition int16 // that the entry gets; -1: it is deleted
	stray     bool  // its record key belongs to another task
}

// A survey reads a changelog, and chooses the records that are copied.
type survey struct {
	*Undo
	topic *Topic
	place func(*kgo.Record) (int32, bool)

	live, dead [][]int64 // the offsets to copy, and to copy as tombstones, by task
	times      []evidence.Times
	conflicts  int64 // entries whose key another task has too
	unbuffered int64 // values that are not those of a buffer of suppress()
}

// readClass surveys the tasks with one remainder by classes. It has their keys in memory.
func (s *survey) readClass(ctx context.Context, class, classes int32) error {
	t := s.topic
	entries := map[keyHash]lastRecord{}
	onDisks := map[int32]map[keyHash]lastRecord{} // the keys of the tasks whose numbers stay in use
	for task := class; task < t.before(); task += classes {
		keys, err := s.readTask(ctx, task)
		if err != nil {
			return fmt.Errorf("cannot read the store %s: %w", t.stem, err)
		}
		for hash, last := range keys {
			if last.partition < 0 {
				continue
			}
			_, taken := entries[hash]
			if taken {
				s.conflicts++
			}
			if !taken || !last.stray {
				entries[hash] = last
			}
		}
		if task < t.Partitions {
			onDisks[task] = keys
		}
	}
	for _, e := range entries {
		s.live[e.task] = append(s.live[e.task], e.offset)
	}
	for task, keys := range onDisks {
		for hash, last := range keys {
			if e, ok := entries[hash]; !ok || int32(e.partition) != task {
				s.dead[task] = append(s.dead[task], last.offset)
			}
		}
	}
	return nil
}

func (s *survey) readTask(ctx context.Context, task int32) (map[keyHash]lastRecord, error) {
	t, keys := s.topic, map[keyHash]lastRecord{}
	return keys, t.eachPage(ctx, s.client, task, t.extents[task], func(records []*kgo.Record, next int64) error {
		s.request.Observer.Progress(fmt.Sprintf("Reading task %d of %s", task, t.stem), next, t.extents[task].End)
		for _, r := range records {
			last := lastRecord{offset: r.Offset, task: int16(task), partition: -1}
			s.times[task].Add(r.Timestamp.UnixMilli())
			if r.Value != nil {
				partition, ok := s.place(r)
				if !ok {
					return fmt.Errorf("the key at offset %d of partition %d is not that of a %s store", r.Offset, task, t.Kind)
				}
				key, _ := t.Kind.RecordKey(r.Key)
				last.partition, last.stray = int16(partition), t.Kind != "" && layout.DefaultPartition(key, t.before()) != task
				if _, ok := layout.BufferTime(r); !ok {
					s.unbuffered++
				}
			}
			keys[hashOf(r.Key)] = last
		}
		return nil
	})
}

// judge refuses a store that the merge would damage.
func (s *survey) judge() error {
	t := s.topic
	var refusals []error
	if p := t.expired(s.times, time.Now()); p >= 0 && !s.move.AcceptExpired {
		refusals = append(refusals, fmt.Errorf("Kafka may have deleted windows of the store %s that are still open, in partition %d. "+ //nolint:staticcheck // a name
			"Add --accept-expired-windows if they may begin again", t.stem, p))
	}
	switch {
	case s.conflicts == 0:
	case s.move.AcceptMisplaced:
		s.warnf("%d entries of the store %s are dropped, because another task has an entry with the same key.", s.conflicts, t.stem)
	default:
		refusals = append(refusals, fmt.Errorf("%d entries of the store %s have a key that another task has too, so the scaled application has split "+
			"their state. Use --rewind, or add --accept-misplaced-records to keep one entry of each key", s.conflicts, t.stem))
	}
	return errors.Join(refusals...)
}
