package lab

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"golang.org/x/sync/errgroup"

	"github.com/coordinatord/coordinatord/test/load"
)

// Steady is a [Load] of groups with one member each, which commit at a steady pace and follow their coordinator.
type Steady struct {
	groups  []*load.Steady
	running *errgroup.Group
	cancel  context.CancelFunc
	ended   <-chan struct{}
}

// StartSteady starts n groups, named config.Group-0 and so on, spread over the addresses. The caller must call Stop.
func StartSteady(ctx context.Context, n int, config load.SteadyConfig) *Steady {
	s := &Steady{}
	ctx, s.cancel = context.WithCancel(ctx)
	s.running, ctx = errgroup.WithContext(ctx)
	s.ended = ctx.Done()
	for i := range n {
		g := &load.Steady{SteadyConfig: config}
		g.Group = fmt.Sprintf("%s-%d", config.Group, i)
		first := i % len(config.Addrs)
		g.Addrs = slices.Concat(config.Addrs[first:], config.Addrs[:first])
		s.groups = append(s.groups, g)
		s.running.Go(func() error { return g.Run(ctx) })
	}
	return s
}

// Served waits until each group has committed again. It returns at once if a group has failed.
func (s *Steady) Served(ctx context.Context) (last time.Time, err error) {
	again := make([]<-chan time.Time, len(s.groups))
	for i, g := range s.groups {
		again[i] = g.Again()
	}
	last = time.Now()
	for i, g := range s.groups {
		select {
		case at := <-again[i]:
			if at.After(last) {
				last = at
			}
		case <-s.ended:
			return last, cmp.Or(s.Stop(), errors.New("the load was stopped"))
		case <-ctx.Done():
			return last, fmt.Errorf("group %s does not commit again: %w", g.Group, ctx.Err())
		}
	}
	return last, nil
}

// Stop ends the groups and returns the first failure. It may be called again.
func (s *Steady) Stop() error {
	s.cancel()
	return s.running.Wait()
}

// Verify requires that the daemon at addr has every acknowledged commit. Call it after Stop.
func (s *Steady) Verify(ctx context.Context, addr string) error {
	ctx, cancel := context.WithTimeout(ctx, recoveryTimeout)
	defer cancel()
	c, err := load.DialTLS(addr, s.groups[0].TLS)
	if err != nil {
		return err
	}
	defer c.Close()
	for _, g := range s.groups {
		err := g.Verify(c)
		for kerr.IsRetriable(err) && ctx.Err() == nil { // the daemon refuses a fetch while Kafka is slow
			Pause(ctx, 20*time.Millisecond)
			err = g.Verify(c)
		}
		if err != nil {
			return fmt.Errorf("group %s: %w", g.Group, err)
		}
	}
	return nil
}

// Tally sums what the groups have seen.
func (s *Steady) Tally() (sum load.Tally) {
	for _, g := range s.groups {
		sum.Add(g.Tally())
	}
	return sum
}

// ResetTally clears the tally.
func (s *Steady) ResetTally() {
	for _, g := range s.groups {
		g.ResetTally()
	}
}
