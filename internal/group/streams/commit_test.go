package streams_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

func TestAnOlderEpochCommitsOnlyTasksHeldSince(t *testing.T) {
	w := newWorld(t)
	a, b := w.pair(nil, nil)
	require.Equal(t, image.None, w.commit("a", 3, 0, 1))
	for _, commit := range []func(string, int32, ...int32) image.Code{w.commit, w.stage} {
		require.Equal(t, image.None, commit("a", 3, 0))
		require.Equal(t, image.None, commit("a", 2, 0))
		require.Equal(t, image.StaleMemberEpoch, commit("a", 2, 0, 1))
		require.Equal(t, image.StaleMemberEpoch, commit("a", 1, 0))
		require.Equal(t, image.StaleMemberEpoch, commit("a", 4, 0))
		require.Equal(t, image.StaleMemberEpoch, commit("b", 2, 1))
		require.Equal(t, image.UnknownMemberID, commit("x", 3, 0))
	}
	require.Equal(t, image.None, w.stage("", -1, 0))
	require.Equal(t, image.UnknownMemberID, w.commit("", -1, 0))
	old := w.commitOf("a", 8, 3, 0)
	w.Step(&old)
	require.Equal(t, image.UnsupportedVersion, w.replies[old.Req].(*event.CommitResult).Code)

	require.Equal(t, image.None, w.fetch(&a.id, 3).Code)
	require.Equal(t, image.StaleMemberEpoch, w.fetch(&a.id, 2).Code)
	require.Equal(t, image.UnknownMemberID, w.fetch(new("x"), 3).Code)
	a.leave()
	b.leave()
	require.Equal(t, image.None, w.commit("", -1, 0))
}

// A thread reports the last assignment that it has carried out, while it may be starting a later one. That looks like a revocation.
func TestATransactionCommitsOnlyTasksOfItsMember(t *testing.T) {
	w := newWorld(t)
	a, b := w.pair(nil, nil)
	b.leave()
	a.beat("e=4 {a0 a1}")
	c := w.thread("c").join("e=5 {}")
	a.beat("e=5 {a0}", runs("a0"))
	require.Equal(t, image.StaleMemberEpoch, w.stage("a", 5, 1), "the task is free")
	c.beat("e=5 {a1}")
	require.Equal(t, image.StaleMemberEpoch, w.stage("a", 5, 0, 1), "the task is another member's")
	require.Equal(t, image.None, w.stage("a", 5, 0))
	require.Equal(t, image.None, w.stage("c", 5, 1))

	w.topic("u", 9, 2)
	other := &event.TxnCommit{Commit: w.commitOf("a", 4, 5, 1), Txn: image.Txn{TransactionalID: "txn"}}
	other.Topics[0].Name, other.Topics[0].ID = "u", w.Leader.Image().Topic("u").ID
	w.Step(other)
	require.Equal(t, image.None, w.replies[other.Req].(*event.CommitResult).Code, "no task reads this topic")
}

func TestACommitIsCheckedAgainWhenItIsApplied(t *testing.T) {
	w := newWorld(t)
	a := w.thread("a").join("e=2 {a0 a1}")
	w.thread("b").join("e=3 {}")
	a.beat("e=2 {a0}")
	w.Hold = true
	a.send(runs("a0"))
	plain, txn := w.commitOf("a", 9, 2, 1), &event.TxnCommit{Commit: w.commitOf("a", 4, 2, 1), Txn: image.Txn{TransactionalID: "txn"}}
	w.Step(&plain)
	w.Step(txn)
	require.Equal(t, 3, w.Release())
	require.Equal(t, image.StaleMemberEpoch, w.replies[plain.Req].(*event.CommitResult).Code)
	require.Equal(t, image.StaleMemberEpoch, w.replies[txn.Req].(*event.CommitResult).Code)
}

// Any plain commit with the member's epoch passes, so no other member may get one of its tasks in that epoch.
func TestATaskIsFreeOnlyWhenItsOwnersEpochGrows(t *testing.T) {
	w := newWorld(t)
	a, b := w.thread("a").join("e=2 {a0 a1}"), w.thread("b").join("e=3 {}")
	a.beat("e=2 {a0}")
	w.topic("c", 2, 0)
	a.beat("e=2 {} status 3", runs("a0"))
	w.topic("c", 3, 2)
	b.beat("e=5")
	require.Equal(t, "a0 a1", rolesText(w.describe().Streams.Members[0].Revoking))
	a.beat("e=5 {a0}", runs(""))
	b.beat("e=5 {a1}")
}

func TestACommitForADeletedTopicMissesItsSuccessor(t *testing.T) {
	w := newWorld(t)
	a := w.thread("a").join("e=2 {a0 a1}")
	w.topic("t", 1, 0)
	a.beat("e=2 {} status 1")
	w.topic("t", 7, 2)
	require.Equal(t, image.None, w.commit("a", 2, 0))
	a.beat("e=2")
	require.Equal(t, image.None, w.commit("a", 2, 0))
	require.Equal(t, int64(-1), w.offset())

	a.beat("e=4 {a0 a1}", runs(""))
	require.Equal(t, image.None, w.commit("a", 4, 0))
	require.Equal(t, int64(7), w.offset())
}

func TestDeletionAndExpiry(t *testing.T) {
	w := newWorld(t)
	w.config.SessionTimeout = 20 * 24 * time.Hour
	a := w.thread("a").join("e=2 {a0 a1}")
	w.commit("a", 2, 0)
	deleted := ask[event.DeleteOffsetsResult](w, func(req event.ReqID) event.Event {
		return event.DeleteOffsets{Req: req, Group: "g", Topics: []image.PartitionSet{{Topic: "t", Partitions: []int32{0}}, {Topic: "c", Partitions: []int32{0}}}}
	})
	require.Equal(t, []image.Code{image.GroupSubscribedToTopic, image.None}, deleted.Partitions)
	require.Equal(t, image.NonEmptyGroup, ask[event.DeleteGroupsResult](w, func(req event.ReqID) event.Event {
		return event.DeleteGroups{Req: req, Groups: []string{"g"}}
	}).Groups[0].Code)
	w.Advance(8 * 24 * time.Hour)
	require.Equal(t, int64(7), w.offset())

	a.leave()
	w.Advance(6 * 24 * time.Hour)
	require.Equal(t, int64(7), w.offset())
	w.Advance(2 * 24 * time.Hour)
	require.Equal(t, event.DescribedGroup{Group: "g", Code: image.GroupIDNotFound, Message: "Group g not found."}, w.describe())
	a.join("e=2 {a0 a1}")
}
