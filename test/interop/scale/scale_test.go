package scale

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// One instance of a count with a repartition topic goes from 2 to 4 to 8 tasks.
func TestCount(t *testing.T) {
	t.Parallel()
	clients := []client{streamsProtocol, classic, classic39}
	t.Run("stopped", func(t *testing.T) {
		forEach(t, clients, func(t *testing.T, c client) {
			a := newRow(t, count, testbed.Options{}).application("count", c).run(1)
			a.stop()
			a.scale(2)
			a.scale(4)
			a.start(1)
			a.runsWith(8)
			a.ends()
		})
	})
	t.Run("running", func(t *testing.T) {
		forEach(t, clients, func(t *testing.T, c client) {
			a := newRow(t, count, testbed.Options{}).application("count", c).run(1)
			a.grows(2)
			a.grows(4)
			a.ends()
		})
	})
}

// Two instances of the whole shop go from 2 to 4 to 8 tasks. Another application and a plain group on the same input notice nothing.
func TestShop(t *testing.T) {
	forEach(t, []client{streamsProtocol, classic, classic39}, func(t *testing.T, c client) {
		r := newRow(t, shop, testbed.Options{})
		a, other := r.application("shop", c).run(2), r.application("other", c, steady).run(1)
		requireUndisturbed := r.plainGroup()
		rebalances := other.instances[1].rebalances()
		for _, factor := range []int{2, 4} {
			a.grows(factor)
			a.await("has standbys", func() error { return a.have("standbys", factor*partitions) })
			a.completes(r.load.rounds() + 10) // the windows that have moved close
		}
		a.ends()
		require.NoError(t, other.have("tasks", partitions))
		require.Equal(t, rebalances, other.instances[1].rebalances())
		other.ends()
		requireUndisturbed()
	})
}

// plainGroup starts a consumer of the input. The result requires that it has had one assignment, and each record once and in order.
func (r *row) plainGroup() (requireUndisturbed func()) {
	var assigned, read atomic.Int64
	consumer := testbed.NewClient(r.T, r.Daemons.Bootstrap(), kgo.ConsumerGroup("plain-"+r.Topic), kgo.ConsumeTopics(r.Topic),
		kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, topics map[string][]int32) {
			assigned.Add(int64(len(topics[r.Topic])))
		}))
	go func() {
		next := map[int32]int64{}
		for r.T.Context().Err() == nil {
			consumer.PollFetches(r.T.Context()).EachRecord(func(record *kgo.Record) {
				assert.Equal(r.T, next[record.Partition], record.Offset, "the plain group's next record")
				next[record.Partition] = record.Offset + 1
				read.Add(1)
			})
		}
	}()
	return func() {
		r.Until("the plain group has all records", func() error {
			return unless(int(read.Load()) == r.load.rounds()*len(customers), "it has %d", read.Load())
		})
		require.EqualValues(r.T, partitions, assigned.Load(), "partitions that were assigned to the plain group")
	}
}

// A member's first join does not show that it is eager, so it cannot be refused.
func TestEagerRebalancing(t *testing.T) {
	t.Parallel()
	a := newRow(t, shop, testbed.Options{}).application("shop", classic39, "upgrade.from=2.3").run(2)
	a.grows(4)
	a.completes(a.load.rounds() + 10)
	a.ends()
}

func TestSettings(t *testing.T) {
	table(t, map[string]func(*testing.T, client){
		// At least once, with a cache and a commit every 30 s. Nothing crashes, so nothing may be counted twice.
		"defaults": func(t *testing.T, c client) {
			a := newRow(t, count, testbed.Options{}).application("count", c)
			a.settings = append(a.settings, "processing.guarantee=at_least_once", "commit.interval.ms=30000", "repartition.purge.interval.ms=30000",
				fmt.Sprint("statestore.cache.max.bytes=", 10<<20), "acceptable.recovery.lag=10000")
			if c == classic {
				a.settings = append(a.settings, "consumer.session.timeout.ms=45000", "consumer.heartbeat.interval.ms=3000")
			}
			a.judge.cached = true
			a.run(2).grows(4, "--assume-earliest") // a task may be before its first commit
			a.ends()
		},
		"client id, static, threads": func(t *testing.T, c client) {
			a := newRow(t, count, testbed.Options{}).application("count", c, "client.id=till-{n}", "group.instance.id=static-{n}", "num.stream.threads=2").run(2)
			a.grows(2, "--client-id=till-")
			a.instances[2].stop() // it keeps its tasks
			a.start(2)
			a.grows(4, "--client-id=till-")
			a.ends()
		},
		"two factors": func(t *testing.T, c client) {
			r := newRow(t, count, testbed.Options{})
			first, second := r.application("first", c).run(1), r.application("second", c).run(1)
			first.grows(4)
			second.grows(3)
			first.ends()
			second.ends()
		},
	})
}
