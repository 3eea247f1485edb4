package ranges_test

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/test/grouptest"
)

func (c *plainConsumer) firstNumber() int32 {
	return slices.Min(slices.Collect(maps.Keys(c.positions)))
}

// rest stops the producer and, once all is committed, the consumers' own commits. It returns the log end offset.
func (w *laneWorld) rest() int64 {
	w.rate = 0
	w.run(5 * time.Second)
	w.silence(true)
	return int64(len(w.keys))
}

func mergedWorld(t *testing.T) *laneWorld {
	t.Helper()
	w := splitWorld(t, 2)
	w.keep(1)
	w.run(30 * time.Second)
	w.requireWhole()
	return w
}

func TestAnOldOffsetOfAMapSetsNoReturningNumberBack(t *testing.T) {
	for name, members := range map[string]int{"partition": 1, "lane": 2} {
		for _, election := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", election ", election), func(t *testing.T) {
				w := mergedWorld(t)
				w.add(2 - members)
				w.run(10 * time.Second)
				end, c := w.rest(), w.consumers[0]
				offsets := map[int32]int64{0: 10, 100: 20, 101: 30}
				maps.Copy(offsets, c.positions)
				c.commitOffsets(offsets)
				w.keep(1)
				w.add(members - 1)
				w.run(30 * time.Second)
				require.Equal(t, members == 1, w.part(0).Lanes == nil)
				if election {
					w.Failover(true)
				}
				for range 2 {
					c.commitOffsets(offsets)
					require.Equal(t, end, w.committed(0))
				}
				offsets[c.firstNumber()] = 5
				c.commitOffsets(offsets)
				require.EqualValues(t, 5, w.committed(c.firstNumber()), "a deliberate rewind")
			})
		}
	}
}

func TestARewindToTheOffsetOfTheSplitCounts(t *testing.T) {
	w := mergedWorld(t)
	atSplit := w.rest()
	w.add(1)
	w.run(10 * time.Second)
	w.rate = 5
	w.silence(false)
	w.run(3 * time.Second)
	w.rest()
	w.keep(1)
	w.run(30 * time.Second)
	w.requireWhole()
	w.consumers[0].commitOffsets(map[int32]int64{0: atSplit})
	require.Equal(t, atSplit, w.committed(0))
}

// transact commits offsets in a transaction, which ends with the verdict.
func (c *plainConsumer) transact(offsets map[int32]int64, v image.Verdict) image.Code {
	txn := image.Txn{TransactionalID: c.id}
	code := c.w.stage(&event.TxnCommit{Commit: *c.commitEvent(offsets), Txn: txn})
	c.w.requireRestorable()
	c.w.do(event.TxnsEnded{Decisions: []image.Decision{{Txn: txn, Verdict: v}}})
	return code
}

func (w *laneWorld) requireRestorable() {
	if w.saved == nil {
		w.saved = make(grouptest.Copy)
	}
	grouptest.Materialise(w.Leader, w.saved)
	require.Equal(w.T, w.Leader.Hash(), grouptest.Rebuilt(w.saved, w.Config).Hash())
}

func TestATransactionMayRepeatAFormerNumberAndRewindALane(t *testing.T) {
	w := mergedWorld(t)
	end, c := w.rest(), w.consumers[0]
	w.add(1)
	w.run(10 * time.Second)
	own := c.firstNumber()
	require.Equal(t, image.None, c.transact(map[int32]int64{0: end, own: end}, image.TxnCommitted))
	require.Equal(t, image.IllegalGeneration, c.transact(map[int32]int64{0: end - 1, own: end}, image.TxnAborted))

	w.metadata = func(int64) string { return "m" }
	require.Equal(t, image.None, c.transact(map[int32]int64{0: end, own: 3}, image.TxnAborted))
	require.Equal(t, end, w.committed(own))
	require.Equal(t, image.None, c.transact(map[int32]int64{0: end, own: 3}, image.TxnCommitted))
	require.Equal(t, event.FetchedPartition{Partition: own, Offset: 3, LeaderEpoch: -1, Metadata: "m"}, w.fetched(own))
	require.Less(t, w.committed(0), int64(10))
}

