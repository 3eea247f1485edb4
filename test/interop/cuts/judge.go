package cuts

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/dev/oracle"
	"github.com/twmb/franz-go/pkg/kgo"
)

// judge gives the oracle what each group did up to a round that is written after the last cut.
func (r *rig) judge(ctx context.Context) error {
	last, aborts := r.nextRound(), r.aborter.aborts.Load()
	if err := r.awaitClients(ctx, last, patience); err != nil {
		return err
	}
	err := await(ctx, patience, func(context.Context) error {
		if r.aborter.aborts.Load() < aborts+2 { // The observer has looked between the two.
			return errors.New("the aborting producer does not go on")
		}
		return nil
	})
	errs := []error{err}
	records := 0
	for _, c := range r.clients {
		if c.Kind == transactional {
			if err := r.readOutput(ctx, c, last); err != nil {
				errs = append(errs, fmt.Errorf("%s: %w", c.group(), err))
			}
		}
		verdict := r.verdict(c, last)
		if err := verdict.Err(); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", c.group(), err))
		}
		records = verdict.Records
		c.mu.Lock()
		if len(verdict.Duplicates) > 0 || c.restarts > 0 {
			fmt.Printf("%s: records processed again: %s; starts after an error: %d\n", c.name(), verdict.Causes(), c.restarts)
		}
		c.mu.Unlock()
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	fmt.Printf("Each of %d groups has processed all %d records in the order of their keys, exactly once with transactions.\n", len(r.clients), records)
	fmt.Printf("No acknowledged commit was lost. Of %d aborted transactions, between %d committed ones, none has an offset committed.\n",
		r.aborter.aborts.Load(), r.aborter.commits.Load())
	return nil
}

// verdict judges a group's work on the rounds up to last.
func (l *load) verdict(c *client, last int) *oracle.Verdict {
	l.mu.Lock()
	defer l.mu.Unlock()
	c.mu.Lock()
	defer c.mu.Unlock()
	ends := l.rounds[last].ends
	e := oracle.Evidence{Keys: map[int32][]*string{}, Away: l.away}
	for p, keys := range l.keys {
		e.Keys[p] = keys[:ends[p]]
	}
	e.HandlerCalls = slices.DeleteFunc(slices.Clone(c.handlerCalls), func(h oracle.HandlerCall) bool { return h.Offset >= ends[h.Partition] })
	switch c.Kind {
	case ranged:
		e.Unit = time.Nanosecond
	case transactional:
		e.Explain = func(_, _ *oracle.HandlerCall) oracle.Cause { return oracle.Unexplained }
	}
	return e.Judge()
}

// readOutput takes the committed output of a transactional group for its handler calls, until each key has passed the round last.
func (r *rig) readOutput(ctx context.Context, c *client, last int) error {
	reader, err := newClient(r.kafka.Bootstrap(), kgo.ConsumeTopics(c.group()), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		return err
	}
	defer reader.Close()
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	ends, passed := r.written()[last].ends, map[string]bool{}
	for len(passed) < keyCount {
		fetches := reader.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return fmt.Errorf("read the output: %w", err)
		}
		for _, record := range fetches.Records() {
			r.mu.Lock()
			input, ok := r.places[string(record.Key)+string(record.Value)]
			r.mu.Unlock()
			if !ok || input.Offset >= ends[input.Partition] { // The feeder may not have noted the newest round yet.
				passed[string(record.Key)] = true
				continue
			}
			c.mu.Lock()
			at := int64(len(c.handlerCalls))
			c.handlerCalls = append(c.handlerCalls, oracle.HandlerCall{
				Member: c.group(), Partition: input.Partition, Offset: input.Offset, Key: input.Key, Begun: at, Ended: at, Done: true,
			})
			c.mu.Unlock()
		}
	}
	return nil
}
