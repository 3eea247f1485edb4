package scale

import (
	"errors"
	"fmt"
	"slices"

	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/internal/streams/scale/scaleclient"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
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
	l.await("one task is ahead", func() error { return unless(len(l.readAll(l.EndOffsets(l.results))) > lifeKeys, "it is not") })
	l.grow()
	for key := 1; key < lifeKeys; key++ {
		l.writeKey(key, partitions)
	}
	l.gives("copy", 1, 2)
}

// growsBesideASlowTask leaves the instance paused before the second record of the key 0, and its partition at a level.
func (l *life) growsBesideASlowTask() {
	l.begins("copy")
	l.host.Ask("pause", l.running[0])
	l.rounds++
	l.writeKey(0, 0)
	daemon := scaleclient.Client{Daemon: testbed.NewClient(l.T, l.Daemons.Bootstrap())}
	end := l.EndOffsets(l.Topic)[l.Topic][0].Offset
	l.await("the daemon has advanced the other task", func() error {
		offsets, err := daemon.Offsets(l.T.Context(), l.id, l.Topic)
		ahead := func(o scale.Offset) bool { return o.Partition%partitions == 0 && o.Offset == end }
		return errors.Join(err, unless(slices.ContainsFunc(offsets, ahead), "%v", offsets))
	})
	l.grow()
	l.await("only one partition waits", func() error {
		status, err := daemon.Status(l.T.Context(), l.id)
		require.NoError(l.T, err)
		in := status.App.Input(l.Topic)
		return unless(status.App.Phase == scale.Open && in.Partitions > partitions && len(in.Levels) == 1, "%+v", in)
	})
}

// Kafka deletes the record for which the other task waits.
func (l *life) followsAGrowthAfterRetention() {
	l.growsBesideASlowTask()
	l.stopAll()
	deleted, err := l.Admin().DeleteRecords(l.T.Context(), l.EndOffsets(l.Topic).Offsets())
	require.NoError(l.T, errors.Join(err, deleted.Error()))
	l.newResults()
	l.write(1)
	l.start("copy")
	l.gives("copy", 3, 3)
}

// The input gets its new size while a task is still behind, and only that task's partition is held.
func (l *life) followsAGrowthBesideASlowTask() {
	l.growsBesideASlowTask()
	for key := 1; key < lifeKeys; key++ {
		l.writeKey(key, int32(key%(partitions+1)))
	}
	l.host.Ask("resume", l.running[0])
	l.gives("copy", 1, 2)
}

// One task has skipped its old records, and gets no new one before the growth. It never commits.
func (l *life) followsAGrowthWithLatest() {
	l.begins("copy")
	l.stopAll()
	_, err := l.DaemonAdmin().DeleteGroup(l.T.Context(), l.id)
	require.NoError(l.T, err)
	l.newResults()
	l.settings = []string{"processing.guarantee=at_least_once", "main.consumer.auto.offset.reset=latest"}
	l.start("copy")
	l.hasTasks(2 * partitions)
	l.await("one task has a result", func() error {
		l.writeKey(0, 0)
		return unless(len(l.readAll(l.EndOffsets(l.results))) > 0, "it has none")
	})
	l.grow()
	l.hasTasks(2 * (partitions + 1))
	l.rounds++
	for key := range lifeKeys {
		l.writeKey(key, 0)
	}
	l.await("the new records have results, and the skipped ones none", func() error {
		results := 0
		for _, r := range l.readAll(l.EndOffsets(l.results)) {
			if string(r.Value) == "2" {
				results++
			} else {
				require.Equal(l.T, "copy key-0", string(r.Key))
			}
		}
		return unless(results == lifeKeys, "it has %d", results)
	})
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
		l.startChecked("count,join", 2)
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
