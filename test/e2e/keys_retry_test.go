package e2e

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/test/lab"
)

func TestABadPolicyChangesNothing(t *testing.T) {
	t.Parallel()
	_, d, kafka, daemon := bothSides(t)
	kafka.withOrders("k")
	daemon.commitOrders(0)
	for flags, refusal := range map[string]string{
		"--then-skip-to dead":                     "needs --retry-after",
		"--retry-after 1s --then-skip-to missing": "dead-letter topic missing does not exist",
		"--retry-after 1s --then-skip-to orders":  "the group reads orders itself",

		"--retry-after 1s --then-skip-to __consumer_offsets": "is internal to Kafka",
	} {
		d.says(exitFailed, "lanes enable g "+flags, refusal)
	}
	require.NotContains(t, d.says(exitOK, "lanes enable g", "Lanes are on").stdout, "retry-after")
	d.says(exitOK, "lanes enable g --retry-after 1h --then-skip-to dead", "without --park-after")
	d.says(exitOK, "lanes enable g --output json", `"skip_from": \[\s*"orders"\s*\]`)
	d.says(exitFailed, "lanes enable g --retry-after=", "needs --retry-after")
	d.says(exitOK, "lanes enable new --retry-after 1h --then-skip-to dead", "no record is skipped yet")
	daemon.commit("new", "orders", 0)
	d.says(exitOK, "lanes enable new --then-skip-to dead --output json", `"skip_from": \[\s*"orders"\s*\]`)
	d.says(exitUsage, "lanes enable g --max-skips-per-hour 0", "--then-skip-to ''")

	d.says(exitOK, "keys park g --key k", "--retry-after delivers it again")
	d.says(exitOK, "keys list g", "gets retry 1 of 1 from")
	d.says(exitOK, "keys park g --key k --no-retry", "wait until keys retry")
	d.says(exitOK, "groups describe g --verbose", "is not retried")
}

// pickyConsumer commits all records but those of the value "bad", and those behind one in its lane. It writes a record of another key
// before each poll, and returns the values that it has committed.
func pickyConsumer(t *testing.T, d *node) (committed func() []string) {
	t.Helper()
	var mu sync.Mutex
	var values []string
	var running sync.WaitGroup
	ctx, stop := context.WithCancel(t.Context())
	member, producer := laneMember(t, d, "app"), kafkaClient(t, upstreamOf(d))
	t.Cleanup(func() { stop(); running.Wait() })
	running.Go(func() {
		for i := 0; await.Sleep(ctx, 100*time.Millisecond); i++ {
			producer.Produce(ctx, &kgo.Record{Topic: "orders", Key: fmt.Append(nil, "other-", i)}, nil)
		}
	})
	running.Go(func() {
		blockedAt := map[int32]int64{}
		for ctx.Err() == nil {
			for r := range member.PollFetches(ctx).RecordsAll() {
				if at, blocked := blockedAt[r.Partition]; blocked && r.Offset == at+1 && string(r.Value) == "behind" {
					delete(blockedAt, r.Partition) // it comes only once the bad one is skipped
				}
				if string(r.Value) == "bad" {
					blockedAt[r.Partition] = r.Offset
				}
				if _, blocked := blockedAt[r.Partition]; !blocked && member.CommitRecords(ctx, r) == nil {
					mu.Lock()
					values = append(values, string(r.Value))
					mu.Unlock()
				}
			}
		}
	})
	return func() []string {
		mu.Lock()
		defer mu.Unlock()
		return append([]string{}, values...)
	}
}

func TestBadRecordsAreCopiedAndSkippedUpToTheLimit(t *testing.T) {
	t.Parallel()
	_, d, kafka, daemon := bothSides(t)
	kafka.withOrders()
	record := func(key, value string) *kgo.Record {
		return &kgo.Record{Topic: "orders", Key: []byte(key), Value: []byte(value)}
	}
	require.NoError(t, kafkaClient(t, kafka.addr).ProduceSync(testContext(t),
		record("a", "bad"), record("a", "behind"), record("b", "before"), record("b", "bad"), record("c", "innocent")).FirstErr())
	daemon.commitOrders(0)
	d.says(exitOK, "lanes enable g --park-after 3s --retry-after 1s,1s --then-skip-to dead --max-skips-per-hour 1", "Lanes are on")
	d.says(exitOK, "keys park g --partition 0 --offset 0", "Parked")
	d.says(exitOK, "keys park g --partition 0 --offset 3 --no-retry", "Parked")
	d.says(exitOK, "keys park g --key c", "Parked")
	committed := pickyConsumer(t, d)
	lab.Await(t, func(a *lab.Attempt) { require.Subset(a, committed(), []string{"innocent", "behind"}) })
	require.NotContains(t, committed(), "before")
	d.logged(`record copied and skipped.*after a copy to dead`)
	letter := kafkaClient(t, kafka.addr, kgo.ConsumeTopics("dead")).PollRecords(testContext(t), 1).Records()[0]
	require.Equal(t, "abad", string(letter.Key)+string(letter.Value))
	require.Contains(t, fmt.Sprintf("%s", letter.Headers), fmt.Sprintf("{%[1]sgroup g} {%[1]stopic orders} {%[1]spartition 0} {%[1]soffset 0}", "coordinatord.origin."))

	d.says(exitOK, "keys retry g --key b", "")
	d.says(exitOK, "keys park g --partition 0 --offset 3", "")
	d.awaitOutput("keys list g", `has failed every retry, and stays parked: the group has reached --max-skips-per-hour=1`)
	_, metrics := d.get("/metrics")
	require.Contains(t, metrics, `coordinatord_unskipped_keys{group="g",reason="limit"} 1`)
	_, attention := d.get("/v1/attention")
	require.Contains(t, attention, "1 failed every retry: the group has reached")
	ends, err := kafka.ListEndOffsets(testContext(t), "dead")
	require.NoError(t, err)
	require.EqualValues(t, 1, ends["dead"][0].Offset)
}

