package rollout

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/coordinatord/coordinatord/test/interop/member"
	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// A tally counts the events of several transactional groups.
type tally struct{ commits, failures atomic.Int64 }

// OnGroupManageError implements [kgo.HookGroupManageError]. An expired session is such an error.
func (c *tally) OnGroupManageError(error) { c.failures.Add(1) }

// transform copies records in transactions until ctx ends or the producer is fenced. Its timeouts barely hold on a slow Kafka.
func (c *tally) transform(ctx context.Context, output string, options ...kgo.Opt) error {
	session, err := kgo.NewGroupTransactSession(append(options, kgo.WithHooks(c), kgo.DefaultProduceTopic(output), kgo.Balancers(kgo.RangeBalancer()),
		kgo.SessionTimeout(6*time.Second), kgo.HeartbeatInterval(member.Heartbeat), kgo.TransactionTimeout(10*time.Second))...)
	if err != nil {
		return err
	}
	defer session.Close()
	for ctx.Err() == nil {
		if session.PollFetches(ctx).NumRecords() == 0 {
			continue
		}
		if err := session.Begin(); err != nil {
			return err
		}
		written := session.ProduceSync(ctx, kgo.StringRecord("v")).FirstErr() == nil
		committed, err := session.End(ctx, kgo.TransactionEndTry(written))
		if err != nil && ctx.Err() == nil {
			return err
		}
		if committed {
			c.commits.Add(1)
		}
	}
	return nil
}

// transactionVersion1 makes a client use the protocol with the most round trips.
func transactionVersion1() kgo.Opt {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.Produce.Int16(), 11)
	versions.SetMaxKeyVersion(kmsg.EndTxn.Int16(), 4)
	versions.SetMaxKeyVersion(kmsg.TxnOffsetCommit.Int16(), 4)
	return kgo.MaxVersions(versions)
}

// franz-go's heartbeats wait behind its EndTxn, so each round trip that a daemon adds comes out of the session.
func TestTransactionsAtASlowBroker(t *testing.T) {
	const groups, output = 3, "out"
	if !selected("slow-transactions", false) {
		return
	}
	b, proxy := startFedBehindProxy(t, testbed.Topic{Partitions: 2})
	b.CreateTopic(output, testbed.Topic{})
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer proxy.SetDelay(0)
	defer cancel()
	tallies := map[string]*tally{"direct": {}, "kafka": {}, "daemon": {}} // the last two are homes of groups behind the daemons
	for name, c := range tallies {
		route := []kgo.Opt{kgo.SeedBrokers(strings.Split(b.Daemons.Bootstrap(), ",")...)}
		if name == "direct" {
			route = []kgo.Opt{kgo.SeedBrokers(proxy.Listener.Advertised)}
		}
		for i := range 2 * groups {
			id, group := fmt.Sprint(name, "/", i), fmt.Sprint(name, "-", i%groups)
			own := []kgo.Opt{kgo.ConsumerGroup(group), kgo.ConsumeTopics(b.Topic), kgo.TransactionalID(id), transactionVersion1()}
			running.Go(func() { assert.NoError(t, c.transform(ctx, output, append(own, route...)...), id) })
		}
	}
	lab.Pause(ctx, 15*time.Second)
	proxy.SetDelay(slowBrokerDelay)
	for _, c := range tallies {
		c.commits.Store(0)
		c.failures.Store(0)
	}
	lab.Pause(ctx, time.Minute)
	direct := tallies["direct"].commits.Load()
	assert.Positive(t, direct)
	for name, c := range tallies {
		t.Logf("%s: %d commits, %d failures", name, c.commits.Load(), c.failures.Load())
		assert.Zero(t, c.failures.Load(), name)
		assert.GreaterOrEqual(t, float64(c.commits.Load())/float64(direct), 0.8, name)
	}
}
