package image

import (
	"cmp"
	"slices"

	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

// ScaledApp is the record of a Kafka Streams application that is scaled in place. It replaces the record with the sequence Previous, and
// with 0 a missing one. The phase None removes the record. If the factor of an input changes, the group's offsets change with it.
type ScaledApp struct {
	Previous uint64
	*scale.App
}

func (*ScaledApp) record() {}

// Apps returns the scaled applications. The list and its records never change, so other goroutines may read them.
func (st *State) Apps() scale.Apps { return st.apps }

// App returns the record of a scaled application, or nil.
func (st *State) App(group string) *scale.App { return st.apps.Named(group) }

func (st *State) applyScaledApp(r *ScaledApp) Outcome {
	old, im := st.App(r.Name), st.groups[r.Name]
	if old == nil && r.Previous != 0 || old != nil && r.Previous != old.Sequence {
		return Outcome{Code: CoordinatorNotAvailable, Stale: true}
	}
	if h := st.homes[r.Name]; h != nil && h.Phase.AtKafka() {
		return Outcome{Code: NotCoordinator, Stale: true}
	}
	// Without an old record this is the first one, with the factor 1, or a restored one, whose group has its offsets already.
	if old != nil && im != nil {
		if im.Staged != nil && r.Factor != old.Factor || (r.Phase == scale.Cut || r.Phase == scale.Undoing) && im.Undrained() != "" {
			return Outcome{Code: UnstableOffsetCommit, Stale: true}
		}
		st.renumberOffsets(im, old, r.App)
	}
	app := r.Clone()
	st.apps = st.apps.With(app)
	st.dirtyApps = append(st.dirtyApps, app.Name)
	return Outcome{}
}

func (st *State) renumberOffsets(im *Group, old, next *scale.App) {
	for _, o := range slices.Clone(im.Topics) {
		before, after := inputOf(old, o), inputOf(next, o)
		if next.Phase == scale.Undoing {
			after = nil // as when the record is removed
		}
		switch {
		case before != nil && after != nil && before.ID == after.ID && (after.Growths > before.Growths || len(after.Levels) < len(before.Levels)):
			st.followGrowth(o, before, after, next)
		case before != nil && after != nil && (!old.Parted || before.Factor(old.Factor) > 1): // a kept input may have grown
			st.inheritOffsets(o, before.Tasks(old.Factor), after.Tasks(next.Factor))
		case after != nil:
			st.inheritOffsets(o, after.Partitions, after.Tasks(next.Factor))
		case before != nil && old.Scaled():
			st.foldOffsets(o, before.Partitions, before.Tasks(old.Factor))
		}
		st.dropIfNone(im, o)
	}
	st.markDirty(im)
}

// inputOf returns the input to which offsets belong, or nil.
func inputOf(a *scale.App, o *Offsets) *scale.Input {
	if in := a.Input(o.Topic.Name); in != nil && (in.ID == o.ID || o.ID == TopicID{}) {
		return in
	}
	return nil
}

// followGrowth renumbers the offsets of an input that has grown, or has reached levels. New real partitions start at 0, or
// auto.offset.reset=latest would skip the records of the pause.
func (st *State) followGrowth(o *Offsets, before, after *scale.Input, app *scale.App) {
	count, grown := o.count, after.Partitions > before.Partitions
	o.grow(int(after.Tasks(app.Factor)), int(after.Tasks(app.Factor)))
	for p := range before.Partitions {
		if level := before.LevelOf(p); after.LevelOf(p) == nil && (grown || level != nil) {
			o.shareLowest(before.Virtual([]int32{p}, app.Factor), level)
		}
	}
	for task := after.Tasks(app.Factor) - 1; grown && task >= before.Partitions; task-- { // downwards, since numbers only rise
		if p, bucket := task%after.Partitions, task/after.Partitions; p < before.Partitions {
			o.copyOffset(p+bucket*before.Partitions, task)
		} else {
			o.put(&OffsetPartition{Partition: task, LeaderEpoch: -1}, app.Since, -1)
		}
	}
	st.offsets += o.count - count
}

// shareLowest gives tasks that are level their lowest offset, without its advance, which held for other keys. A task without a commit
// has begun at the end of the level, which may be nil, or later.
func (o *Offsets) shareLowest(tasks []int32, level *scale.Level) {
	var committed []Offset
	for _, task := range tasks {
		if p, ok := o.Get(task); ok && p.Offset >= 0 {
			committed = append(committed, p)
		}
	}
	if len(committed) == 0 {
		return
	}
	lowest := slices.MinFunc(committed, func(a, b Offset) int { return cmp.Compare(a.Offset, b.Offset) })
	metadata, expire := o.Extra(lowest)
	if level != nil && len(committed) < len(tasks) && level.End < lowest.Offset {
		lowest.Offset, lowest.Epoch = level.End, -1
	}
	for _, task := range tasks {
		o.put(&OffsetPartition{Partition: task, LeaderEpoch: lowest.Epoch, Offset: lowest.Offset, Metadata: metadata}, lowest.CommitTime, expire)
	}
}

// inheritOffsets gives each new partition the offset of the one that had its keys. The metadata holds the task's stream time.
func (st *State) inheritOffsets(o *Offsets, before, after int32) {
	count := o.count
	o.grow(int(after), int(after-before))
	for partition := before; partition < after; partition++ {
		o.copyOffset(partition%before, partition)
	}
	st.offsets += o.count - count
}

// foldOffsets gives each real partition the lowest offset of its virtual partitions, and none if one of them has none.
func (st *State) foldOffsets(o *Offsets, partitions, size int32) {
	count := o.count
	for partition := partitions; partition < size; partition++ {
		lowest, has := o.Get(partition % partitions)
		if p, ok := o.Get(partition); has && (!ok || p.Offset < lowest.Offset) {
			o.copyOffset(partition, partition%partitions)
		}
		o.remove(partition)
	}
	st.offsets += o.count - count
}

// copyOffset makes one partition's offset, or its lack, that of another.
func (o *Offsets) copyOffset(from, to int32) {
	p, ok := o.Get(from)
	if !ok {
		o.remove(to)
		return
	}
	metadata, expire := o.Extra(p)
	o.put(&OffsetPartition{Partition: to, LeaderEpoch: p.Epoch, Offset: p.Offset, Metadata: metadata}, p.CommitTime, expire)
	o.setAdvance(to, o.Advance(p))
}

func (st *State) takeDirtyApps(f func(key Key, r Record)) {
	slices.Sort(st.dirtyApps)
	for _, name := range slices.Compact(st.dirtyApps) {
		if key, a := (Key{Kind: KindScaledApp, Name: name}), st.App(name); a != nil {
			f(key, &ScaledApp{App: a})
		} else {
			f(key, nil)
		}
	}
	st.dirtyApps = nil
}