// parkBad writes a bad record and one behind it in the same order, and parks the first under a policy.
func parkBad(d *node, kafka, daemon groupSide, orderBy string) {
	d.t.Helper()
	kafka.withOrders()
	record := func(key, value string) *kgo.Record {
		return &kgo.Record{Topic: "orders", Key: []byte(key), Value: []byte(value), Headers: []kgo.RecordHeader{{Key: "invoice", Value: []byte("7")}}}
	}
	second := "a"
	if orderBy != "key" {
		second = "b"
	}
	require.NoError(d.t, kafkaClient(d.t, kafka.addr).ProduceSync(testContext(d.t), record("a", "bad"), record(second, "behind")).FirstErr())
	daemon.commitOrders(0)
	d.says(exitOK, "lanes enable g --park-after 3s --retry-after 1s --then-skip-to dead --order-by "+orderBy, "Lanes are on")
	d.says(exitOK, "keys park g --partition 0 --offset 0", "Parked")
}

// requireSkipped waits for the end of the park, and requires that the dead letters are so many copies of the bad record.
func requireSkipped(d *node, kafka groupSide, committed func() []string, copies int) {
	d.t.Helper()
	d.logged(`record copied and skipped.*after a copy to dead`)
	lab.Await(d.t, func(a *lab.Attempt) { require.Contains(a, committed(), "behind") })
	require.Empty(d.t, d.group("g").Parked)
	ends, err := kafka.ListEndOffsets(testContext(d.t), "dead")
	require.NoError(d.t, err)
	require.EqualValues(d.t, copies, ends["dead"][0].Offset)
	reader := kafkaClient(d.t, kafka.addr, kgo.ConsumeTopics("dead"))
	for range copies {
		require.Equal(d.t, "bad", string(reader.PollRecords(testContext(d.t), 1).Records()[0].Value))
	}
}

func TestBadRecordsAreSkippedUnderEachOrder(t *testing.T) {
	t.Parallel()
	for _, orderBy := range []string{"header:invoice", "none"} {
		t.Run(orderBy, func(t *testing.T) {
			t.Parallel()
			_, d, kafka, daemon := bothSides(t)
			parkBad(d, kafka, daemon, orderBy)
			requireSkipped(d, kafka, pickyConsumer(t, d), 1)
		})
	}
}

// onDeadLetter has a function see each write to the topic dead. If that returns an error, the write is refused with it.
func onDeadLetter(cluster *kfake.Cluster, see func() *kerr.Error) {
	dead := cluster.TopicInfo("dead").TopicID
	cluster.ControlKey(kmsg.Produce.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		req := r.(*kmsg.ProduceRequest)
		topic := req.Topics[0]
		if topic.Topic != "dead" && topic.TopicID != dead {
			return nil, nil, false
		}
		refusal := see()
		if refusal == nil {
			return nil, nil, false
		}
		resp := req.ResponseKind().(*kmsg.ProduceResponse)
		resp.Topics = []kmsg.ProduceResponseTopic{{Topic: topic.Topic, TopicID: topic.TopicID, Partitions: []kmsg.ProduceResponseTopicPartition{{ErrorCode: refusal.Code}}}}
		return resp, nil, true
	})
}

func TestARecordIsSkippedOnlyAfterACopyThatTheDaemonHasSeenAcknowledged(t *testing.T) {
	t.Parallel()
	cluster, d, kafka, daemon := bothSides(t)
	parkBad(d, kafka, daemon, "key")
	var writes atomic.Int32
	copying, killed := make(chan struct{}), make(chan struct{})
	onDeadLetter(cluster, func() *kerr.Error {
		switch writes.Add(1) {
		case 1:
			return kerr.MessageTooLarge
		case 2:
			close(copying)
			cluster.SleepControl(func() { <-killed })
		}
		return nil
	})
	committed := pickyConsumer(t, d)
	d.awaitOutput("keys list g", "stays parked: .*cannot copy to dead, which needs a higher max.message.bytes")
	_, metrics := d.get("/metrics")
	require.Contains(t, metrics, `coordinatord_unskipped_keys{group="g",reason="copy_failed"} 1`)

	require.Equal(t, exitOK, d.terminate()) // its successor copies at once
	d.launch().serving()
	select {
	case <-copying:
	case <-testContext(t).Done():
		require.Fail(t, "the record is not copied again")
	}
	d.signal(syscall.SIGKILL)
	d.exit()
	close(killed) // Kafka has the copy, and the daemon has stored no skip
	require.NotContains(t, committed(), "behind")
	d.launch().serving()
	requireSkipped(d, kafka, committed, 2)
}
