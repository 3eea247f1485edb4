package suite

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/view"
	"github.com/twmb/franz-go/pkg/kadm"
)

// RunPattern has a member subscribe to all topics of a pattern. A view that is made then must not join them, or everything would be read
// twice; a topic that is made later must, which shows that the client has looked in between.
func RunPattern(ctx context.Context, c *Client, target Target, dir string) (*Result, error) {
	topic := topicOf(dir)
	s, err := newScenario(c, target, Pattern, dir, topic)
	if err != nil {
		return nil, err
	}
	s.topic = "^" + topic + ".*"
	if s.admin, err = newAdmin(target); err != nil {
		return nil, err
	}
	defer s.admin.close()
	defer s.killAll()
	begin := time.Now()
	first, late := topic, topic+".late"
	_ = s.step(ctx, "fill", func(ctx context.Context) error { return s.fillNamed(ctx, first) }) &&
		s.step(ctx, "join", func(ctx context.Context) error {
			if err := s.start("A"); err != nil {
				return err
			}
			return s.reads(ctx, first)
		}) && s.step(ctx, "topics", func(ctx context.Context) error {
		factor := "4"
		if err := s.admin.create(ctx, -1, map[string]*string{view.ConfigOf: &first, view.ConfigFactor: &factor}, topic+".view"); err != nil {
			return err
		}
		if err := s.fillNamed(ctx, late); err != nil {
			return err
		}
		if err := s.reads(ctx, late); err != nil {
			return err
		}
		assigned, err := s.assigned(ctx)
		if err != nil {
			return err
		}
		topics := assigned.Topics()
		if slices.Sort(topics); !slices.Equal(topics, []string{first, late}) {
			return fmt.Errorf("a member of all topics %s is given %v", s.topic, topics)
		}
		return s.stop(ctx, "A")
	})
	s.result.Took = time.Since(begin)
	entries, _ := s.journal.since(0)
	for _, e := range entries {
		if e.line.Event == "record" {
			s.result.Verdict.Records++
		}
	}
	return s.result, s.journal.save(filepath.Join(dir, "journal.jsonl"))
}

// assigned are the partitions of all members.
func (s *scenario) assigned(ctx context.Context) (kadm.TopicsSet, error) {
	if s.client.Consumer() {
		g, err := s.awaitConsumers(ctx)
		return g.AssignedPartitions(), err
	}
	g, err := s.admin.group(ctx, s.group)
	return g.AssignedPartitions(), err
}

// fillNamed creates a topic with some records.
func (s *scenario) fillNamed(ctx context.Context, topic string) error {
	if err := s.admin.create(ctx, Partitions, nil, topic); err != nil {
		return err
	}
	f, err := newFeeder(s.target, topic)
	if err != nil {
		return err
	}
	defer f.close()
	f.feed(burst)
	return f.flush(ctx)
}

// reads waits for a record of a topic.
func (s *scenario) reads(ctx context.Context, topic string) error {
	return s.journal.wait(ctx, 0, func(entries []entry) error {
		if err := s.alive(); err != nil {
			return err
		}
		if !slices.ContainsFunc(entries, func(e entry) bool { return e.line.Event == "record" && e.line.Topic == topic }) {
			return fmt.Errorf("no record of %s came", topic)
		}
		return nil
	})
}
