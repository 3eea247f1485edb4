package mover

import (
	"context"
	"errors"
	"fmt"

	"github.com/coordinatord/coordinatord/internal/streams/mover/evidence"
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
