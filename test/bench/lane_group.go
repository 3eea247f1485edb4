package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
	"github.com/coordinatord/coordinatord/test/lab"
)

// maxPollRecords is the default of the Java consumer.
const maxPollRecords = 500

const allLanes = "--lanes-groups=.*"

// laneDaemon starts a daemon on which every group has lanes.
func laneDaemon(ctx context.Context, e *env) (*lab.Daemon, error) {
	return e.daemon(ctx, allLanes)
}

// orderBy names the order of a group's lanes, which it needs on a topic whose keys are not placed by a standard partitioner.
func orderBy(ctx context.Context, bootstrap, group, order string) error {
	return setGroupConfig(ctx, bootstrap, group, laneconfig.OrderBy, order)
}

func enableLanes(ctx context.Context, bin, bootstrap, group string, flags ...string) error {
	out, err := exec.CommandContext(ctx, bin, append([]string{"lanes", "enable", group, "--bootstrap", bootstrap}, flags...)...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("lanes enable: %w: %s", err, out)
	}
	return nil
}

// plainGroup is a group of franz-go consumers with the default client id, assignor, heartbeats and fetch sizes. Each handles one record
// at a time, and commits after each poll. The group has the name of its topic.
type plainGroup struct {
	addr, topic string
	handle      func(ctx context.Context, member int, r *kgo.Record) error

	// These may be changed before the first member is added.
	options []kgo.Opt                                  // override the defaults
	run     func(member int, client *kgo.Client) error // polls until life ends
	calm    time.Duration                              // see settle
	spare   int                                        // members that may stay without a partition
	paused  bool                                       // members begin with their topic paused

	clients []*kgo.Client

	life    context.Context // of the members
	end     context.CancelCauseFunc
	running sync.WaitGroup

	mu      sync.Mutex
	holds   []int // how many partition numbers each member has
	changed time.Time
}

func newPlainGroup(ctx context.Context, addr, topic string, handle func(context.Context, int, *kgo.Record) error) *plainGroup {
	g := &plainGroup{addr: addr, topic: topic, handle: handle, calm: calm}
	g.run = g.consume
	g.life, g.end = context.WithCancelCause(ctx)
	return g
}

// add starts n members. They are numbered from 0.
func (g *plainGroup) add(n int) error {
	for range n {
		g.mu.Lock()
		member := len(g.holds)
		g.holds = append(g.holds, 0)
		g.mu.Unlock()
		count := func(sign int) func(context.Context, *kgo.Client, map[string][]int32) {
			return func(_ context.Context, _ *kgo.Client, numbers map[string][]int32) {
				g.mu.Lock()
				defer g.mu.Unlock()
				for _, ofTopic := range numbers {
					if n := len(ofTopic); n > 0 {
						g.holds[member] += sign * n
						g.changed = time.Now()
					}
				}
			}
		}
		client, err := kgo.NewClient(append([]kgo.Opt{
			kgo.SeedBrokers(g.addr), kgo.ConsumerGroup(g.topic), kgo.ConsumeTopics(g.topic),
			kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(),
			kgo.OnPartitionsAssigned(count(1)), kgo.OnPartitionsRevoked(count(-1)), kgo.OnPartitionsLost(count(-1)),
		}, g.options...)...)
		if err != nil {
			return err
		}
		if g.paused {
			client.PauseFetchTopics(g.topic)
		}
		g.clients = append(g.clients, client)
		g.running.Go(func() {
			defer client.CloseAllowingRebalance()
			g.end(g.run(member, client))
		})
	}
	return nil
}

func (g *plainGroup) consume(member int, client *kgo.Client) error {
	err := pollAndCommit(g.life, client, maxPollRecords, false, func(r *kgo.Record) error { return g.handle(g.life, member, r) })
	return fmt.Errorf("member %d: %w", member, err)
}

// pollAndCommit handles one record at a time and commits after each poll, until an error or the end of ctx. With byTimer it only marks the
// records for the client's automatic commits.
func pollAndCommit(ctx context.Context, client *kgo.Client, poll int, byTimer bool, handle func(*kgo.Record) error) error {
	for {
		fetches := client.PollRecords(ctx, poll)
		if err := errors.Join(ctx.Err(), fetches.Err()); err != nil {
			return err
		}
		for _, r := range fetches.Records() {
			if err := errors.Join(ctx.Err(), handle(r)); err != nil {
				return err
			}
		}
		if byTimer {
			client.MarkCommitRecords(fetches.Records()...)
		} else {
			_ = client.CommitUncommittedOffsets(ctx) // a refusal shows as repeated records; a share group acknowledges by its next poll
		}
		client.AllowRebalance()
	}
}

// resume lets paused members fetch.
func (g *plainGroup) resume() {
	for _, client := range g.clients {
		client.ResumeFetchTopics(g.topic)
	}
}

// settle waits until every member has a partition or a lane, and no assignment has changed for the time calm.
func (g *plainGroup) settle(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	for {
		g.mu.Lock()
		holds, since := fmt.Sprint(g.holds), time.Since(g.changed)
		idle := 0
		for _, n := range g.holds {
			if n == 0 {
				idle++
			}
		}
		g.mu.Unlock()
		if idle <= g.spare && since >= g.calm {
			return nil
		}
		if err := errors.Join(context.Cause(g.life), pause(ctx)); err != nil {
			return fmt.Errorf("the group has not settled; its members hold %s partition numbers: %w", holds, err)
		}
	}
}

// close stops the members, and returns the error that ended them earlier, if any.
func (g *plainGroup) close() error {
	err := context.Cause(g.life)
	g.end(nil)
	g.running.Wait()
	return err
}

// produceSteadily writes one record a second for each of the keys "key-0", "key-1" and so on, evenly spread, until ctx ends.
// keys must be a multiple of 20.
func produceSteadily(ctx context.Context, addr, topic string, keys int) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.ClientID("bench-producer"), kgo.DefaultProduceTopic(topic), kgo.ProducerLinger(0))
	if err != nil {
		return err
	}
	defer client.Close()
	const ticks = 20
	tick := time.NewTicker(time.Second / ticks)
	defer tick.Stop()
	for n := 0; ; <-tick.C {
		var records []*kgo.Record
		for range keys / ticks {
			records = append(records, &kgo.Record{Key: []byte(keyName(n % keys))})
			n++
		}
		if err := client.ProduceSync(ctx, records...).FirstErr(); ctx.Err() != nil {
			return nil // it was told to end
		} else if err != nil {
			return err
		}
	}
}

// laneSide is a group that is measured, on lanes or on Kafka.
type laneSide struct{ addr, topic string }

// laneSides creates a topic of one partition for the daemon, and one with a partition for each member for Kafka.
func laneSides(ctx context.Context, e *env, d *lab.Daemon, members int) ([2]laneSide, error) {
	sides := [2]laneSide{{d.Bootstrap, e.measuring}, {e.kafka, e.measuring + "-wide"}}
	return sides, errors.Join(e.topic(ctx, sides[0].topic, 1), e.topic(ctx, sides[1].topic, members))
}
