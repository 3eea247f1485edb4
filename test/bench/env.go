package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/load"
	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/coordinatord/coordinatord/test/testca"
)

// options are the flags that change the measurements.
type options struct {
	quick  bool
	shrink int    // divides the topics, caches and durations of the rows of views
	seed   uint64 // draws the workloads of lane-random
	trace  string // the directory for logs and timelines; "": none are kept
	binary string // of the daemon; "": it is built from the source
	// baseline is the binary with which lane-commits compares; "": the same one, with --force.
	baseline string
	acls     bool // the shared broker has an authorizer
}

// env is what the measurements share: one real broker, the daemon's binary, and the table.
type env struct {
	options
	dir       string
	bin       string
	cluster   *realkafka.Cluster
	kafka     string // the broker's address
	pumped    string // the broker's second listener, whose advertised address is pumpAt
	pumpAt    string
	ports     *realkafka.Ports
	authority *testca.Authority
	table     table
	topics    int    // how many were made for speed
	measuring string // the name of the current measurement

	filledTopics map[topicShape]*filledTopic
	closers      []func()
}

func newEnv(ctx context.Context, o options) (*env, error) {
	e := &env{options: o, filledTopics: map[topicShape]*filledTopic{}}
	if err := e.open(ctx); err != nil {
		e.close()
		return nil, err
	}
	return e, nil
}

func (e *env) open(ctx context.Context) (err error) {
	if e.trace != "" {
		if err := os.MkdirAll(e.trace, 0o755); err != nil {
			return err
		}
	}
	if e.dir, err = os.MkdirTemp("", "coordinatord-bench-"); err != nil {
		return err
	}
	e.bin = e.binary
	if e.bin == "" {
		if e.bin, err = lab.Build(ctx, e.dir); err != nil {
			return err
		}
	}
	if e.ports, err = realkafka.ReservePorts(2); err != nil {
		return err
	}
	at := func(i int) string { return fmt.Sprintf("127.0.0.1:%d", e.ports.Numbers[i]) }
	e.pumped, e.pumpAt = at(0), at(1)
	if e.authority, err = testca.New(e.dir); err != nil {
		return err
	}
	broker, err := e.authority.Issue("broker")
	if err != nil {
		return err
	}
	properties := map[string]string{
		"group.initial.rebalance.delay.ms": "0",
		"group.max.session.timeout.ms":     "1800000",
		"auto.create.topics.enable":        "false",
	}
	if e.acls {
		maps.Copy(properties, withAuthorizer)
	}
	e.say("starting Kafka")
	e.cluster, err = realkafka.Start(ctx, realkafka.Options{
		Measured:   e.shrink == 1, // counts need no optimising compiler
		Keystore:   broker.Both,
		Listeners:  []realkafka.Listener{{Name: "PUMPED", Addr: e.pumped, Advertised: e.pumpAt}},
		Properties: properties,
	})
	if err != nil {
		return err
	}
	e.kafka = e.cluster.Bootstrap()
	return e.coordinates(ctx)
}

// another starts a Kafka that replaces the common one until done is called.
func (e *env) another(ctx context.Context, o realkafka.Options) (done func(), err error) {
	o.Measured = true
	cluster, err := realkafka.Start(ctx, o)
	if err != nil {
		return nil, err
	}
	shared := e.kafka
	e.kafka = cluster.Bootstrap()
	return func() {
		e.kafka = shared
		_ = cluster.Close() // nothing of it is needed any more
	}, nil
}

// coordinates makes Kafka create and load its offsets topic: until then it coordinates no group, or only some.
func (e *env) coordinates(ctx context.Context) error {
	if err := e.topic(ctx, "warm-up", 1); err != nil {
		return err
	}
	c, err := load.Dial(e.kafka)
	if err != nil {
		return err
	}
	defer c.Close()
	const groups = 400 // by hash, enough to meet each of the offsets topic's 50 partitions
	for g := 0; g < groups; {
		name := fmt.Sprintf("warm-up-%d", g)
		find := kmsg.NewPtrFindCoordinatorRequest()
		find.SetVersion(2)
		find.CoordinatorKey = name
		if _, err := c.Request(find); err != nil {
			return err
		}
		resp, err := c.Request(load.CommitRequest(name, "warm-up", 1, 0))
		if err != nil {
			return err
		}
		if load.CheckCommit(resp) == nil {
			g++
			continue
		}
		if err := pause(ctx); err != nil {
			return err
		}
	}
	return nil
}