func TestALaterCommitOfALaneOverridesAStagedRewind(t *testing.T) {
	for _, inTxn := range []bool{false, true} {
		t.Run(fmt.Sprint("in a transaction ", inTxn), func(t *testing.T) {
			w := splitWorld(t, 2)
			end, c, other := w.rest(), w.consumers[0], w.consumers[1]
			txn := image.Txn{TransactionalID: "earlier", ProducerID: 7}
			for _, each := range w.consumers {
				rewind := each.commitEvent(map[int32]int64{each.firstNumber(): 3})
				require.Equal(t, image.None, w.stage(&event.TxnCommit{Commit: *rewind, Txn: txn}))
			}
			later := map[int32]int64{c.firstNumber(): end}
			if inTxn {
				require.Equal(t, image.None, c.transact(later, image.TxnCommitted))
			} else {
				c.commitOffsets(later)
			}
			w.requireRestorable()
			w.do(event.TxnsEnded{Decisions: []image.Decision{{Txn: txn, Verdict: image.TxnCommitted}}})
			require.Equal(t, end, w.committed(c.firstNumber()))
			require.Less(t, w.committed(other.firstNumber()), end)
		})
	}
}

func TestACommitBeyondTheLogEndIsNeitherRefusedNorATruncation(t *testing.T) {
	for _, members := range []int{1, 2} {
		for _, known := range []bool{false, true} {
			t.Run(fmt.Sprint(members, " members, end known ", known), func(t *testing.T) {
				w := mergedWorld(t)
				w.add(members - 1)
				w.run(10 * time.Second)
				want, c, joins := w.rest(), w.consumers[0], w.joins
				w.end = image.EndUnknown
				if known {
					w.end = want
				}
				c.commitOffsets(map[int32]int64{c.firstNumber(): 1 << 30})
				w.run(5 * time.Second)
				require.Zero(t, w.noticed(event.LogTruncated))
				require.Equal(t, joins, w.joins)
				if members == 1 {
					want = 1 << 30 // its next owner gets OFFSET_OUT_OF_RANGE from Kafka
				}
				require.Equal(t, want, w.committed(c.firstNumber()))
			})
		}
	}
}

func TestANegativeCommitLeavesTheStartToTheResetPolicy(t *testing.T) {
	for _, w := range []*laneWorld{mergedWorld(t), splitWorld(t, 2)} {
		end, c := w.rest(), w.consumers[0]
		for _, offset := range []int64{-1, -2, end} {
			c.commitOffsets(map[int32]int64{c.firstNumber(): offset})
			w.requireRestorable()
			require.Equal(t, offset, w.committed(c.firstNumber()))
		}
	}
}

func TestTheOnlyMemberMovesAllLanesByTheRealPartition(t *testing.T) {
	w := splitWorld(t, 2)
	w.setMode(lane.NoMerge)
	w.keep(1)
	w.rest()
	w.consumers[0].commitOffsets(map[int32]int64{0: 7})
	require.Equal(t, []int64{7, 7, 7}, []int64{w.committed(0), w.committed(100), w.committed(101)})
}

func TestALaneKeepsMetadataWithItsExactOffset(t *testing.T) {
	for name, changes := range map[string]bool{"changing": true, "constant": false} {
		t.Run(name, func(t *testing.T) {
			w := splitWorld(t, 4)
			w.metadata = func(offset int64) string {
				if changes {
					return fmt.Sprint("at ", offset)
				}
				return "name"
			}
			w.run(2 * time.Second)
			end := w.rest()
			w.requireRestorable()
			w.Failover(true)
			w.run(3 * time.Second)
			require.Equal(t, end, w.committed(0), "quiet lanes hold the lag back")
			for _, c := range w.consumers {
				for number, offset := range c.positions {
					if !changes {
						offset = end
					}
					require.Equal(t, event.FetchedPartition{Partition: number, Offset: offset, LeaderEpoch: -1, Metadata: w.metadata(offset)}, w.fetched(number))
				}
			}
			w.keep(1)
			w.run(30 * time.Second)
			w.requireWhole()
			require.Empty(t, w.fetched(100).Metadata)
		})
	}
}

