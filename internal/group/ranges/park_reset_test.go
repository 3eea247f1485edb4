package ranges_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

func (w *laneWorld) offsetsAt(offset int64) []image.OffsetTopic {
	return []image.OffsetTopic{{Name: "t", ID: w.id, Partitions: []image.OffsetPartition{{Offset: offset, LeaderEpoch: -1}}}}
}

func (w *laneWorld) resetByAdmin(offset int64) image.Code {
	req := w.Request("reset")
	w.do(&event.Commit{Req: req, Version: 8, Group: w.group, Generation: -1, Retention: -1, Topics: w.offsetsAt(offset)})
	return w.replies[req].(*event.CommitResult).Code
}

func (w *laneWorld) resetAtKafka(offset int64) image.Code {
	req, adoption := w.Request("adopt"), image.OffsetAdopt{Group: w.group, CommitTime: w.Now.UnixMilli(), Topics: w.offsetsAt(offset)}
	w.do(event.Replicate{Req: req, Records: []image.Record{adoption.Commit()}})
	return w.replies[req].(*event.CommitResult).Partitions[0]
}

func TestAReplaySparesParkedRecords(t *testing.T) {
	for name, reset := range map[string]func(*laneWorld, int64) image.Code{"admin": (*laneWorld).resetByAdmin, "Kafka": (*laneWorld).resetAtKafka} {
		t.Run(name, func(t *testing.T) {
			for _, retriesFirst := range []bool{false, true} {
				w := parkedWorld(t, 2)
				w.keep(0)
				to := len(w.keys) - 30
				require.Zero(t, reset(w, int64(to)))
				clear(w.processed[to:])
				w.requireWaiting(badKey)
				w.requireRestorable()
				if retriesFirst {
					w.retry(badKey)
				}
				w.add(1)
				w.run(15 * time.Second)
				if !retriesFirst {
					w.requireWaiting(badKey)
					w.retry(badKey)
				}
				w.run(time.Minute)
				w.requireWaiting()
				require.Equal(t, 1, slices.Max(w.processed), "other keys repeat only the replay")
			}
		})
	}
}

func TestAResetToNoOffsetIsRefusedBesideAParkedKey(t *testing.T) {
	w := parkedWorld(t, 1)
	w.keep(0)
	before := w.Leader.Hash()
	require.Equal(t, image.InvalidRequest, w.resetByAdmin(-1))
	require.Equal(t, before, w.Leader.Hash())
}

func TestTheAdminClientOfKafkajsSparesParkedRecords(t *testing.T) {
	w := parkedWorld(t, 2)
	w.keep(0)
	to := int64(len(w.keys) - 30)
	w.visitAsKafkajs(true, to)
	w.requireWaiting(badKey)
	require.Equal(t, to, w.image().Parked()[0].Ahead)
}

func TestATransactionWithoutAMemberPassesNoParkedRecord(t *testing.T) {
	w := parkedWorld(t, 2)
	w.keep(0)
	tool, before := &plainConsumer{w: w, generation: -1}, w.Leader.Hash()
	stage := func(offset int64) image.Code {
		return w.stage(&event.TxnCommit{Commit: *tool.commitEvent(map[int32]int64{0: offset}), Txn: image.Txn{TransactionalID: "tool"}})
	}
	require.Equal(t, image.UnknownMemberID, stage(int64(len(w.keys))))
	require.Equal(t, before, w.Leader.Hash())
	require.Zero(t, stage(0))
}

func TestAJoinedParkStoresItsFirstWaitingOffset(t *testing.T) {
	w := newTopicsWorld(t, "range", []subscribedTopic{{"a", topicCommitted, 2}, {"b", topicCommitted, 2}})
	w.resize(2)
	require.Zero(t, w.changePark(event.ChangePark{Op: image.OpPark, Topic: "a", Partition: 1, Slot: slotOf(badKey)}))
	w.resize(2)
	first := w.describe().Parked[1].Committed
	w.search = func(b *event.Backlog) {
		for i := range b.Ranges {
			b.Ranges[i].Next.Offset, b.Ranges[i].Pending = b.Ranges[i].From, true
		}
	}
	w.resize(2)
	joined := w.describe().Parked[1]
	require.Equal(t, image.ParkedWithJoined, joined.Cause)
	require.True(t, joined.FirstKnown)
	require.Equal(t, first, joined.First)
}

func TestAReplaySparesARetriedKey(t *testing.T) {
	for _, reset := range []func(*laneWorld, int64) image.Code{(*laneWorld).resetByAdmin, (*laneWorld).resetAtKafka} {
		w := parkedWorld(t, 2)
		w.keep(0)
		w.retry(badKey)
		to := len(w.keys) - 30
		for range 2 {
			require.Zero(t, reset(w, int64(to)))
		}
		clear(w.processed[to:])
		w.requireWaiting(badKey)
		w.requireRestorable()
		w.add(1)
		w.run(time.Minute)
		require.Zero(t, w.finish())
	}
}

func TestOtherResetsMoveARetriedKey(t *testing.T) {
	for name, target := range map[string]func(*laneWorld) int64{
		"beyond all keys": func(w *laneWorld) int64 { w.retry(badKey); return int64(len(w.keys)) },
		"without lanes":   func(w *laneWorld) int64 { w.forceOff(); return w.firstWaiting() + 1 },
	} {
		w := parkedWorld(t, 2)
		w.keep(0)
		w.run(time.Second)
		to := target(w)
		require.Zero(t, w.resetByAdmin(to), name)
		require.Equal(t, to, w.committed(0), name)
	}
}
