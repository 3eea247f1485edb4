package main

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/test/load"
)

// stableTimeout bounds one rebalance of a consumer group.
const stableTimeout = time.Minute

// consumerGroup is a group whose members have a connection each, and heartbeat when the last answer tells them to.
type consumerGroup struct {
	addr, name, topic string
	fail              context.CancelCauseFunc // ends the context of all members
	running           sync.WaitGroup
	quit              []chan struct{} // by member, oldest first; closing one makes the member leave

	mu      sync.Mutex
	owners  *ownership
	pending int                // joins and leaves that are yet to be sent
	last    time.Time          // when the last one was sent
	took    chan time.Duration // gets the time from then until the group is stable; nil: nobody waits
}

// join starts n members at once, and returns the time from the last join until the group is stable.
func (g *consumerGroup) join(ctx context.Context, n int) (time.Duration, error) {
	start := make(chan struct{})
	for range n {
		c, err := load.Dial(g.addr)
		if err != nil {
			close(start)
			return 0, err
		}
		quit := make(chan struct{})
		g.quit = append(g.quit, quit)
		g.running.Go(func() {
			defer c.Close()
			<-start
			if err := g.member(ctx, c, quit); err != nil {
				g.fail(err)
			}
		})
	}
	return g.measure(ctx, n, start)
}

// leave makes the oldest member leave, and returns the time until the group is stable.
func (g *consumerGroup) leave(ctx context.Context) (time.Duration, error) {
	oldest := g.quit[0]
	g.quit = g.quit[1:]
	return g.measure(ctx, 1, oldest)
}

// measure closes trigger, which makes that many members join or leave.
func (g *consumerGroup) measure(ctx context.Context, members int, trigger chan struct{}) (time.Duration, error) {
	took := make(chan time.Duration, 1)
	g.mu.Lock()
	g.pending, g.took = members, took
	g.mu.Unlock()
	close(trigger)
	select {
	case d := <-took:
		return d, nil
	case <-ctx.Done():
		return 0, context.Cause(ctx)
	case <-time.After(stableTimeout):
		return 0, errors.New("the group did not become stable")
	}
}

func (g *consumerGroup) member(ctx context.Context, c *load.Conn, quit <-chan struct{}) error {
	m := load.NewConsumer(g.name, g.topic)
	g.change(func() { g.owners.members[m] = owned{} })
	for {
		if err := m.Heartbeat(c); err != nil {
			return err
		}
		if err := g.answered(m); err != nil {
			return err
		}
		select {
		case <-time.After(m.Wait):
		case <-quit:
			g.change(func() { g.owners.remove(m) })
			return m.Leave(c)
		case <-ctx.Done():
			return nil
		}
	}
}

// change notes that a join or a leave is about to be sent.
func (g *consumerGroup) change(apply func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	apply()
	g.pending--
	g.last = time.Now()
}

func (g *consumerGroup) answered(m *load.Consumer) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if err := g.owners.update(m); err != nil {
		return err
	}
	if g.took != nil && g.pending == 0 && g.owners.stable() {
		g.took <- time.Since(g.last)
		g.took = nil
	}
	return nil
}

// stableGroup forms a group over one connection, without waiting for their intervals.
func stableGroup(ctx context.Context, c *load.Conn, name string, size groupSize) ([]*load.Consumer, error) {
	ctx, cancel := context.WithTimeout(ctx, stableTimeout)
	defer cancel()
	members, owners := make([]*load.Consumer, size.members), newOwnership(size.partitions)
	for i := range members {
		members[i] = load.NewConsumer(name, size.topic())
	}
	for {
		for _, m := range members {
			for due := true; due; due = m.Wait == 0 && ctx.Err() == nil {
				if err := errors.Join(m.FullHeartbeat(c), owners.update(m)); err != nil {
					return nil, err
				}
			}
		}
		if owners.stable() {
			return members, nil
		}
		if err := pause(ctx); err != nil {
			return nil, err
		}
	}
}