func TestOnlyARetryPostponesASplit(t *testing.T) {
	for name, tc := range map[string]struct {
		unfinished        int64 // offsets; 50 are a second
		changes, postpone bool
		backlog           int
	}{
		"a key retries":              {unfinished: 400, changes: true, postpone: true},
		"a key hangs in a backlog":   {unfinished: 1 << 20, changes: true, postpone: true, backlog: 40_000},
		"records in flight":          {unfinished: 10, changes: true},
		"in flight during a backlog": {unfinished: 10, changes: true, backlog: 40_000},
		"constant":                   {unfinished: 400},
	} {
		t.Run(name, func(t *testing.T) {
			w := newLaneWorld(t)
			w.add(1)
			w.run(10 * time.Second)
			w.rate = tc.backlog
			w.run(laneStep)
			w.rate, w.unfinished = 5, tc.unfinished
			w.metadata = func(int64) string {
				if tc.changes {
					return w.Now.String()
				}
				return "name"
			}
			w.search = func(b *event.Backlog) {
				w.findBacklog(b)
				if !b.Split && len(b.Ranges) > 0 {
					b.Ranges[0].Reading = event.Reading{Fetched: true, Last: w.consumers[0].positions[0]}
				}
			}
			w.run(time.Second)
			w.add(1)
			w.run(30 * time.Second)
			if tc.postpone {
				w.requireWhole()
				require.Contains(t, w.notes(), "commit metadata")
				w.unfinished, w.metadata = 0, nil
				w.run(15 * time.Second)
				require.NotContains(t, w.notes(), "commit metadata")
			}
			require.Equal(t, 2, w.working(), w.notes())
		})
	}
}

// visitAsKafkajs joins the empty group with the defaults of kafkajs, commits partition 0 if it is assigned that, and leaves.
func (w *laneWorld) visitAsKafkajs(describes bool, offset int64) {
	c := &plainConsumer{w: w, client: image.Client{ID: "tool", Host: "/h"}}
	if describes {
		w.do(event.Describe{Req: w.Request("describe"), Groups: []string{w.group}, Client: c.client})
	}
	join := w.Request("join")
	w.do(event.Join{
		Req: join, Version: 3, Group: w.group, Client: c.client, SessionTimeout: 30 * time.Second, RebalanceTimeout: time.Minute,
		ProtocolType: "consumer", FreshID: "id", Subscription: &event.Subscription{Topics: []string{"t"}},
		Protocols: []image.Protocol{{Name: "RoundRobinAssigner", Metadata: grouptest.Subscription(0, "t")}},
	})
	w.run(time.Second)
	joined := w.replies[join].(event.JoinResult)
	c.id, c.generation = joined.MemberID, joined.Generation
	if joined.Leader == c.id {
		all := consumerproto.EncodeAssignment([]consumerproto.PartitionSet{{Topic: "t", Partitions: []int32{0}}})
		w.do(event.Sync{Req: w.Request("sync"), Group: w.group, MemberID: c.id, Generation: c.generation, Assignments: []image.Assignment{{MemberID: c.id, Bytes: all}}})
		w.run(2 * time.Second)
		if offset >= 0 {
			commit := c.commitEvent(map[int32]int64{0: offset})
			commit.Ranges = nil
			w.do(commit)
		}
	}
	w.do(event.Leave{Req: w.Request("leave"), Group: w.group, Members: []event.LeaveMember{{MemberID: c.id}}})
}

