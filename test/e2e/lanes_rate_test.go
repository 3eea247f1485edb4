package e2e

import (
	"context"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/worker"
)

// takeAtMost polls until a client has had so many records, and fails if they have come faster than a rate. A slow machine only lowers that.
func takeAtMost(t *testing.T, client *kgo.Client, records int, rate float64, since time.Time) {
	t.Helper()
	for taken := 0; taken < records; {
		fetches := client.PollFetches(testContext(t))
		require.NoError(t, fetches.Err())
		taken += fetches.NumRecords()
		require.Less(t, float64(taken), rate*(time.Since(since).Seconds()+1))
	}
}

func TestWhatOperatorsSeeOfARateLimit(t *testing.T) {
	t.Parallel()
	d := startDev(t, "--topics", "orders:2")
	d.says(exitUsage, "lanes enable g --max-rate -1", `--max-rate: the rate must be a positive number`)
	d.says(exitOK, "lanes enable g --max-rate 20", `--max-rate=20`)
	produce(t, upstreamOf(d), "orders", 0, 5000)
	began, member := time.Now(), laneMember(t, d, "billing")
	takeAtMost(t, member, 20, 20, began)
	require.NoError(t, member.CommitUncommittedOffsets(testContext(t)))
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	go func() {
		for ctx.Err() == nil {
			member.PollFetches(ctx)
		}
	}()
	d.awaitOutput("groups describe g", `^note: --max-rate is what limits the group, to 20 records a second`, `^rate: \d+ of at most 20 records a second$`,
		`^limit: +the limit of 20 records a second$`, `^note: the limit of 20 records a second ends with a rollback, and with lanes disable$`)
	stop()
	member.Close()
	d.awaitEmpty("g")
	d.says(exitOK, "groups export --group g --to "+upstreamOf(d), `group g: the limit of 20 records a second does not hold on Kafka`)
	d.says(exitOK, "lanes disable g", `^With the lanes, the limit of 20 records a second has ended`)
	require.NotContains(t, d.run("groups", "describe", "g").stdout, "limit of")
}

func TestWorkersAndARateLimitExcludeEachOther(t *testing.T) {
	t.Parallel()
	d := startDev(t, "--topics", "orders:1")
	runWorker := func(group string) {
		client, err := worker.New(worker.Config{
			Brokers: []string{d.Bootstrap}, Group: group, Topics: []string{"orders"}, Logger: slog.New(slog.DiscardHandler),
			Handler: func(context.Context, *kgo.Record) error { return nil },
		})
		require.NoError(t, err)
		ended := make(chan struct{})
		t.Cleanup(func() { <-ended })
		go func() {
			defer close(ended)
			_ = client.Run(t.Context()) // the daemon's log has the refusal
		}()
	}
	runWorker("first")
	d.awaitOutput("groups list", `^first +Stable `)
	d.says(exitFailed, "lanes enable first --max-rate 20", `the group has workers, whose fetches --max-rate cannot limit`)
	d.says(exitOK, "lanes enable second --max-rate 20", `--max-rate=20`)
	runWorker("second")
	d.logged(`the group has --max-rate, which cannot limit the fetches of workers`)
}

// The member reads two topics through three daemons, from its first fetch on, and through an election.
func TestARateLimitHoldsOverDaemonsAndTopics(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 3)
	c.start(1, 2, 3)
	c.await(1, 2, 3)
	kafka, topics := c.kafka.ListenAddrs()[0], []string{"orders", "refunds"}
	for _, topic := range topics {
		_, err := kadm.NewClient(kafkaClient(t, kafka)).CreateTopic(testContext(t), 6, 1, nil, topic)
		require.NoError(t, err)
		var records []*kgo.Record
		for i := range 6000 {
			records = append(records, &kgo.Record{Topic: topic, Key: fmt.Append(nil, i)})
		}
		require.NoError(t, kafkaClient(t, kafka).ProduceSync(testContext(t), records...).FirstErr())
	}
	c.node(1).awaitOutput("lanes enable g --max-rate 100", `--max-rate=100`)
	began := time.Now()
	member := kafkaClient(t, c.node(1).Bootstrap, kgo.ConsumerGroup("g"), kgo.ConsumeTopics(topics...))
	takeAtMost(t, member, 300, 100, began)
	c.transfer(1, others(c.leader(1, 2, 3))[0])
	takeAtMost(t, member, 300, 100, time.Now().Add(-2*time.Second)) // each broker's last response has waited in the client
}
