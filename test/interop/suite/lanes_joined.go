package suite

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/coordinatord/coordinatord/test/realkafka"

	"github.com/coordinatord/coordinatord/test/interop/member"
)

// playJoined has five static members on two topics of two partitions, which have the same keys.
func (s *laneGroup) playJoined(ctx context.Context) bool {
	return s.change(ctx, "join", func(context.Context) error {
		return s.join("A")
	}) && s.change(ctx, "split", func(ctx context.Context) error {
		return s.joinAndEnable(ctx, "B", "C", "D", "E")
	}) && s.step(ctx, "pairs", func(ctx context.Context) error {
		return s.await(ctx, func(context.Context) error {
			entries, _ := s.journal.since(0)
			return paired(sinceRebalance(entries))
		})
	}) && s.step(ctx, "restart", s.restartStatic) && s.step(ctx, "describe", s.describeByTool) && s.step(ctx, "disable", func(ctx context.Context) error {
		s.history.reset = member.Monotonic()
		if err := s.switchLanes(ctx, "disable"); err != nil {
			return err
		}
		return s.awaitWhole(ctx)
	})
}

// restartStatic restarts C, which must get its lanes back by one join while no other member moves.
func (s *laneGroup) restartStatic(ctx context.Context) error {
	mark := s.journal.mark()
	if err := s.stop(ctx, "C"); err != nil {
		return err
	}
	if err := s.join("C2"); err != nil {
		return err
	}
	if err := s.awaitWork(ctx); err != nil {
		return err
	}
	entries, _ := s.journal.since(0)
	if was, is := lastAssigned(entries, "C"), lastAssigned(entries, "C2"); !slices.Equal(was, is) || moves(entries, "C2") != 1 {
		return fmt.Errorf("member C had the numbers %v; after its restart and %d changes it has %v", was, moves(entries, "C2"), is)
	}
	for name := range s.members {
		if name != "C2" && moves(entries[mark:], name) > 0 {
			return fmt.Errorf("%s has rebalanced when C restarted", name)
		}
	}
	return nil
}

func lastAssigned(entries []entry, name string) []int32 {
	for _, e := range slices.Backward(entries) {
		if e.member == name && e.line.Event == "assigned" {
			return slices.Sorted(slices.Values(e.line.Partitions))
		}
	}
	return nil
}

// describeByTool requires that kafka-consumer-groups shows every member, and only real partitions, each with its low watermark.
func (s *laneGroup) describeByTool(ctx context.Context) error {
	if err := s.awaitEnd(ctx); err != nil {
		return err
	}
	defer s.produce()
	out, err := realkafka.Tool(ctx, "kafka-consumer-groups", "--bootstrap-server", s.target.Bootstrap(), "--describe", "--group", s.group)
	if err != nil {
		return err
	}
	want, shown, members := map[string]bool{}, map[string]bool{}, map[string]bool{}
	for _, f := range s.feeders {
		for p := range f.partitions {
			end := strconv.FormatInt(f.n, 10)
			want[fmt.Sprint([]string{f.topic, fmt.Sprint(p), end, end, "0"})] = true
		}
	}
	for line := range strings.Lines(out) {
		// GROUP TOPIC PARTITION CURRENT-OFFSET LOG-END-OFFSET LAG CONSUMER-ID …
		if f := strings.Fields(line); len(f) > 6 && f[0] == s.group {
			shown[fmt.Sprint(f[1:6])], members[f[6]] = true, true
		}
	}
	if !maps.Equal(shown, want) || len(members) != len(s.members) {
		return fmt.Errorf("want %d members and the rows %v, but kafka-consumer-groups prints\n%s", len(s.members), slices.Sorted(maps.Keys(want)), out)
	}
	return nil
}
