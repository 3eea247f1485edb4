package mover

import (
	"fmt"
	"maps"
	"slices"

	"github.com/coordinatord/coordinatord/internal/streams/mover/evidence"
	"github.com/coordinatord/coordinatord/internal/streams/mover/layout"
)

// inputsOf returns the inputs that the tasks of a store may read.
func (m *Move) inputsOf(t *Topic) []Input {
	return slices.DeleteFunc(slices.Clone(m.Inputs), func(in Input) bool {
		return !slices.Contains(sizesOf(in.From), t.before()) || !t.mayMeet(in.From.Name) ||
			t.subtopology != nil && !slices.Contains(t.subtopology.Sources, in.From.Name)
	})
}

// possiblePinning returns the real partitions that all inputs of a store have before and after the move; 0 if they differ.
func (m *Move) possiblePinning(t *Topic) layout.Pinning {
	if t.hasSubscriptions() {
		return t.join.pinning
	}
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
	return layout.Pinning(partitions)
}

// mayMixSpellings reports whether equal keys can have reached one task with different bytes: it is the only task, or the producers'
// partitioner may go by something else than these bytes.
func (t *Topic) mayMixSpellings() bool {
	return t.before() == 1 || slices.ContainsFunc(t.kinds(), func(kind Kind) bool { return t.evidence.Fits[kind].Pinned })
}

// refuseImitation demands a declaration where the producers' partitioner will no longer give the task of a key. An application must
// imitate that partitioner to query or join such a store, and neither its topics nor its topology show whether it does.
func (m *Move) refuseImitation(t *Topic) error {
	other := t.pinning != 0 || t.evidence.Values == 0 && t.evidence.Pinning != 0 && t.sources.Inputs().Misplaced()
	if !other || t.Partitions == int32(t.evidence.Pinning) || m.AssumeNoStreamPartitioner {
		return nil
	}
	return missingFlag("--assume-no-stream-partitioner", "the producers for the store %s have another partitioner than the Java client's default. A StreamPartitioner "+
		"that imitates theirs, in queryMetadataForKey or in a repartition() before a join, would silently miss the task of a key. "+
		"Add --assume-no-stream-partitioner if the application has none, and no later release will", t.stem)
}

// sawOtherPartitioner also covers the inputs that feed no store yet.
func (s *Scaling) sawOtherPartitioner() bool {
	return s.classifier != nil && evidence.Samples(slices.Collect(maps.Values(s.classifier.samples))).Inputs().Misplaced()
}

// refusePinned refuses to grow the inputs of a store that follows another partitioner. The journal shows that even if they have expired.
func (e *Export) refusePinned() error {
	if e.journal == nil {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(e.journal.Stores)) {
		if e.journal.Stores[name].Pinning != 0 {
			return fmt.Errorf("%s follows producers with another partitioner than the Java client's default. In a grown input their records would miss "+
				"the state of their key, and no flag overrules that. To keep the inputs' size instead, run: %s", name, e.App.UndoCommand())
		}
	}
	return nil
}
