package suite

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/internal/view"
)

const (
	viewPrefill = 100 // rounds before the members start
	viewResume  = 20  // rounds that come when all members have ended
)

// An audience is one run of a scenario whose members read a view.
type audience struct {
	scenario
	behind string // the topic behind the view
	factor int32
	feeder *viewFeeder
	log    *viewLog
}

// RunView plays a scenario of a view. The logs of the members stay in dir. An error is one of the suite itself; what goes wrong is
// in the result.
func RunView(ctx context.Context, c *Client, target Target, kind Kind, dir string) (*Result, error) {
	topic, partitions, factor := topicOf(dir), int32(1), int32(8)
	if kind != View1x8 {
		partitions, factor = 3, 4
	}
	reader := *c
	if kind == View1x8 && !c.Committed {
		reader.Committed = true
		reader.args = append(slices.Clone(c.args), "--isolation", "read_committed")
	}
	plain, err := newScenario(&reader, target, kind, dir, topic)
	if err != nil {
		return nil, err
	}
	s := &audience{scenario: *plain, behind: topic, factor: factor}
	s.topic, s.size = topic+".view", partitions*factor
	if s.admin, err = newAdmin(target); err != nil {
		return nil, err
	}
	defer s.admin.close()
	if s.feeder, err = newViewFeeder(target.Bootstrap(), topic, s.size, c.Lacks); err != nil {
		return nil, err
	}
	defer s.feeder.close()
	if s.log, err = newViewLog(target.Kafka(), topic, partitions, factor, reader.Committed); err != nil {
		return nil, err
	}
	defer s.log.close()
	defer s.killAll()
	begin := time.Now()
	if s.step(ctx, "fill", s.fillView) {
		s.feeder.run()
		if brokers, ok := target.(*Brokers); ok {
			s.finishView(ctx, s.playMove(ctx, brokers), "A", "B")
		} else {
			s.finishView(ctx, s.playMembers(ctx), "A", "D")
		}
	}
	s.result.Took = time.Since(begin)
	return s.result, s.journal.save(filepath.Join(dir, "journal.jsonl"))
}

// fillView creates the topic, produces what is there before the members are, and shows it as a view.
func (s *audience) fillView(ctx context.Context) error {
	if err := s.admin.create(ctx, s.size/s.factor, nil, s.behind); err != nil {
		return err
	}
	factor := fmt.Sprint(s.factor)
	if err := s.admin.create(ctx, -1, map[string]*string{view.ConfigOf: &s.behind, view.ConfigFactor: &factor}, s.topic); err != nil {
		return err
	}
	s.feeder.feed(viewPrefill)
	s.feeder.sparse()
	return s.feeder.flush(ctx)
}

// playMove has two members read on while the leaders of the topic move.
func (s *audience) playMove(ctx context.Context, kafka *Brokers) bool {
	return s.step(ctx, "join", func(ctx context.Context) error {
		if err := s.start("A", "B"); err != nil {
			return err
		}
		return s.share(ctx, 0, "A", "B")
	}) && s.step(ctx, "move", func(ctx context.Context) error {
		if err := kafka.Move(ctx); err != nil {
			return err
		}
		return s.share(ctx, s.journal.mark(), "A", "B")
	})
}

// finishView plays what scenarios of views end with: the coordinator dies, everything is read and committed, the members end, another
// one comes back.
func (s *audience) finishView(ctx context.Context, ok bool, members ...string) {
	ok = ok && s.step(ctx, "crash", func(ctx context.Context) error {
		return s.crash(ctx, members...)
	}) && s.step(ctx, "drain", func(ctx context.Context) error {
		if err := s.feeder.halt(ctx); err != nil {
			return err
		}
		return s.readAll(ctx)
	}) && s.step(ctx, "end", func(ctx context.Context) error {
		return s.stop(ctx, members...)
	}) && s.step(ctx, "resume", s.resumeView)
	err := s.judgeView(ctx)
	if !ok {
		return
	}
	s.step(ctx, "records", func(context.Context) error { return err })
	s.step(ctx, "offsets", func(ctx context.Context) error {
		if err := s.readAll(ctx); err != nil || !s.client.kcat {
			return err
		}
		return s.readToEnd(ctx)
	})
}

// resumeView lets one member read what came after all had ended, and nothing else.
func (s *audience) resumeView(ctx context.Context) error {
	before, err := s.log.read(ctx)
	if err != nil {
		return err
	}
	mark := s.journal.mark()
	s.feeder.feed(viewResume)
	if err := s.feeder.flush(ctx); err != nil {
		return err
	}
	if err := s.start("E"); err != nil {
		return err
	}
	if err := s.readAll(ctx); err != nil {
		return err
	}
	if err := s.stop(ctx, "E"); err != nil {
		return err
	}
	after, err := s.log.read(ctx)
	if err != nil {
		return err
	}
	entries, _ := s.journal.since(mark)
	entries, err = after.numbered(entries)
	return errors.Join(err, resumed(entries, before.ends()))
}

// readAll waits until everything that the view shows is committed.
func (s *audience) readAll(ctx context.Context) error {
	content, err := s.log.read(ctx)
	if err != nil {
		return err
	}
	return retry(ctx, func(ctx context.Context) error {
		if err := s.alive(); err != nil {
			return err
		}
		committed, err := s.admin.committed(ctx, s.group, s.topic)
		if err != nil {
			return err
		}
		return content.read(committed)
	})
}

// readToEnd has kcat read the whole view outside of a group. It ends by itself once it is told that it is at the end of each partition, which
// a partition whose last records are another one's never reaches by its records.
func (s *audience) readToEnd(ctx context.Context) error {
	content, err := s.log.read(ctx)
	if err != nil {
		return err
	}
	out, err := exec.CommandContext(ctx, "kcat", "-b", s.target.Bootstrap(), "-C", "-e", "-q", "-t", s.topic, "-o", "beginning", "-f", "%p %o\n").Output()
	if err != nil {
		return fmt.Errorf("kcat -e: %w", err)
	}
	want := int64(0)
	for _, n := range content.ends() {
		want += n
	}
	if got := int64(bytes.Count(out, []byte("\n"))); got != want {
		return fmt.Errorf("kcat -e read %d of %d records", got, want)
	}
	return nil
}

// judgeView judges the whole run by what Kafka has.
func (s *audience) judgeView(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	content, err := s.log.read(ctx)
	if err != nil {
		return err
	}
	if s.client.Committed && len(content.hidden) == 0 {
		return errors.New("no transaction was aborted, so nothing shows that aborted records are left out")
	}
	entries, _ := s.journal.since(0)
	entries, err = content.numbered(entries)
	j := newJournal()
	j.entries = entries
	s.result.Verdict = j.judge(content.ends(), s.closed*s.client.Drops, s.client.Stale)
	if len(s.result.Verdict.Faults) > 0 {
		err = errors.Join(err, errors.New(strings.Join(s.result.Verdict.Faults, "; ")))
	}
	return errors.Join(err, again(entries), s.feeder.lost(s.log.logs))
}
