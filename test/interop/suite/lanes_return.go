package suite

import (
	"context"
	"errors"
	"fmt"

	"github.com/coordinatord/coordinatord/test/interop/member"
)

// playReturn takes a group back to plain Kafka while its lanes stand at different offsets.
func (s *laneGroup) playReturn(ctx context.Context) bool {
	return s.change(ctx, "join", func(context.Context) error {
		return s.join("A")
	}) && s.change(ctx, "split", func(ctx context.Context) error {
		return s.joinAndEnable(ctx, "B", "C")
	}) && s.step(ctx, "kill", func(ctx context.Context) error {
		s.slay("B")
		if err := s.journal.wait(ctx, s.journal.mark(), func(entries []entry) error { return busy(entries, []string{"A", "C"}) }); err != nil {
			return err
		}
		s.slay("A", "C") // before B's session ends, so its lanes stay behind
		return nil
	}) && s.step(ctx, "offsets", s.copyOffsets) && s.change(ctx, "kafka", func(context.Context) (err error) {
		s.history.reset = member.Monotonic()
		s.admin.target.Close()
		s.admin.target = s.admin.kafka
		s.members["K"], err = start(s.client, s.journal, s.dir, s.target.Kafka(), s.topic, s.group, "K", "")
		return err
	})
}

// copyOffsets waits until Kafka has the group's low watermark, which must lie below the furthest lane.
func (s *laneGroup) copyOffsets(ctx context.Context) error {
	if s.kind == LanesExport {
		if err := s.awaitMembers(ctx); err != nil {
			return err
		}
		if err := s.command(ctx, owner, "groups", "export", "--to", s.target.Kafka(), "--group", s.group, "--execute", "--force"); err != nil {
			return err
		}
	}
	var low int64
	if err := retry(ctx, func(ctx context.Context) error {
		ours, err1 := s.admin.committed(ctx, s.group, s.topic)
		theirs, err2 := (&admin{target: s.admin.kafka}).committed(ctx, s.group, s.topic)
		if low = ours[0]; low == 0 || theirs[0] != low {
			return errors.Join(err1, err2, fmt.Errorf("the low watermark is %d, and Kafka has %d", low, theirs[0]))
		}
		return nil
	}); err != nil {
		return err
	}
	entries, _ := s.journal.since(0)
	for _, e := range entries {
		for _, offset := range e.line.Offsets {
			if offset > low+latest/2 {
				return nil
			}
		}
	}
	return fmt.Errorf("no lane was committed far beyond the low watermark %d, so the run shows nothing", low)
}
