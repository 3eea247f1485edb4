package scale

import (
	"fmt"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/interop/testbed"
)

// writeKey writes the present round's record of one key to a partition.
func (l *life) writeKey(key int, partition int32) {
	producer := testbed.NewClient(l.T, l.Kafka.Bootstrap(), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	record := &kgo.Record{Topic: l.Topic, Partition: partition, Key: fmt.Append(nil, "key-", key), Value: fmt.Append(nil, l.rounds)}
	require.NoError(l.T, producer.ProduceSync(l.T.Context(), record).FirstErr())
}

// A task without records commits nothing, and must not keep the others waiting.
func (l *life) followsAGrowthWithQuietTasks() {
	l.settings = []string{"processing.guarantee=at_least_once"}
	l.begins("copy")
	l.rounds++
	l.writeKey(0, 0)
	l.await("one task is ahead", func() error { return unless(len(l.readAll(l.endOffsets(l.results))) > lifeKeys, "it is not") })
	l.grow()
	for key := 1; key < lifeKeys; key++ {
		l.writeKey(key, partitions)
	}
	l.gives("copy", 1, 2)
}

// The topics of an application with a longer id, which runs on Kafka, are not this one's state.
func (l *life) followsAGrowthBesideANeighbour() {
	l.begins("copy")
	l.CreateTopic(l.id+"-audit-count-changelog", testbed.Topic{Partitions: partitions})
	l.CreateTopic(l.id+"-audit-count-repartition", testbed.Topic{Partitions: 2 * partitions})
	l.grow()
	l.write(1)
	l.gives("copy", 1, 2)
}

// With topology.optimization a later table is restored from the virtual partitions of its source.
func (l *life) addsATableWithoutAChangelog() {
	l.settings = []string{"topology.optimization=all", "max.task.idle.ms=1000"}
	l.begins("count")
	l.createNames(partitions)
	for range 2 {
		l.stopAll()
		l.start("count,join")
		l.hasTasks(2 * partitions)
		l.write(1)
		l.gives("join", 2, l.rounds)
	}
}

func (l *life) isResetAtKafka() {
	l.begins("regroup", regroupFlag)
	for range 2 { // the second reset names the offsets of the first
		l.write(1)
		l.gives("regroup", 1, l.rounds)
		l.resetAt(l.Kafka.Bootstrap())
		l.start("regroup")
		l.gives("regroup", 1, l.rounds)
	}
}
