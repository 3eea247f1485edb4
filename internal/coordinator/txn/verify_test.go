package txn_test

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/coordinator/txn"
)

func TestRefusalsInEveryVersion(t *testing.T) {
	type request = *kmsg.TxnOffsetCommitRequest
	run(t, func(r *rig, k *fakeKafka) {
		for version := range int16(7) {
			unknownTopic, unknownGroup := int16(3), int16(22)
			if version == 6 {
				unknownTopic, unknownGroup = 100, 69
			}
			k.begin()
			for _, c := range []struct {
				code   int16
				change func(request)
			}{
				{unknownTopic, func(q request) { q.Topics[0].Topic, q.Topics[0].TopicID, q.Group = "missing", [16]byte{9}, "" }},
				{3, func(q request) { q.Topics[0].Partitions[0].Partition = 1 }},
				{24, func(q request) { q.Group, q.TransactionalID = "", "" }},
				{42, func(q request) { q.TransactionalID = "" }},
				{42, func(q request) { q.TransactionalID = strings.Repeat("x", 1<<15) }},
				{42, func(q request) { q.TransactionalID = "\xff" }},
				{49, func(q request) { q.TransactionalID = "unknown" }},
				{49, func(q request) { q.ProducerID++; q.ProducerEpoch++ }},
				{47, func(q request) { q.ProducerEpoch++; q.Generation = 1 }},
				{unknownGroup, func(q request) { q.Generation = 1 }},
				{12, func(q request) { q.Group, q.Topics[0].Partitions[0].Metadata = "large", new(strings.Repeat("x", 4097)) }},
			} {
				req := commitOf(version, 0, 10)
				c.change(req)
				r.answers(c.code, req)
			}
			k.change(func() { k.status.State = "PrepareCommit" })
			r.answers(51, commitOf(version, 0, 10))
		}
		k.begin()
		k.change(func() { k.status.Partitions = nil })
		r.answers(120, commitOf(4, 0, 10))
		r.shows(none)
	})
}

func TestT17OldVersionsAreNotToldThatTheCoordinatorLoads(t *testing.T) {
	run(t, func(r *rig, k *fakeKafka) {
		k.begin()
		for version, code := range []int16{15, 15, 14} {
			require.Equal(r, code, r.nodes[1].send(commitOf(int16(version), 0, 10)).code())
		}
	})
}

func TestProducerVanishes(t *testing.T) {
	run(t, func(r *rig, k *fakeKafka) {
		r.stage(10)
		pass(15 * time.Minute)
		r.shows(unstable)
		require.Equal(r, 1, int(r.metric("staged_offsets")))
		require.Equal(r, 900, int(r.metric("staged_age_seconds")))
		require.Equal(r, 1, int(r.metric("staged_oldest_info", "g", txnID)))
		k.finish(ending{raiseEpoch: true})
		r.shows(none)
		require.Zero(r, r.metric("staged_age_seconds"))
		pass(3 * time.Minute)
		require.Zero(r, k.readers(), "nothing is read without transactions")
	})
}

func TestKafkaIsAwayBetweenStagingAndMarker(t *testing.T) {
	run(t, func(r *rig, k *fakeKafka) {
		r.stage(10)
		k.change(func() { k.away = io.EOF })
		r.answers(15, commitOf(4, 0, 11))
		k.finish(ending{commit: true})
		pass(5 * time.Minute)
		r.shows(unstable)
		k.change(func() { k.away = nil })
		pass(twoPolls)
		r.shows(10)
	})
}

func TestVerdictNeedsNoMarkers(t *testing.T) {
	run(t, func(r *rig, k *fakeKafka) {
		k.change(func() { k.unreadable = txn.MissingACL("READ") })
		r.stage(10)
		pass(twoPolls)
		require.Contains(r, r.warnings(), "needs READ")
		k.finish(ending{commit: true})
		pass(time.Second)
		r.shows(10)
	})
}

func TestPartitionOf(t *testing.T) {
	for group, want := range map[string]int32{
		"hello":              99162322 % 50,
		"Hello World":        862545276 % 50, // negative
		"polygenelubricants": 0,              // the lowest int32
		"😀":                  (0xD83D*31 + 0xDE00) % 50,
	} {
		require.Equal(t, want, txn.PartitionOf(group, 50), group)
	}
}
