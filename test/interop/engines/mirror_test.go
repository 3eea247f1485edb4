package engines

import (
	"context"
	"fmt"
	"sync"

	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

var mirrorMaker = engine{"mirrormaker", classOf("org.apache.kafka.connect.mirror.MirrorMaker"), []scenario{
	{"view", func(r *row) {
		r.onTopic("--mirror-offsets")
		r.input = r.createView()
		failOver(r, func() {})
	}},
	{"lanes", func(r *row) {
		r.onTopic("--mirror-offsets")
		r.Command(r.t, "lanes", "enable", r.job)
		failOver(r, func() { r.awaitLanes(2) })
	}},
}}

// failOver has MirrorMaker copy the topic and the group's offsets from Kafka itself to a second Kafka. One of the group's two members
// stalls, the daemon stops, and the group resumes on the second Kafka. Without an offset it would begin at the end there.
func failOver(r *row, awaitSplit func()) {
	target := testbed.StartKafka(r.t, realkafka.Options{Heap: "512m", Properties: testbed.Properties(nil)})
	r.startMirrorMaker(target)
	admin := kadm.NewClient(testbed.NewClient(r.t, target.Bootstrap()))
	awaitOffset := func(event string, at *kadm.Client, least int64) {
		r.Await(event, func(c *assert.CollectT) {
			committed, err := at.FetchOffsets(r.t.Context(), r.job)
			require.NoError(c, err)
			require.GreaterOrEqual(c, committed[r.Topic][0].At, least)
		})
	}
	r.write(1)
	stallFirst, stallSecond := r.consume(r.Daemons.Bootstrap(), r.input, "first"), r.consume(r.Daemons.Bootstrap(), r.input, "second")
	r.awaitMembers(2)
	// MirrorMaker starts its task for offsets once it has found a group, and translates all older offsets to the topic's start.
	awaitOffset("MirrorMaker follows the group", admin, 1)

	stop := r.flow()
	awaitSplit()
	awaitOffset("the daemon has mirrored the group's progress", r.Admin(), 5*keys)
	awaitOffset("MirrorMaker has translated it", admin, 5*keys)
	stallFirst()
	r.awaitProgress()
	stallSecond()
	stop()
	r.write(10)
	r.Await("the target has the records", func(c *assert.CollectT) {
		ends, err := admin.ListEndOffsets(r.t.Context(), r.Topic)
		require.NoError(c, err)
		require.Equal(c, r.End, ends[r.Topic][0].Offset)
	})
	require.NoError(r.t, r.Daemons.Stop()) // which mirrors the last commits
	r.requireDeliveredBelowMirror()
	require.Positive(r.t, r.ledger.Tally().Lost, "records are left for the target")
	r.consume(target.Bootstrap(), r.Topic, "third", kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()))
	r.awaitAll()
	r.judge(atLeastOnce, 2)
}

// requireDeliveredBelowMirror checks the offset at Kafka itself, since MirrorMaker's rounding down could hide one that is too high.
func (r *row) requireDeliveredBelowMirror() {
	r.t.Helper()
	committed, err := r.Admin().FetchOffsets(r.t.Context(), r.job)
	require.NoError(r.t, err)
	highest := map[string]int{}
	for _, d := range r.ledger.Since(0) {
		highest[d.Key] = max(highest[d.Key], d.Number)
	}
	for offset := range int(committed[r.Topic][0].At) {
		require.GreaterOrEqual(r.t, highest[fmt.Sprint("k", offset%keys)], offset/keys+1, "offset %d has not been delivered", offset)
	}
}

func (r *row) startMirrorMaker(target *realkafka.Cluster) {
	r.t.Helper()
	properties := map[string]string{
		"clusters":                    "main, standby",
		"main.bootstrap.servers":      r.Kafka.Bootstrap(),
		"standby.bootstrap.servers":   target.Bootstrap(),
		"main->standby.enabled":       "true",
		"main->standby.topics":        r.Topic,
		"main->standby.groups":        r.job,
		"replication.policy.class":    "org.apache.kafka.connect.mirror.IdentityReplicationPolicy",
		"sync.group.offsets.enabled":  "true",
		"emit.heartbeats.enabled":     "false",
		"sync.topic.acls.enabled":     "false",
		"offset-syncs.topic.location": "target", // the rows share the source
		"replication.factor":          "1",
		"offset.storage.partitions":   "1",
		"status.storage.partitions":   "1",
		"offset.flush.interval.ms":    "1000",
	}
	for _, topic := range []string{"checkpoints.topic", "heartbeats.topic", "offset-syncs.topic", "offset.storage", "status.storage", "config.storage"} {
		properties[topic+".replication.factor"] = "1"
	}
	for _, task := range []string{"refresh.groups", "emit.checkpoints", "sync.group.offsets"} {
		properties[task+".interval.seconds"] = "1"
	}
	r.startProcess(r.writeProperties(properties))
}

// consume starts a member of the job's group that commits after each poll. It returns the function that stalls the member: it stays in
// the group, and takes no more records.
func (r *row) consume(bootstrap, topic, name string, options ...kgo.Opt) (stall func()) {
	client := testbed.NewClient(r.t, bootstrap, append(options, kgo.ClientID(name), kgo.ConsumerGroup(r.job), kgo.ConsumeTopics(topic),
		kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(), kgo.HeartbeatInterval(testbed.Interval), kgo.FetchMaxWait(testbed.Interval))...)
	ctx, cancel := context.WithCancel(r.t.Context())
	var polling sync.WaitGroup
	polling.Go(func() {
		for ctx.Err() == nil {
			records := client.PollFetches(ctx).Records()
			for _, record := range records {
				r.ledger.Add(parseDelivery(fmt.Sprintf("%d %s %s", record.Partition, record.Key, record.Value)))
			}
			client.CommitRecords(ctx, records...) // a failed commit costs repeats only
			client.AllowRebalance()
		}
	})
	r.t.Cleanup(polling.Wait)
	return func() { cancel(); polling.Wait() }
}
