package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/keyrange"
)

// The group whose changes are timed: usual heartbeats, fast handlers, and each key several times a second.
const (
	timesSession   = 9 * time.Second
	timesHeartbeat = 3 * time.Second
	timesCost      = time.Millisecond
	timesKeys      = 64
	timesRate      = 320 // records a second
	timesWorkers   = 4
)

// rangeTimes measures how long keys wait when a worker is added, killed, or leaves. Each worker is a process.
func rangeTimes(ctx context.Context, e *env) (err error) {
	const topic = "range-times"
	if err := e.topic(ctx, topic, 1); err != nil {
		return err
	}
	s, err := e.server()
	if err != nil {
		return err
	}
	d, err := s.Start(ctx)
	if err != nil {
		return err
	}
	defer d.Kill()
	stop, err := steady(e.kafka, topic)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, stop()) }()
	c := &changes{e: e, api: s.HTTP}
	c.herd = newHerd(memberFlags{
		addr: d.Bootstrap, group: topic, topic: topic, session: timesSession, heartbeat: timesHeartbeat, cost: timesCost,
	}, c.watch.heard)
	defer c.herd.close()
	for range timesWorkers {
		if err := c.start(); err != nil {
			return err
		}
	}
	if err := c.rest(ctx); err != nil {
		return err
	}
	var added, killed, left spread
	for range e.rounds(5) {
		for _, step := range []func() error{
			func() error { return c.add(ctx, &added) },
			func() error { return c.end(ctx, &killed, syscall.SIGKILL) },
			func() error { return c.add(ctx, &added) },
			func() error { return c.end(ctx, &left, syscall.SIGTERM) },
		} {
			if err := step(); err != nil {
				return err
			}
		}
	}
	within := func(what string, took spread, limit time.Duration) {
		worst := slices.Max(took)
		e.table.add(row{what: what, ours: took.String(), target: fmt.Sprintf("worst <= %g", limit.Seconds()), holds: verdictIf(worst <= limit.Seconds())})
	}
	within("worker added to handling its first record, s", added, 2*timesHeartbeat+time.Second)
	within("worker killed to all its keys handled by others, s", killed, timesSession+timesHeartbeat+time.Second)
	within("worker told to leave to all its keys handled by others, s", left, timesHeartbeat+time.Second)
	e.table.note("workers that come and go: %d processes on one partition, heartbeats every %v, session %v, %v a record, %d keys with %d records/s; a process is added when its start begins, and left with SIGTERM.",
		timesWorkers, timesHeartbeat, timesSession, timesCost, timesKeys, timesRate)
	return nil
}

// changes lets workers come and go one at a time, and waits for the group to rest after each.
type changes struct {
	e       *env
	api     string
	herd    *herd
	watch   watch
	names   []string // of the workers, the oldest first
	started int
}

func (c *changes) start() error {
	c.started++
	name := fmt.Sprintf("w%d", c.started)
	c.names = append(c.names, name)
	return c.herd.start(name)
}

func (c *changes) rest(ctx context.Context) error {
	return settled(ctx, c.api, c.herd.flags.group, c.names)
}

// add starts a worker and notes how long it takes until it has handled something.
func (c *changes) add(ctx context.Context, took *spread) error {
	begin := monotonic()
	if err := c.start(); err != nil {
		return err
	}
	name := c.names[len(c.names)-1]
	t, err := c.watch.handles(name).since(ctx, begin, name+" handles something")
	if err != nil {
		return err
	}
	c.e.say("%s was added: %v", name, t)
	*took = append(*took, t.Seconds())
	return c.rest(ctx)
}

// end sends the oldest worker a signal that ends it, and notes how long it takes until others have handled each of its keys.
func (c *changes) end(ctx context.Context, took *spread, sig syscall.Signal) error {
	name := c.names[0]
	keys, err := c.keysOf(ctx, name)
	if err != nil {
		return err
	}
	over := c.watch.takeOver(name, keys)
	begin := monotonic()
	if err := c.herd.end(name, sig); err != nil {
		return err
	}
	c.names = c.names[1:]
	t, err := over.since(ctx, begin, fmt.Sprintf("others handle the %d keys of %s", len(keys), name))
	if err != nil {
		return err
	}
	c.e.say("%s with %d keys has ended by %v: %v", name, len(keys), sig, t)
	*took = append(*took, t.Seconds())
	if err := c.rest(ctx); err != nil {
		return err
	}
	_, err = c.herd.ended(ctx, name, sig)
	return err
}

// keysOf returns the keys that a worker has.
func (c *changes) keysOf(ctx context.Context, name string) ([]string, error) {
	ranges, err := rangesOf(ctx, c.api, c.herd.flags.group)
	if err != nil {
		return nil, err
	}
	var keys []string
	for i := range timesKeys {
		slot := keyrange.Slot(steadyKey(i), 0)
		for _, r := range ranges {
			if r.Worker == name && r.Lo <= slot && slot <= r.Hi {
				keys = append(keys, string(steadyKey(i)))
			}
		}
	}
	if len(keys) == 0 {
		return nil, fmt.Errorf("%s has no keys", name)
	}
	return keys, nil
}

func steadyKey(i int) []byte { return fmt.Appendf(nil, "key-%d", i) }

// steady writes records of all keys in turn until it is stopped.
func steady(addr, topic string) (stop func() error, err error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.DefaultProduceTopic(topic), kgo.ProducerLinger(0))
	if err != nil {
		return nil, err
	}
	quit, ended := make(chan struct{}), make(chan error, 1)
	go func() {
		tick := time.NewTicker(time.Second / timesRate)
		defer tick.Stop()
		var failed kgo.FirstErrPromise
		for i := 0; ; i++ {
			select {
			case <-quit:
				ended <- failed.Err()
				return
			case <-tick.C:
			}
			client.Produce(context.Background(), &kgo.Record{Key: steadyKey(i % timesKeys)}, failed.Promise())
		}
	}()
	return func() error {
		close(quit)
		defer client.Close()
		return <-ended
	}, nil
}
