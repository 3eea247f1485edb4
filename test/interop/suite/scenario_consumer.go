package suite

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
)

// playStaticConsumers is the scenario Static for the consumer protocol. There a member that was killed keeps its instance id until its
// session ends or an operator removes it, and Java and librdkafka give up when they find the id taken.
func (s *scenario) playStaticConsumers(ctx context.Context) {
	var before kadm.DescribedConsumerGroup
	ok := s.step(ctx, "join", func(ctx context.Context) (err error) {
		if err := s.start("A", "B", "C"); err != nil {
			return err
		}
		if err := s.share(ctx, 0, "A", "B", "C"); err != nil {
			return err
		}
		before, err = s.awaitConsumers(ctx)
		return err
	}) && s.step(ctx, "restart", func(ctx context.Context) error {
		mark := s.journal.mark()
		if err := s.stop(ctx, "C"); err != nil {
			return err
		}
		if err := s.start("C2"); err != nil {
			return err
		}
		if err := s.share(ctx, mark, "A", "B", "C2"); err != nil {
			return err
		}
		return s.keptPlaces(ctx, before)
	}) && s.step(ctx, "kill", func(ctx context.Context) error {
		mark := s.journal.mark()
		s.kill("B")
		if err := s.admin.remove(ctx, s.group, instanceOf("B")); err != nil {
			return err
		}
		if err := s.start("B2"); err != nil {
			return err
		}
		return s.share(ctx, mark, "A", "B2", "C2")
	})
	s.finish(ctx, ok, "A", "B2", "C2")
}

// remove removes a static member from its group.
func (a *admin) remove(ctx context.Context, group, instance string) error {
	left, err := a.target.LeaveGroup(ctx, kadm.LeaveGroup(group).InstanceIDs(instance))
	if err == nil {
		err = left.Error()
	}
	if err != nil {
		return fmt.Errorf("remove %s: %w", instance, err)
	}
	return nil
}

// playConversion has members of the consumer protocol and others (classic members or workers) take turns in one group, so that
// the group changes its type in both directions: by a join, by a leave and by an expired session.
func (s *crowd) playConversion(ctx context.Context, consumer, other string) {
	step := func(name string, do func(context.Context) error) bool {
		return s.step(ctx, name, func(ctx context.Context) error { return s.works(ctx, func() error { return do(ctx) }) })
	}
	// The type of a group follows range members first, then members of the consumer protocol.
	stays, converts := other, consumer
	if s.kind == WithRange {
		stays, converts = consumer, other
	}
	ok := step("join", func(context.Context) error { return s.join(stays, "A", "B") }) &&
		step("convert", func(context.Context) error { return s.join(converts, "X") }) &&
		step("leave", func(ctx context.Context) error { return s.leave(ctx, "X") }) &&
		step("again", func(context.Context) error { return s.join(converts, "Y") }) &&
		step("replace", func(ctx context.Context) error {
			if err := s.leave(ctx, "A"); err != nil {
				return err
			}
			s.slay("B")
			return s.join(stays, "C")
		}) &&
		step("kill", func(context.Context) error { s.slay("Y"); return nil }) &&
		step("rejoin", func(context.Context) error { return s.join(converts, "Z") })
	s.finishRange(ctx, ok, consumer)
}