// pause waits before Kafka is asked again for something that has no event to wait for.
func pause(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(50 * time.Millisecond):
		return nil
	}
}

func (e *env) close() {
	for _, f := range e.closers {
		f()
	}
	if e.cluster != nil {
		_ = e.cluster.Close()
	}
	if e.ports != nil {
		e.ports.Release()
	}
	if e.dir != "" {
		_ = os.RemoveAll(e.dir)
	}
}

func (e *env) say(format string, a ...any) {
	fmt.Fprintf(os.Stderr, time.Now().Format("15:04:05 ")+format+"\n", a...)
}

// seconds is a duration of a measured run; a try of the benchmark itself takes less.
func (e *env) seconds(n int) time.Duration {
	if e.quick {
		return 500 * time.Millisecond
	}
	return time.Duration(n) * time.Second
}

func (e *env) shrunk(d time.Duration) time.Duration { return d / time.Duration(e.shrink) }

func (e *env) rounds(n int) int {
	if e.quick {
		return 1
	}
	return n
}

// flushDisk waits until the disk has what earlier measurements have written: the next sync would wait for it.
func (e *env) flushDisk(ctx context.Context) error {
	if err := exec.CommandContext(ctx, "sync").Run(); err != nil {
		return fmt.Errorf("sync: %w", err)
	}
	return nil
}

// turns returns the sides in the order of a round, which begins with another one each time: what is measured
// first is measured at another moment of the machine than what comes last.
func turns[T any](sides []T, round int) []T {
	first := round % len(sides)
	return slices.Concat(sides[first:], sides[:first])
}

// server prepares a daemon beside the broker with an empty data directory.
func (e *env) server(args ...string) (*lab.Server, error) {
	dir, err := os.MkdirTemp(e.dir, "data-")
	if err != nil {
		return nil, err
	}
	path, level := filepath.Join(dir, "log.txt"), "warn"
	if e.trace != "" {
		path, level = filepath.Join(e.trace, e.measuring+".log"), "info"
	}
	log, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return nil, err
	}
	args = append([]string{"--group.initial.rebalance.delay.ms", "0", "--log-level", level}, args...)
	s, err := lab.NewServer(e.bin, dir, e.kafka, 1, log, args...)
	if err != nil {
		return nil, err
	}
	e.closers = append(e.closers, s.Close)
	return s, nil
}

func (e *env) daemon(ctx context.Context, args ...string) (*lab.Daemon, error) {
	s, err := e.server(args...)
	if err != nil {
		return nil, err
	}
	return s.Start(ctx)
}

// topic creates a topic in Kafka and waits until its partitions have leaders.
func (e *env) topic(ctx context.Context, name string, partitions int) error {
	c, err := load.Dial(e.kafka)
	if err != nil {
		return err
	}
	defer c.Close()
	req := kmsg.NewPtrCreateTopicsRequest()
	req.SetVersion(7)
	req.TimeoutMillis = 10_000
	t := kmsg.NewCreateTopicsRequestTopic()
	t.Topic, t.NumPartitions, t.ReplicationFactor = name, int32(partitions), 1
	req.Topics = append(req.Topics, t)
	resp, err := c.Request(req)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(resp.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode); err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
		return fmt.Errorf("create topic %s: %w", name, err)
	}
	for {
		meta := kmsg.NewPtrMetadataRequest()
		meta.SetVersion(9)
		mt := kmsg.NewMetadataRequestTopic()
		mt.Topic = &name
		meta.Topics = append(meta.Topics, mt)
		resp, err := c.Request(meta)
		if err != nil {
			return err
		}
		if led(resp.(*kmsg.MetadataResponse).Topics[0], partitions) {
			return nil
		}
		if err := pause(ctx); err != nil {
			return err
		}
	}
}

func led(t kmsg.MetadataResponseTopic, partitions int) bool {
	if t.ErrorCode != 0 || len(t.Partitions) != partitions {
		return false
	}
	for _, p := range t.Partitions {
		if p.ErrorCode != 0 || p.Leader < 0 {
			return false
		}
	}
	return true
}
