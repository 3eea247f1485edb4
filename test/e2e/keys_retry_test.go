package e2e

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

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
	} {
		d.says(exitFailed, "lanes enable g "+flags, refusal)
	}
	require.NotContains(t, d.says(exitOK, "lanes enable g", "Lanes are on").stdout, "retry-after")
	d.says(exitOK, "lanes enable g --retry-after 1h --then-skip-to dead", "without --park-after")
	d.says(exitOK, "lanes enable g --output json", `"skip_from": \[\s*"orders"\s*\]`)
	d.says(exitFailed, "lanes enable g --retry-after=", "needs --retry-after")
	d.says(exitOK, "lanes enable new --retry-after 1h --then-skip-to dead", "no record is skipped yet")

	d.says(exitOK, "keys park g --key k", "--retry-after delivers it again")
	d.says(exitOK, "keys list g", "gets retry 1 of 1 from")
	d.says(exitOK, "keys park g --key k --no-retry", "wait until keys retry")
	d.says(exitOK, "groups describe g", "is not retried")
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
