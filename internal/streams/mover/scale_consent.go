package mover

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/coordinatord/coordinatord/internal/streams/mover/evidence"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

// This file has the refusals of a scaling that leaves the state whole, but changes results. The operator can accept each.

// sampleInputs samples all inputs, also those that feed no store. It refuses only where the daemons cannot keep records in order.
func (s *Scaling) sampleInputs(ctx context.Context) error {
	for _, in := range s.move.Inputs {
		if _, err := s.classifier.sample(ctx, in.From, evidence.SampleOffsets/10); err != nil {
			return fmt.Errorf("cannot read its input %s: %w", in.From.Name, err)
		}
	}
	if s.wanted.HasOrdered() && !s.KnowsUndo {
		return errors.New("a daemon is of v0.5.0, and would spread the records without a key: upgrade all of them first, or add --accept-unordered")
	}
	return nil
}

// keylessWarnings says what becomes of the records without a key that the samples show.
func (s *Scaling) keylessWarnings() (warnings []string) {
	for _, in := range s.wanted.Inputs {
		if s.classifier == nil || in.Kept > 0 || s.classifier.samples[in.Topic] == nil || s.classifier.samples[in.Topic].Keyless.N == 0 {
			continue
		}
		warning := fmt.Sprintf("%s has records without a key. ", in.Topic)
		switch {
		case !in.Ordered:
			warning += "They are spread over the tasks, and lose their order."
		case s.move.Record.Divided(in.Topic) != nil:
			warning += fmt.Sprintf("They keep their order, so the tasks from %d on get none of them. Only streams undo and a new scaling can change that.", in.Partitions)
		default:
			warning += fmt.Sprintf("They keep their order, so the tasks from %d on get none of them. --accept-unordered spreads them, if their order does not matter.", in.Partitions)
		}
		warnings = append(warnings, warning)
	}
	return warnings
}

func (s *Scaling) refuseLateRecords() error {
	var all []error
	for _, t := range s.stores() {
		if s.windowed(t) {
			all = append(all, s.refuseLate(t, s.classifier.behindRepartition(t)))
		}
	}
	for i := range s.kept {
		all = append(all, s.refuseLateWhileKept(&s.kept[i]))
	}
	return errors.Join(all...)
}

// refuseLateWhileKept judges a store by its settings, since its entries are not read. Its own tasks need not change for it to drop records.
func (s *Scaling) refuseLateWhileKept(t *Topic) error {
	switch {
	case t.repartition:
	case t.settings.deleted:
		return s.refuseLate(t, "its tasks read one")
	case t.compactionLag() >= additionalRetention:
		return s.refuseLate(t, "its tasks read one, and the history of a versioned store ends like a grace period")
	}
	return nil
}

// refuseLate refuses to scale the writers of a store, given evidence that it lies behind a repartition topic.
func (s *Scaling) refuseLate(t *Topic, evidence string) error {
	part := s.layout.Of(t.Name)
	if evidence == "" || s.request.AcceptLate {
		return nil
	}
	var writers []string
	if part != nil {
		for _, p := range part.Upstream.Scaled() {
			writers = append(writers, p.Inputs[0])
		}
		if writers == nil {
			return nil
		}
	}
	return unlessKept(missingFlag("--accept-late-records", "the store %s has windows behind a repartition topic: %s. The tasks before that topic would pass through a backlog "+
		"at different event times, and the windows would drop the records of the slower tasks as late. Add --accept-late-records if the grace period covers "+
		"the longest backlog, or if that loss is acceptable", t.stem, evidence), writers...)
}

// windowed omits the stores that only hold results back: the windows beside them drop the records.
func (s *Scaling) windowed(t *Topic) bool {
	return t.evidence != nil && t.join == nil && (t.settings.deleted || t.Kind != "" && t.Kind != Program) && s.move.presumed(t) != KeyValue && !t.holdsResults(s.move.presumed(t))
}

// behindRepartition returns the evidence that a store gets records from a repartition topic; "" if there is none. That its tasks
// read one does not suffice, since each operator has its own time for late records.
func (c *classifier) behindRepartition(t *Topic) string {
	if r := c.responsesFor(t); r != nil { // the results of a join have the keys and timestamps of its input, and so leave no trace
		return "its tasks may read " + r.Name
	}
	repartitions := c.repartitions(t)
	if len(repartitions) == 0 {
		return ""
	}
	if t.subtopology != nil && len(t.subtopology.Sources) == 0 {
		return "its tasks read " + repartitions[0].Name
	}
	if i := slices.IndexFunc(repartitions, func(r *Topic) bool { return slices.Contains(scale.NamedAfter(t.Name), r.Name) }); i >= 0 {
		return "its tasks read " + repartitions[i].Name
	}
	f, inputs := t.evidence.Fits[c.presumed(t)], t.sources.Inputs()
	readAlone := func(input string) bool {
		return !slices.ContainsFunc(c.readWith(input), func(name string) bool { return find(c.topics, name) != nil })
	}
	readsBoth := t.subtopology != nil || len(f.FedBy) > 0 && !slices.ContainsFunc(slices.Collect(maps.Keys(f.FedBy)), readAlone)
	switch in := &f.InInputs; {
	case t.Refusal != nil && c.refuseRespelt(t, f, false) != nil: // the other bytes explain all of the following
		return ""
	case readsBoth && t.evidence.Values > 0 && (in.Matched == 0 || in.Unmatched*10 > in.Matched):
		return "its tasks read one, and its entries do not have the keys and timestamps of their other inputs"
	case c.readsOnlyInputs(t, f):
		return ""
	case in.Contradicts(inputs), in.Found == 0 && f.InSources.Found > 0, in.Unexplained.N >= evidence.FewKeys && in.Unexplained.N > in.Found:
		return "no input has " + in.Example() + " of its changelog"
	case in.Crossed >= evidence.FewKeys && in.Crossed*2 > in.Found:
		return "its entries have the timestamps of input records with other keys"
	case c.hidesReaders(t) && in.Unmatched >= evidence.FewKeys && in.Unmatched*10 > in.Matched:
		return "no input has the keys and timestamps of its entries, and a classic application shows only while it runs whether their tasks read one"
	}
	return ""
}

// hidesReaders reports whether it is unknown which other topics are read with an input that has the keys of a store. The repartitioned
// side of a join has the keys of the other side, so those keys alone do not show that the store gets its records from that input.
func (c *classifier) hidesReaders(t *Topic) bool {
	f := t.evidence.Fits[c.presumed(t)]
	return t.subtopology == nil && slices.ContainsFunc(t.sources.Inputs(), func(s *evidence.Sample) bool {
		return f.FedBy[s.Topic] && len(c.readWith(s.Topic)) == 0
	})
}
