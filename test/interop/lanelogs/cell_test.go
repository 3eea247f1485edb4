package lanelogs

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/worker"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// A reader is a way to read a partition.
type reader string

const (
	onKafka  reader = "control" // a plain consumer without the daemon
	onTopic  reader = "topic"
	onView   reader = "view"
	onLanes  reader = "lane"
	onRanges reader = "worker"
)

const heartbeat = 500 * time.Millisecond

// A cell is one group of a row of the table.
type cell struct {
	reader  reader
	resumed bool // its members are stopped while the log changes

	name, topic string
	group       string
	bootstrap   string
	options     []kgo.Opt         // of plain members
	adjust      func(*kgo.Record) // changes a record before they commit it, unless it is nil
	bed         *testbed.Bed      // has its daemon; nil for a control
	control     *cell             // nil for a control

	stop    func() // nil while it has no members
	started int    // members so far
	failure error  // the first; the row no longer waits for a cell that has one
	log     testbed.Output

	mu    sync.Mutex
	calls []call // in the order of processing
}

// A call is the processing of a record.
type call struct {
	*kgo.Record
	member string
	lease  uint64
}

func (c *cell) process(member string, lease uint64, record *kgo.Record) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.calls = append(c.calls, call{record, member, lease})
}

func (c *cell) processed() []call {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.calls)
}

// size returns the number of members, which all have work.
func (c *cell) size() int {
	if c.reader == onKafka || c.reader == onTopic {
		return 1
	}
	return 2
}

// join starts the members, unless they run. The first is alone for a moment, and may be given the whole partition.
func (c *cell) join() {
	if c.stop != nil {
		return
	}
	run := c.consume
	if c.reader == onRanges {
		run = c.work
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	for i := range c.size() {
		c.started++
		member := fmt.Sprint(c.group, "-", c.started)
		log := slog.New(slog.NewTextHandler(&c.log, nil)).With("member", c.started)
		running.Go(func() {
			lab.Pause(ctx, time.Duration(i)*2*heartbeat)
			err := run(ctx, member, log)
			for errors.Is(err, kerr.UnknownTopicID) { // franz-go refuses a recreated topic until the application restarts
				err = run(ctx, member, log)
			}
			log.Info("ended", "error", err)
		})
	}
	c.stop = func() {
		cancel()
		running.Wait()
	}
}

// leave stops the members of cells, in an orderly way.
func leave(cells []*cell) {
	var leaving sync.WaitGroup
	for _, c := range cells {
		if c.stop != nil {
			leaving.Go(c.stop)
			c.stop = nil
		}
	}
	leaving.Wait()
}

// consume is a plain member. After each poll it commits the offsets that follow its records, so it never commits past a marker.
func (c *cell) consume(ctx context.Context, member string, log *slog.Logger) error {
	logPartitions := func(event string) func(context.Context, *kgo.Client, map[string][]int32) {
		return func(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
			if len(partitions) > 0 {
				log.Info(event, "partitions", partitions[c.topic])
			}
		}
	}
	client, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(strings.Split(c.bootstrap, ",")...), kgo.ClientID(member), kgo.ConsumerGroup(c.group), kgo.ConsumeTopics(c.topic),
		kgo.ConsumeStartOffset(kgo.NewOffset().AtStart()), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(),
		kgo.FetchMaxWait(heartbeat), kgo.HeartbeatInterval(heartbeat), kgo.MetadataMinAge(heartbeat),
		kgo.OnPartitionsAssigned(logPartitions("assigned")), kgo.OnPartitionsRevoked(logPartitions("revoked")), kgo.OnPartitionsLost(logPartitions("lost")),
	}, c.options...)...)
	if err != nil {
		return err
	}
	defer client.CloseAllowingRebalance()
	for {
		fetches := client.PollFetches(ctx)
		select {
		case <-ctx.Done():
			return nil
		default:
		}
		for _, failed := range fetches.Errors() {
			log.Warn("poll failed", "partition", failed.Partition, "error", failed.Err)
			if errors.Is(failed.Err, kerr.UnknownTopicID) {
				return failed.Err
			}
		}
		records := fetches.Records()
		for _, record := range records {
			c.process(member, 0, record)
		}
		if len(records) > 0 {
			err := c.commit(context.WithoutCancel(ctx), client, records)
			log.Info("committed", "records", len(records), "first", records[0].Offset, "last", records[len(records)-1].Offset, "error", err)
		}
		client.AllowRebalance()
	}
}

func (c *cell) commit(ctx context.Context, client *kgo.Client, records []*kgo.Record) error {
	var committed []*kgo.Record
	for _, record := range records {
		clone := *record
		if c.adjust != nil {
			c.adjust(&clone)
		}
		committed = append(committed, &clone)
	}
	return client.CommitRecords(ctx, committed...)
}

func (c *cell) work(ctx context.Context, member string, log *slog.Logger) error {
	w, err := worker.New(worker.Config{
		Brokers: strings.Split(c.bootstrap, ","), Group: c.group, Topics: []string{c.topic}, Logger: log,
		HeartbeatInterval: heartbeat, CommitInterval: heartbeat, Options: []kgo.Opt{kgo.MetadataMinAge(heartbeat)},
		Handler: func(ctx context.Context, record *kgo.Record) error {
			info, _ := worker.InfoFrom(ctx)
			c.process(member, info.Lease, record)
			return nil
		},
	})
	if err != nil {
		return err
	}
	return w.Run(ctx)
}
