package mover

import (
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/streams/keyform"
)

// A view never takes a key out of the real partition that its producer has chosen. So a store can follow any partitioner, as long as its
// inputs keep their real partitions. The place of an entry then proves nothing, and the inputs must show its key in the same real partition.

// A pinning is the number of real partitions within which the entries of a store stay. With 0 the default partitioner alone places them.
// Both give the same task to a key that lies where the default partitioner puts it.
type pinning int32

// task returns the one of so many tasks that owns an entry with this record key.
func (p pinning) task(r *kgo.Record, key []byte, tasks int32) int32 {
	partitions := max(int32(p), 1)
	return r.Partition%partitions + partitions*fetch.Rule{Partitions: partitions, Factor: tasks / partitions}.Bucket(key, r.Offset)
}

func (p pinning) divides(tasks int32) bool { return p == 0 || p > 0 && tasks%int32(p) == 0 }

// inputsOf returns the inputs that the tasks of a store may read.
func (m *Move) inputsOf(t *Topic) []Input {
	return slices.DeleteFunc(slices.Clone(m.Inputs), func(in Input) bool {
		return !slices.Contains(sizesOf(in.From), t.before()) || t.subtopology != nil && !slices.Contains(t.subtopology.Sources, in.From.Name)
	})
}

// possiblePinning returns the real partitions that all inputs of a store have before and after the move; 0 if they differ.
func (m *Move) possiblePinning(t *Topic) pinning {
	inputs := m.inputsOf(t)
	if t.repartition || len(inputs) == 0 {
		return 0
	}
	partitions := inputs[0].From.Partitions
	for _, in := range inputs {
		if len(in.From.Growths) > 0 || in.From.Partitions != partitions || in.To != nil && in.To.Partitions != partitions {
			return 0
		}
	}
	return pinning(partitions)
}

// addMisplaced takes an entry that the default partitioner would put elsewhere. It reports whether an input has its record key in the
// entry's real partition.
func (s *examination) addMisplaced(f *fit, r *kgo.Record, key []byte, hash uint64, inputs samples) bool {
	f.misplaced.add(r)
	if s.pinning == 0 || s.pinning.task(r, key, int32(len(s.partitions))) != r.Partition {
		f.astray.add(r)
		return false
	}
	partition, elsewhere, hashes := r.Partition%int32(s.pinning), false, keyform.Hashes{}
	for _, in := range inputs {
		if _, ok := in.misplaced[hashPlace(hash, partition)]; ok {
			f.pinned = true
			f.custom = f.custom || in.hashes.Custom()
			return true
		}
		_, known := in.keys[hash]
		elsewhere = elsewhere || known && len(in.misplaced) > 0
		hashes.Include(in.hashes)
	}
	if elsewhere || hashes.Contradicts(key, partition, int32(s.pinning)) { // a known hash also places the keys that have expired
		f.astray.add(r)
	}
	return false
}

// unexplained returns the entries whose partition follows neither from the default partitioner nor from that of the producers.
func (f *fit) unexplained() tally {
	if f.pinned {
		return f.astray
	}
	return f.misplaced
}

// mayMixSpellings reports whether equal keys can have reached one task with different bytes: it is the only task, or the producers'
// partitioner may go by something else than these bytes.
func (t *Topic) mayMixSpellings() bool {
	return t.before() == 1 || slices.ContainsFunc(t.kinds(), func(kind Kind) bool { return t.evidence.fits[kind].pinned })
}

// refusePinned refuses to grow the inputs of a store that follows another partitioner. The journal shows that even if they have expired.
func (e *Export) refusePinned() error {
	if e.journal == nil {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(e.journal.Stores)) {
		if e.journal.Stores[name].Pinning != 0 {
			return fmt.Errorf("%s follows producers with another partitioner than the Java client's default. In a grown input their records would miss "+
				"the state of their key, and no flag overrules that. To keep the inputs' size instead, run: %s", name, moveCommand(e.App))
		}
	}
	return nil
}
