package views

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// A broker loses the unflushed tail of its log, as after a power failure; an unclean election does the same. The test kills the shared
// broker, so it does not run in parallel.
func TestTruncatedLog(t *testing.T) {
	r := startRig(t, setup{factor: 2})
	segment := filepath.Join(r.Kafka.Dir(), "1", "data", r.Topic+"-0", "00000000000000000000.log")
	kept := r.write(50, 10)
	flushed, err := os.Stat(segment)
	require.NoError(t, err)
	vanished := r.write(50, 10)
	java := r.join("java-4.4", "")
	r.awaitRecords(slices.Concat(kept, vanished), java)
	admin := r.DaemonAdmin()
	r.awaitNoLag(admin, java.name)

	broker := r.Kafka.Broker(1)
	broker.Kill()
	require.NoError(t, os.Truncate(segment, flushed.Size()))
	require.NoError(t, broker.Start(t.Context()))
	before := len(java.keys())

	shorter := r.write(20, 10)
	require.EqualValues(t, 70, r.End, "the log was not truncated")
	r.awaitRecords(shorter, java)
	longer := r.write(80, 10)
	r.awaitRecords(longer, java)
	log := keysOf(slices.Concat(kept, shorter, longer))
	assert.Empty(t, without(java.keys()[before:], log), "vanished records were served")
	assert.ElementsMatch(t, log, r.kcat("-o", "beginning", "-e", "-X", "isolation.level=read_uncommitted").all())
	r.awaitNoLag(admin, java.name)
}

// The daemon advances a quiet virtual partition, and restarts before the log loses that part and regrows. The group itself has never
// committed there, and kcat checks no leader epoch. The test kills the shared broker, so it does not run in parallel.
func TestAnAdvanceIsTakenBackAfterARestart(t *testing.T) {
	r := startRig(t, setup{factor: 2})
	segment := filepath.Join(r.Kafka.Dir(), "1", "data", r.Topic+"-0", "00000000000000000000.log")
	kcat, admin := r.join("kcat", ""), r.DaemonAdmin()
	r.awaitRecords(r.write(200, 10), kcat)
	flushed, err := os.Stat(segment)
	require.NoError(t, err)
	r.awaitRecords(r.write(300, 10, 0), kcat)
	r.awaitNoLag(admin, kcat.name)
	require.NoError(t, kcat.process.Stop(t.Context()))
	r.awaitNoLag(admin, kcat.name)
	require.NoError(t, r.Daemons.Stop())
	require.NoError(t, r.Daemons.Start(t.Context()))

	broker := r.Kafka.Broker(1)
	broker.Kill()
	require.NoError(t, os.Truncate(segment, flushed.Size()))
	require.NoError(t, broker.Start(t.Context()))
	regrown := r.write(600, 10, 1)
	require.EqualValues(t, 800, r.End, "the log was not truncated")
	r.awaitRecords(regrown, r.join("kcat", ""))
}

// While the broker stalls, the daemon cannot confirm the log end and answers with a high watermark of -1, which Kafka sends only with an
// error. The test stops the shared broker, so it does not run in parallel.
func TestUnconfirmedHighWatermark(t *testing.T) {
	r := startRig(t, setup{factor: 2})
	var readers []*reader
	for _, client := range []string{"aiokafka", "kafka-python", "kafkajs", "kafka-go", "sarama", "franz-go", "kcat"} {
		readers = append(readers, r.join(client, ""))
	}
	early := slices.Concat(r.write(10, 10, 0), r.write(10, 10, 1))
	r.awaitRecords(early, readers...)
	highWatermark := r.fetcher()
	r.Await("the log end is confirmed", func(c *assert.CollectT) { require.Equal(c, r.End, highWatermark(c)) })

	broker := r.Kafka.Broker(1)
	require.NoError(t, broker.Pause())
	defer broker.Resume()
	for range 3 { // each takes a second, and the readers fetch as often
		r.Await("an unconfirmed response", func(c *assert.CollectT) { require.EqualValues(c, -1, highWatermark(c)) })
	}
	require.NoError(t, broker.Resume())

	late := r.write(20, 10)
	r.awaitRecords(late, readers...)
	for _, rd := range readers {
		assert.Empty(t, without(rd.keys(), keysOf(slices.Concat(early, late))), rd.name)
	}
}

// fetcher returns a function that fetches partition 0 at the log end, and returns the high watermark of a response without an error.
func (r *rig) fetcher() func(require.TestingT) int64 {
	client := testbed.NewClient(r.T, r.Daemons.Bootstrap())
	listed, err := kadm.NewClient(client).ListTopics(r.T.Context(), r.view)
	require.NoError(r.T, err)
	return func(t require.TestingT) int64 {
		req, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
		p.FetchOffset, p.PartitionMaxBytes = r.End, 1<<20
		req.Topics = []kmsg.FetchRequestTopic{{Topic: r.view, TopicID: listed[r.view].ID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
		resp, err := req.RequestWith(r.T.Context(), client.Broker(1))
		require.NoError(t, err)
		require.Len(t, resp.Topics, 1)
		require.Zero(t, resp.Topics[0].Partitions[0].ErrorCode)
		return resp.Topics[0].Partitions[0].HighWatermark
	}
}

func TestDeletedRecordsAreNotServed(t *testing.T) {
	t.Parallel()
	r := startRig(t, setup{factor: 2})
	keys := keysOf(r.write(100, 10, 0))
	readAt10 := func() []string {
		return r.kcat("-p", "0", "-o", "10", "-e", "-X", "auto.offset.reset=earliest").all()
	}
	require.Equal(t, keys[10:], readAt10())
	r.kcat("-p", "0", "-o", "end") // keeps the cache in use

	r.DeleteRecords(60)
	lab.Pause(t.Context(), cache.MaxStale)
	assert.Equal(t, keys[60:], readAt10())

	r.DeleteRecords(100)
	lab.Pause(t.Context(), cache.MaxStale)
	assert.Empty(t, readAt10())
}
