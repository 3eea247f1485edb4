package suite

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"
)

// The run of the example: one worker of it beside three in Go, which handle a record as long as it does.
const (
	exampleBacklog = 1200 // records of each partition, more than is handled while the shares are measured
	exampleKeys    = 500  // of each partition
	exampleWorkers = 3    // of each process in Go
	exampleHandler = 20 * time.Millisecond
	exampleWindow  = 5 * time.Second
	// exampleShare is how much of its share the example must do at least: it reads, commits and handles one after another.
	exampleShare = 0.8
	// exampleTries is how often the share is measured: a busy machine takes from the example, which has one thread, first.
	exampleTries = 4
)

// RunExample runs the range member of examples/python beside workers in Go through `coordinatord dev`. It must do its share,
// get ranges from workers in Go and give ranges to them, and nothing may be handled twice.
func RunExample(ctx context.Context, bin, dir string, example, worker *Client) (result *Result, err error) {
	s, err := newCrowd(Example, example.Name, dir)
	if err != nil {
		return nil, err
	}
	python, golang := *example, *worker
	python.handler, golang.handler = exampleHandler, exampleHandler
	golang.args = []string{"--workers", fmt.Sprint(exampleWorkers)}
	s.clients = map[string]*Client{"python": &python, "go": &golang}
	begin := time.Now()
	defer func() { s.result.Took = time.Since(begin) }()
	if !s.step(ctx, "start", func(ctx context.Context) error {
		dev, err := StartDev(ctx, bin, filepath.Join(dir, "daemon"), "--topics", fmt.Sprintf("%s:%d", s.topic, rangePartitions))
		if err != nil {
			return err
		}
		s.target = dev
		return s.connect()
	}) {
		return s.result, nil
	}
	defer func() { err = errors.Join(err, s.target.Close()) }()
	defer s.disconnect()
	defer s.killAll()
	s.feeder.partitions, s.feeder.keys = rangePartitions, exampleKeys
	s.playExample(ctx)
	return s.result, s.journal.save(filepath.Join(dir, "journal.jsonl"))
}

func (s *crowd) playExample(ctx context.Context) {
	ok := s.step(ctx, "fill", func(ctx context.Context) error {
		s.feeder.feed(exampleBacklog)
		return s.feeder.flush(ctx)
	}) && s.step(ctx, "join", func(ctx context.Context) error {
		if err := s.join("go", "go-1"); err != nil {
			return err
		}
		if err := s.handles(ctx, 0, "go-1"); err != nil {
			return err
		}
		if err := s.join("python", "python"); err != nil {
			return err
		}
		if err := s.handles(ctx, 0, "python"); err != nil {
			return err
		}
		return s.moved(ctx, 0, "go-1", "python")
	}) && s.step(ctx, "share", s.exampleShare) && s.step(ctx, "give", func(ctx context.Context) error {
		mark := s.journal.mark()
		if err := s.join("go", "go-2"); err != nil {
			return err
		}
		return s.moved(ctx, mark, "python", "go-2")
	}) && s.step(ctx, "take", func(ctx context.Context) error {
		s.feeder.feed(exampleBacklog / 3)
		mark := s.journal.mark()
		if err := s.leave(ctx, "go-2"); err != nil {
			return err
		}
		return s.moved(ctx, mark, "go-2", "python")
	}) && s.step(ctx, "drain", func(ctx context.Context) error {
		if err := s.feeder.flush(ctx); err != nil {
			return err
		}
		return s.drained(ctx)
	}) && s.step(ctx, "end", func(ctx context.Context) error { return s.leave(ctx, "python", "go-1") })
	j := s.judgeAll()
	if ok {
		s.step(ctx, "records", func(context.Context) error { return j.Err() })
	}
}

// handles waits until a member has handled records.
func (s *crowd) handles(ctx context.Context, mark int, name string) error {
	return retry(ctx, func(context.Context) error {
		if err := s.alive(); err != nil {
			return err
		}
		entries, _ := s.journal.since(mark)
		n := 0
		for _, e := range entries {
			if e.member == name && e.line.Event == "end" {
				n++
			}
		}
		if n < enough {
			return fmt.Errorf("%s has handled %d records", name, n)
		}
		return nil
	})
}

// moved waits until, after the mark, a member handles records of keys that another one had before.
func (s *crowd) moved(ctx context.Context, mark int, from, to string) error {
	return retry(ctx, func(context.Context) error {
		if err := s.alive(); err != nil {
			return err
		}
		entries, _ := s.journal.since(0)
		owner, n := map[string]string{}, 0
		for i, e := range entries {
			if e.line.Event != "end" || e.line.Key == nil {
				continue
			}
			if i >= mark && e.member == to && owner[*e.line.Key] == from {
				n++
			}
			owner[*e.line.Key] = e.member
		}
		if n < enough {
			return fmt.Errorf("%s has handled %d records of keys that %s had", to, n, from)
		}
		return nil
	})
}

// exampleShare measures how much the example does while there is enough to do for all.
func (s *crowd) exampleShare(ctx context.Context) (err error) {
	for try := range exampleTries {
		if try > 0 {
			s.feeder.feed(exampleBacklog / 2) // what was handled meanwhile
		}
		if err = s.measureShare(ctx); err == nil || ctx.Err() != nil {
			return err
		}
	}
	return err
}

func (s *crowd) measureShare(ctx context.Context) error {
	mark := s.journal.mark()
	select {
	case <-time.After(exampleWindow):
	case <-ctx.Done():
		return ctx.Err()
	}
	entries, _ := s.journal.since(mark)
	its, all := 0, 0
	for _, e := range entries {
		if e.line.Event == "end" {
			all++
			if e.member == "python" {
				its++
			}
		}
	}
	if all == 0 {
		return fmt.Errorf("nothing was handled in %v", exampleWindow)
	}
	share := float64(its) / (float64(all) / (exampleWorkers + 1))
	s.result.Facts[shareFact] = fmt.Sprintf("%.2f", share)
	if share < exampleShare {
		return fmt.Errorf("one of %d workers handled %d of %d records: %.2f of its share, not %.2f", exampleWorkers+1, its, all, share, exampleShare)
	}
	return nil
}
