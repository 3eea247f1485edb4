package streams

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// maxPoll is the max.poll.interval.ms of the instances at Kafka, and so their rebalance timeout. They have to wait for longer.
const maxPoll = 10 * time.Second

// A rollback has one instance on the daemon, and one that a rolling deploy starts at Kafka.
type rollback struct {
	*application
	testbed.Operator
	orders        Orders
	produced      int
	old, newcomer *questioned

	mu        sync.Mutex
	committed []*kgo.Record // results
}

// newRollback starts the instance on the daemon, and has it work on a third of the orders. The topic has the application's name.
func newRollback(t *testing.T, name, protocol, topology string, onView bool) *rollback {
	l, name := open(t), name+"-"+protocol
	input := name
	if onView {
		input = l.view(t, name, 1, 2)
	} else {
		require.NoError(t, l.CreateTopic(t.Context(), name, 2))
	}
	r := &rollback{
		application: l.application(t, name, topology, input, exactlyOnce, "group.protocol="+protocol, "num.stream.threads=1",
			"consumer.session.timeout.ms=15000"),
		Bed: &testbed.Bed{T: t, Kafka: l.cluster, Daemons: l.daemon}, Patience: patience,
		orders: Rounds(Customers(2, 10), 36),
	}
	reader := testbed.NewClient(t, l.cluster.Bootstrap(), kgo.ConsumeTopics(name+"-results"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	testbed.NewBackground(t).Go(func(ctx context.Context) {
		for ctx.Err() == nil {
			records := reader.PollFetches(ctx).Records()
			r.mu.Lock()
			r.committed = append(r.committed, records...)
			r.mu.Unlock()
		}
	})
	r.old = r.start(1)
	r.produceThird()
	return r
}

func (r *rollback) seen() []*kgo.Record {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.committed)
}

func (r *rollback) await(event string, holds func() bool) {
	r.t.Helper()
	until(r.t, event, func(context.Context) (bool, error) { return holds(), nil })
}

// produceThird waits for as many results as there are orders then.
func (r *rollback) produceThird() {
	r.t.Helper()
	from := r.produced
	r.produced += len(r.orders) / 3
	require.NoError(r.t, r.orders.Produce(r.t.Context(), r.lab.cluster.Bootstrap(), r.name, from, r.produced))
	r.await("the orders have results", func() bool { return len(r.seen()) >= r.produced })
}

// atKafka counts the members of Kafka's group, which has either type.
func (r *rollback) atKafka() (instances, guards int) {
	count := func(clientID string) {
		if strings.HasPrefix(clientID, "coordinatord") {
			guards++
		} else {
			instances++
		}
	}
	groups, brokers := []string{r.name}, r.lab.cluster.Bootstrap()
	for _, m := range rawRequest(r.t, brokers, &kmsg.DescribeGroupsRequest{Groups: groups}).(*kmsg.DescribeGroupsResponse).Groups[0].Members {
		count(m.ClientID)
	}
	for _, m := range rawRequest(r.t, brokers, &kmsg.StreamsGroupDescribeRequest{Groups: groups}).(*kmsg.StreamsGroupDescribeResponse).Groups[0].Members {
		count(m.ClientID)
	}
	return instances, guards
}

func (r *rollback) guarded() bool {
	_, guards := r.atKafka()
	return guards > 0
}

// committedAtKafka returns the sum of the offsets of Kafka's group.
func (r *rollback) committedAtKafka() (sum int) {
	offsets, err := r.lab.kafka.FetchOffsets(r.t.Context(), r.name)
	require.NoError(r.t, err)
	offsets.Each(func(o kadm.OffsetResponse) { sum += int(o.At) })
	return sum
}

// startAtKafka starts the newcomer on the real topic.
func (r *rollback) startAtKafka() {
	r.settings = append(r.settings, "bootstrap.servers="+r.lab.cluster.Bootstrap(), "topic="+r.name, fmt.Sprint("max.poll.interval.ms=", maxPoll.Milliseconds()))
	r.newcomer = r.start(2)
	r.await("the newcomer has joined", func() bool {
		instances, _ := r.atKafka()
		return instances > 0
	})
}

// staysIdle watches the newcomer for longer than its timeouts.
func (r *rollback) staysIdle() {
	r.t.Helper()
	for range 2 * maxPoll / time.Second {
		idle := assert.Empty(r.t, r.newcomer.Ask("tasks"), "the newcomer's tasks")
		if !idle || !assert.Contains(r.t, []string{"REBALANCING", "RUNNING"}, r.newcomer.Ask("state")) {
			return
		}
		time.Sleep(time.Second)
	}
}

// restartDaemon makes a new leader resume the guard member's session beside the newcomer.
func (r *rollback) restartDaemon() {
	r.lab.daemon.Kill()
	require.NoError(r.t, r.lab.daemon.Start(r.t.Context()))
}

// finish stops the old instance, and returns all results once the newcomer has worked on the last orders.
func (r *rollback) finish() []*kgo.Record {
	require.NoError(r.t, r.old.StopWithin(stopPatience))
	r.await("the newcomer has tasks", func() bool { return strings.HasPrefix(r.newcomer.Ask("tasks"), "0_") })
	r.produceThird()
	r.await("Kafka's group has committed all orders", func() bool { return r.committedAtKafka() == len(r.orders) })
	assert.False(r.t, r.guarded())
	return r.allResults()
}

// allResults returns those before a record that it appends.
func (r *rollback) allResults() (all []*kgo.Record) {
	require.NoError(r.t, produce(r.t.Context(), r.lab.cluster.Bootstrap(), r.name+"-results", []*kgo.Record{{Key: []byte("end")}}))
	end := -1
	r.await("all results are read", func() bool {
		all = r.seen()
		end = slices.IndexFunc(all, func(result *kgo.Record) bool { return string(result.Key) == "end" })
		return end >= 0
	})
	return all[:end]
}

func eachProtocol(t *testing.T, play func(t *testing.T, protocol string)) {
	for _, protocol := range []string{"classic", "streams"} {
		t.Run(protocol, func(t *testing.T) {
			openWithShortSessions(t)
			play(t, protocol)
		})
	}
}

// openWithShortSessions makes the lab that open returns. An instance stays in its group for a session after it has stopped.
func openWithShortSessions(t *testing.T) {
	opened[t] = startLab(t, testbed.Options{Args: []string{"--group.streams.session.timeout.ms=15000"}})
}

// A rolling deploy gives an exactly-once application Kafka's address again. The new instance waits until the old one has stopped.
func TestRollbackCountsEachOrderOnce(t *testing.T) {
	eachProtocol(t, func(t *testing.T, protocol string) {
		r := newRollback(t, "rolled", protocol, "count", false)
		r.startAtKafka()
		r.staysIdle()
		r.restartDaemon()
		r.produceThird()
		r.staysIdle()
		results := r.finish()
		counts, err := countsOf(results)
		require.NoError(t, err)
		assert.Equal(t, len(r.orders), len(results), "committed results") //nolint:testifylint // Len would print them all
		assert.Empty(t, r.orders.wrong(counts))
	})
}

// Kafka gets the lowest offset of the view's partitions, so the orders above it come again, but only after the old instance has stopped.
func TestRollbackFromAView(t *testing.T) {
	eachProtocol(t, func(t *testing.T, protocol string) {
		r := newRollback(t, "viewed", protocol, "copy", true)
		r.startAtKafka()
		r.produceThird()
		r.staysIdle()
		assert.Equal(t, r.produced, len(r.seen()), "committed results") //nolint:testifylint // Len would print them all
		copied := map[string]bool{}
		for _, result := range r.finish() {
			copied[string(result.Value)] = true
		}
		assert.Equal(t, len(r.orders), len(copied), "orders with a result") //nolint:testifylint // Len would print them all
	})
}

// Kafka's offsets of a scaled application are those of before the scaling. So an instance there waits even after the others have stopped.
func TestRollbackOfAScaledApplicationNeverRuns(t *testing.T) {
	eachProtocol(t, func(t *testing.T, protocol string) {
		r := newRollback(t, "scaled", protocol, "copy", false)
		args := []string{"streams", "scale", r.name, "--factor", "2"}
		if protocol == "classic" {
			args = append(args, "--topology="+r.old.SaveTopology())
		}
		r.Must(args...)
		r.startAtKafka()
		r.produceThird()
		r.staysIdle()
		require.NoError(t, r.old.StopWithin(stopPatience))
		r.gone()
		r.staysIdle()
		require.Equal(t, r.produced, len(r.allResults()), "committed results") //nolint:testifylint // Len would print them all
		var described struct {
			Reason string `json:"home_reason"`
		}
		r.Get(t, "/v1/groups/"+r.name, &described)
		assert.Contains(t, described.Reason, "an instance waits at Kafka")
		out, err := r.Try("streams", "export", r.name, "--to", r.lab.cluster.Bootstrap())
		require.Error(t, err)
		assert.Contains(t, out, "members at Kafka")
	})
}

// The guard member's topology has the real topic, by which Kafka would give the changelog one partition. And it must not stay behind.
func TestRollbackGuardLeavesNothingAtKafka(t *testing.T) {
	openWithShortSessions(t)
	r := newRollback(t, "tidy", "streams", "count", true)
	changelog := r.name + "-counts-changelog"
	partitions := func() int {
		topics, err := r.lab.kafka.ListTopics(t.Context(), changelog)
		require.NoError(t, err)
		return len(topics[changelog].Partitions)
	}
	require.True(t, r.guarded())
	require.Equal(t, 2, partitions())

	r.old.Kill() // the group keeps its member, and so its guard member, for a session
	_, err := r.lab.kafka.DeleteTopic(t.Context(), changelog)
	require.NoError(t, err)
	r.gone()
	r.await("the guard member has left", func() bool { return !r.guarded() })
	assert.Zero(t, partitions())
	r.await("Kafka's group is classic, which admits any protocol and topology", func() bool {
		described, err := r.lab.kafka.DescribeGroups(t.Context(), r.name)
		return err == nil && described[r.name].Err == nil && described[r.name].State == "Empty"
	})
	assert.Positive(t, r.committedAtKafka())
}
