package suite

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// playDynamic is the scenario of members without an instance id.
func (s *scenario) playDynamic(ctx context.Context) {
	s.finish(ctx, s.playMembers(ctx), "A", "D")
}

// playMembers lets members join, leave and die, until A and D are left.
func (s *scenario) playMembers(ctx context.Context) bool {
	return s.step(ctx, "join", func(ctx context.Context) error {
		if err := s.start("A", "B", "C"); err != nil {
			return err
		}
		if err := s.share(ctx, 0, "A", "B", "C"); err != nil {
			return err
		}
		return s.describe(ctx)
	}) && s.step(ctx, "leave", func(ctx context.Context) error {
		mark := s.journal.mark()
		if err := s.close(ctx, "C"); err != nil {
			return err
		}
		return s.share(ctx, mark, "A", "B")
	}) && s.step(ctx, "kill", func(ctx context.Context) error {
		mark := s.journal.mark()
		s.kill("B")
		return s.share(ctx, mark, "A")
	}) && s.step(ctx, "rejoin", func(ctx context.Context) error {
		mark := s.journal.mark()
		if err := s.start("D"); err != nil {
			return err
		}
		return s.share(ctx, mark, "A", "D")
	})
}

// close ends a member, which leaves the group, or does not, as its client should.
func (s *scenario) close(ctx context.Context, name string) error {
	begin := time.Now()
	if err := s.stop(ctx, name); err != nil {
		return err
	}
	closed := time.Now()
	for {
		members, err := s.admin.members(ctx, s.group)
		if err != nil {
			return err
		}
		switch left := !slices.Contains(members, name); {
		case left == s.client.Leaves:
			return nil
		case left && time.Since(begin) >= session: // it took so long that its session has ended
			return nil
		case left, time.Since(closed) >= leaveTime:
			return fmt.Errorf("after the close of %s the group has the members %v", name, members)
		}
		time.Sleep(50 * time.Millisecond)
	}
}
