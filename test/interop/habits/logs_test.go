package habits

import (
	"fmt"
	"slices"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// The plays of this file have a log that is empty, trimmed, or partly aborted.

// beginEmpty starts four members before the first record.
func (g *group) beginEmpty() {
	g.resize(4)
	g.awaitMembers()
	if g.onLanes {
		g.await("a split", func(a *lab.Attempt) { require.NotZero(a, g.status(a).Split) })
	}
	lab.Pause(g.T.Context(), 5*heartbeat)
}

// restartAfterFirstKey stops the group when only one of its lanes has had records.
func restartAfterFirstKey(g *group) {
	g.beginEmpty()
	g.expect(g.Produce(g.Direct, g.recordsOf(1, 10)))
	g.catchUp()
	g.resize(0)
	g.expect(g.Produce(g.Direct, g.recordsOf(keys, keys)[1:]))
	g.startFeed()
	g.scaleOut(4)
	g.scaleIn()
}

// restartWithoutCommits is for an application that skips the records from before each of its starts.
func restartWithoutCommits(g *group) {
	g.beginEmpty()
	for range 2 {
		start := g.fed.Load()
		g.resize(4)
		g.awaitMembers()
		g.startFeed()
		g.advance(3)
		g.advance(1)
		settled := g.fed.Load()
		g.advance(2)
		g.stopFeed()
		g.catchUp()
		g.resize(0)
		calls := g.history()
		g.forget(func(id recordID) bool {
			return id.offset >= start && id.offset < settled && !slices.ContainsFunc(calls, func(c call) bool { return c.recordID == id })
		})
	}
}

// recordsOf returns n records that cycle through the first few keys.
func (s *side) recordsOf(few, n int) (records []*kgo.Record) {
	for i := range n {
		records = append(records, &kgo.Record{Topic: s.Topic, Key: fmt.Append(nil, "k", i%few)})
	}
	return records
}

// abortedTail ends most lanes with an aborted record. They must merge all the same.
func abortedTail(g *group) {
	g.begin()
	g.scaleOut(4)
	g.stopFeed()
	producer := g.Producer(kgo.TransactionalID(g.Topic), kgo.ProducerBatchCompression(kgo.NoCompression()))
	require.NoError(g.T, producer.BeginTransaction())
	g.Produce(producer, g.recordsOf(keys, keys))
	require.NoError(g.T, producer.EndTransaction(g.T.Context(), kgo.TryAbort))
	g.expect(g.Produce(g.Direct, g.recordsOf(1, 1000)))
	g.catchUp()
	g.resize(1)
	g.awaitMerge()
	g.resize(0)
	g.resize(1)
	g.write(keys)
}

// deletedRecords first deletes processed records, which is no error although most lanes were quiet, and then unread ones.
func deletedRecords(g *group) {
	var start kadm.Offsets
	start.AddOffset(g.Topic, 0, 0, -1)
	g.await("a first offset", func(a *lab.Attempt) { require.NoError(a, g.admin.CommitAllOffsets(g.T.Context(), g.name, start)) })
	g.begin()
	g.scaleOut(4)
	g.stopFeed()
	g.expect(g.Produce(g.Direct, g.recordsOf(1, 300)))
	g.catchUp()
	g.resize(0)
	g.DeleteRecords(g.End)
	g.resize(4)
	g.write(keys)
	g.catchUp()
	require.False(g.T, g.outOfRange.Load(), "no unread record was deleted")

	g.resize(0)
	g.DeleteRecords(g.Produce(g.Direct, g.recordsOf(keys, 600))[500].Offset)
	g.resize(4)
	g.await("OFFSET_OUT_OF_RANGE", func(a *lab.Attempt) { require.True(a, g.outOfRange.Load()) })
	lab.Pause(g.T.Context(), 5*heartbeat) // the oracle knows no record after the gap
}
