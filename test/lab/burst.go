package lab

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/coordinatord/coordinatord/test/load"
)

const (
	burstClients = 8
	burstGroups  = 5 // of each client
	burstWindow  = 8 // commits in flight on each connection
)

// Burst is a [Load] of pipelined commits at full speed, to groups without members. A client that loses its connection waits for
// the next call of Served, so that no later commit can hide a lost one.
type Burst struct {
	addrs    []string
	ledgers  [burstClients][burstGroups]load.Ledger
	running  errgroup.Group
	stopping atomic.Bool
	commits  atomic.Int64
}

// NewBurst prepares the load. The first call of Served starts it, and the caller must call Stop.
func NewBurst(addrs []string, topic string, partitions int) *Burst {
	b := &Burst{addrs: addrs}
	for i := range burstClients * burstGroups {
		b.ledgers[i%burstClients][i/burstClients] = load.Ledger{Group: fmt.Sprintf("burst-%d", i), Topic: topic, Partitions: partitions}
	}
	return b
}

// Served stops the clients, requires that every acknowledged commit is there, and starts the clients again.
func (b *Burst) Served(ctx context.Context) (time.Time, error) {
	if err := b.Stop(); err != nil {
		return time.Time{}, err
	}
	b.stopping.Store(false)
	for i := range b.ledgers {
		ledgers := b.ledgers[i][:]
		c, err := dialAndVerify(b.addrs[i%len(b.addrs)], ledgers)
		// Any daemon may refuse a fetch while Kafka is slow.
		for next := i + 1; err != nil && (kerr.IsRetriable(err) || b.mayRetry(err)) && ctx.Err() == nil; next++ {
			Pause(ctx, 10*time.Millisecond)
			c, err = dialAndVerify(b.addrs[next%len(b.addrs)], ledgers)
		}
		if err != nil {
			return time.Time{}, err
		}
		b.running.Go(func() error { return b.commit(c, ledgers) })
	}
	return time.Now(), nil
}

// Stop awaits the commits in flight and returns the first refusal that a failover does not explain.
func (b *Burst) Stop() error {
	b.stopping.Store(true)
	return b.running.Wait()
}

// Commits returns how many commits were acknowledged.
func (b *Burst) Commits() int64 { return b.commits.Load() }

// mayRetry tells whether a failover explains an error. A single daemon has no failover.
func (b *Burst) mayRetry(err error) bool {
	code, refused := errors.AsType[*kerr.Error](err)
	return len(b.addrs) > 1 && !errors.Is(err, load.ErrBroken) && (!refused || code.Retriable)
}

func dialAndVerify(addr string, ledgers []load.Ledger) (*load.Conn, error) {
	c, err := load.Dial(addr)
	if err != nil {
		return nil, err
	}
	for i := range ledgers {
		if err := ledgers[i].Verify(c); err != nil {
			_ = c.Close()
			return nil, fmt.Errorf("group %s: %w", ledgers[i].Group, err)
		}
	}
	return c, nil
}

// commit commits for the groups in turn, until Stop or the end of the connection.
func (b *Burst) commit(c *load.Conn, ledgers []load.Ledger) error {
	defer c.Close()
	var window [burstWindow]*kmsg.OffsetCommitRequest
	for sent, answered := 0, 0; ; answered++ {
		for ; sent-answered < burstWindow && !b.stopping.Load(); sent++ {
			window[sent%burstWindow] = ledgers[sent%len(ledgers)].Next()
			_ = c.Send(window[sent%burstWindow]) // Receive notices a lost connection, after the answers that did arrive.
		}
		if answered == sent {
			return nil
		}
		req := window[answered%burstWindow]
		resp, err := c.Receive(req)
		if err != nil {
			return nil // Faults end connections.
		}
		switch err := load.CheckCommit(resp); {
		case err == nil:
			ledgers[answered%len(ledgers)].Acknowledge(req)
			b.commits.Add(1)
		case !b.mayRetry(err):
			return err
		}
	}
}