func TestTheAdminClientOfKafkajsMovesAllLanes(t *testing.T) {
	for _, aboveSlowest := range []int64{-100, 100} {
		w := splitWorld(t, 2)
		w.consumers[1].busyUntil = w.Now.Add(time.Minute)
		w.run(5 * time.Second)
		w.keep(0)
		to, fastest := w.committed(0)+aboveSlowest, max(w.committed(100), w.committed(101))
		w.visitAsKafkajs(true, -1) // for another partition
		w.visitAsKafkajs(false, to)
		require.GreaterOrEqual(t, max(w.committed(100), w.committed(101)), fastest, "an application resumes its lanes")
		w.visitAsKafkajs(true, to)
		require.Equal(t, []int64{to, to, to}, []int64{w.committed(0), w.committed(100), w.committed(101)})
	}
}

func TestALaneThatIsLateByARetryKeepsItsCut(t *testing.T) {
	w := splitWorld(t, 4)
	w.run(30 * time.Second)
	c, lanes := w.consumers[0], w.describe().Lanes.Lanes
	failed := maps.Clone(c.positions)
	c.silent = true
	for range 50 {
		w.metadata = func(int64) string { return w.Now.String() }
		if c.waitsFor == 0 {
			c.commitOffsets(failed)
		}
		w.metadata = nil
		w.run(2 * laneStep)
	}
	require.Zero(t, w.noticed(event.LanesHalved))
	require.Equal(t, lanes, w.describe().Lanes.Lanes)
	require.Contains(t, w.notes(), "splits and merges of topic t are postponed")
}

func TestAnEagerMemberCommitsNothingBeforeItsSync(t *testing.T) {
	w := splitWorld(t, 2)
	c := w.consumers[0]
	offsets := c.positions
	c.join()
	c.commitOffsets(offsets) // Kafka would still be waiting for the other member, and accept it
	c.generation = w.replies[c.waitsFor].(event.JoinResult).Generation
	commit := c.commitEvent(offsets)
	w.do(commit)
	require.Equal(t, image.RebalanceInProgress, w.replies[commit.Req].(*event.CommitResult).Code)
}

func TestMetadataFromBeforeAwaitsACommitUnlessItIsAMemberID(t *testing.T) {
	for metadata, working := range map[string]int{"kgo-6096fc7e-36b7-4cfd-b5cc-6ecb553ddcf3": 2, "bgAEAAM=": 1} {
		w := newLaneWorld(t)
		w.metadata = func(int64) string { return metadata }
		w.add(1)
		w.run(2 * time.Second)
		w.keep(0)
		w.add(2)
		w.silence(true)
		w.run(10 * time.Second)
		require.Equal(t, working, w.working(), metadata)
	}
}

func TestAGroupWithoutLanesRefusesTheirNumbers(t *testing.T) {
	w := splitWorld(t, 2)
	w.group = "other"
	commit := (&plainConsumer{w: w, generation: -1}).commitEvent(map[int32]int64{0: 1, 100: 9})
	w.do(commit)
	require.Equal(t, []image.Code{image.None, image.UnknownTopicOrPartition}, w.replies[commit.Req].(*event.CommitResult).Partitions)
	require.EqualValues(t, 1, w.committed(0))
}

func TestMetadataWithoutALaterRecordPostponesNoSplit(t *testing.T) {
	w := newLaneWorld(t)
	w.lastProcessed = true
	w.metadata = func(int64) string { return w.Now.String() }
	w.add(1)
	w.run(10 * time.Second)
	w.park(badKey)
	w.run(15 * time.Second)
	w.endedKey = badKey
	w.retry(badKey)
	w.run(15 * time.Second)
	w.add(3)
	w.run(30 * time.Second)
	require.NotContains(t, w.notes(), "commit metadata")
	require.Equal(t, 4, w.working())
}
