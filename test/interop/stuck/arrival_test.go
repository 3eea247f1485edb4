package stuck

import (
	"bytes"
	"context"
	"math/rand/v2"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/member"
	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// In most of these rows the incident begins on Kafka, and the group comes to the daemon because of it.
func arrivalRows() []row {
	crashing, static := app(franz, member.Crash, 2, 1), app(franz, member.Crash, 2, 1)
	static.static = true
	return []row{
		{story: "arrival", play: arrival{}.play, app: app(librdkafka, member.Crash, 2, 1), quick: true},
		{story: "arrival", play: arrival{}.play, app: app("librdkafka-cooperative", member.Crash, 3, 3)},
		{story: "arrival", play: arrival{}.play, app: app("franz-consumer", member.Crash, 2, 1)},
		{story: "arrival", play: arrival{}.play, app: app(java, member.Crash, 2, 3)},
		{story: "arrival-static", play: arrival{}.play, app: static},
		{story: "arrival-stopped", play: arrival{stopped: true}.play, app: crashing},
		{story: "arrival-first-batch", play: arrival{firstBatch: true}.play, app: crashing},
		{story: "arrival-stopped-first-batch", play: arrival{stopped: true, firstBatch: true}.play, app: crashing},
		{story: "first-batch", play: withoutCommit, app: app("franz-consumer", member.Crash, 1, 1)},
		{story: "first-batch", play: withoutCommit, app: app(librdkafka, member.Crash, 2, 1)},
		{story: "self-assigned", play: selfAssigned, app: cheap},
		{story: "compressed-letter", play: compressedLetter, app: cheap},
	}
}

type arrival struct{ stopped, firstBatch bool }

func (a arrival) play(d *deployment) {
	d.bootstrap = d.Kafka.Bootstrap()
	if a.firstBatch {
		d.write(d.bad(badKey))
		d.scale(d.app.members)
	} else {
		d.write(d.round()...)
		d.scale(d.app.members)
		d.startFeed() // Kafka may refuse a commit in a rebalance, and the next one needs a further record
		d.await("each partition has a commit", func(a *lab.Attempt) {
			offsets, err := d.Admin().FetchOffsets(d.T.Context(), d.group)
			require.NoError(a, err)
			require.Len(a, offsets[d.Topic], int(d.app.partitions))
		})
		d.stopFeed()
	}
	_, failure := d.poison(d.bad(badKey), goodBefore)
	d.bootstrap = d.Daemons.Bootstrap()
	if a.stopped {
		d.scale(0)
		d.await("the group is empty", func(a *lab.Attempt) {
			listed, err := d.Admin().ListGroups(d.T.Context(), "Empty")
			require.NoError(a, err)
			require.Contains(a, listed, d.group)
		})
	} else {
		d.scale(2 * d.app.members)
		d.scale(d.app.members)
		rolled := testbed.Now()
		d.await("the new pods crash", func(a *lab.Attempt) { require.Greater(a, len(d.lines("failed", rolled)), 1) })
	}
	d.eventually("lanes", "enable", d.group)
	begun := testbed.Now()
	d.must(d.byOffset("park", failure.Partition, failure.Offset)...)
	d.scale(d.app.members)
	d.awaitFlow(badKey)
	d.figure("others go on after %.0f s and %d crashes", secondsSince(begun), len(d.lines("failed", begun)))
	d.release(badKey)
}

// selfAssigned has a consumer that is no member, and would get a parked key all the same.
func selfAssigned(d *deployment) {
	d.eventually("lanes", "enable", d.group)
	d.write(d.round()...)
	reader := testbed.NewClient(d.T, d.Daemons.Bootstrap(), kgo.ConsumeTopics(d.Topic))
	ctx, cancel := context.WithTimeout(d.T.Context(), time.Minute)
	defer cancel()
	require.NoError(d.T, reader.PollFetches(ctx).Err())
	d.await("it commits", func(a *lab.Attempt) {
		require.NoError(a, kadm.NewClient(reader).CommitAllOffsets(ctx, d.group, kadm.OffsetsList{{Topic: d.Topic, LeaderEpoch: -1}}.Offsets()))
	})
	d.refused("assign partitions themselves", d.byKey("park", badKey)...)
	reader.Close()
	d.scale(1)
}

// compressedLetter skips a record that fits into a topic's default limit only with gzip.
func compressedLetter(d *deployment) {
	dead, large := d.Topic+"-dead", d.bad(badKey)
	d.CreateTopic(dead, testbed.Topic{})
	random := rand.New(rand.NewPCG(1, 1))
	for len(large.Value) < 4<<20 {
		large.Value = append(large.Value, "01"[random.IntN(2)])
	}
	producer := d.Producer(kgo.ProducerBatchMaxBytes(8<<20), kgo.ProducerBatchCompression(kgo.GzipCompression()))
	require.NoError(d.T, producer.ProduceSync(d.T.Context(), large).FirstErr())
	d.eventually("lanes", "enable", d.group)
	d.eventually("groups", "reset-offsets", d.group, "--topic", d.Topic, "--to-earliest", "--execute")
	d.must(d.byOffset("park", 0, 0)...)
	d.must(d.byKey("skip", badKey, "--to", dead)...)
	require.Zero(d.T, bytes.Compare(large.Value, d.read(dead)[0].Value))
}
