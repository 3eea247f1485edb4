package suite

import (
	"context"
	"fmt"
	"time"

	"github.com/coordinatord/coordinatord/test/interop/member"
)

// playStatic is the scenario of members with an instance id.
func (s *scenario) playStatic(ctx context.Context) {
	restart := func(ctx context.Context, old, name string, end func() error, others ...string) error {
		mark, begin := s.journal.mark(), time.Now()
		if err := end(); err != nil {
			return err
		}
		if err := s.start(name); err != nil {
			return err
		}
		if err := s.share(ctx, mark, append(others, name)...); err != nil {
			return err
		}
		if time.Since(begin) >= (member.Args{Instance: name}).Session() {
			return nil // It took so long that its session has ended, which disturbs the others.
		}
		if s.client.Replans && old == "B" {
			return nil // B leads, so the client decides whether the others are disturbed.
		}
		entries, _ := s.journal.since(mark)
		n := 0
		for _, o := range others {
			n += moves(entries, o)
		}
		s.result.Facts["others are disturbed by the restart of "+old] = fmt.Sprint(n > 0)
		return nil
	}
	ok := s.step(ctx, "join", func(ctx context.Context) error {
		if err := s.startStatic(ctx); err != nil {
			return err
		}
		if err := s.share(ctx, 0, "A", "B", "C"); err != nil {
			return err
		}
		return s.describe(ctx)
	}) && s.step(ctx, "restart", func(ctx context.Context) error {
		return restart(ctx, "C", "C2", func() error { return s.stop(ctx, "C") }, "A", "B")
	}) && s.step(ctx, "kill", func(ctx context.Context) error {
		return restart(ctx, "B", "B2", func() error { s.kill("B"); return nil }, "A", "C2")
	})
	s.finish(ctx, ok, "A", "B2", "C2")
}

// startStatic starts A, B and C. The first to join leads the group, so B goes ahead where a leader's restart differs from another's.
func (s *scenario) startStatic(ctx context.Context) error {
	if !s.client.Replans {
		return s.start("A", "B", "C")
	}
	if err := s.start("B"); err != nil {
		return err
	}
	if err := s.share(ctx, 0, "B"); err != nil {
		return err
	}
	return s.start("A", "C")
}
