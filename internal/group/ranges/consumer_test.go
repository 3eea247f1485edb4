package ranges_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/test/grouptest"
)

func (w *rangeWorld) consumer(id string) *grouptest.Consumer {
	return &grouptest.Consumer{World: w.World, Replies: w.replies, ID: id}
}

// consumerGroup returns a consumer group whose one member holds both partitions in epoch 2, and has committed them.
func consumerGroup(t *testing.T, instance *string) (*rangeWorld, *grouptest.Consumer) {
	t.Helper()
	cfg := rangeConfig()
	cfg.RebalancePause, cfg.Consumer.AssignmentInterval = 0, 0
	w := newRangeWorld(t, cfg, 2)
	a := w.consumer("a")
	a.Instance = instance
	a.Join("e=2 t[0 1]")
	require.Equal(t, image.None, a.Commit(2, 0, 1))
	return w, a
}

func TestAConsumerProtocolMemberGivesAWorkerAPartitionAndGetsItBack(t *testing.T) {
	w, a := consumerGroup(t, nil)
	worker := w.worker("w")
	worker.rejoin()
	a.Beat("e=2 t[0]")
	a.Send()
	a.Send(grouptest.Owns(0, 1))
	w.settle(worker)
	require.Empty(t, worker.partitions())
	require.Equal(t, image.None, a.Commit(2, 1))

	a.Beat("e=2 t[0]", grouptest.Owns(0))
	w.settle(worker)
	require.Equal(t, []int32{1}, worker.partitions())
	require.Equal(t, image.StaleMemberEpoch, a.Commit(2, 1))
	w.Hold = true
	a.Send()
	a.Beat("e=2")
	require.Zero(t, w.Release(), "a heartbeat without news writes no record")

	worker.leave()
	require.True(t, w.image().IsConsumer())
	a.Beat("e=5 t[0 1]")
	require.Equal(t, image.None, a.Commit(2, 0))
}

// GROUP_ID_NOT_FOUND, the response of a classic group, is fatal to clients.
func TestARemovedConsumerProtocolMemberCanJoinAgainAfterTheRangeGroupHasEnded(t *testing.T) {
	w, _ := consumerGroup(t, nil)
	worker := w.worker("w")
	worker.rejoin()
	w.do(event.Leave{Req: w.Request("remove"), Group: w.group, Members: []event.LeaveMember{{MemberID: "a"}}})
	worker.leave()
	require.Empty(t, w.image().Members)
	req := w.Request("heartbeat")
	w.do(&event.ConsumerHeartbeat{Req: req, Version: 1, Group: w.group, MemberID: "a", Epoch: 2, RebalanceTimeout: -1})
	require.Equal(t, image.UnknownMemberID, w.replies[req].(*event.ConsumerHeartbeatResult).Code)
}

func TestAStaticConsumerProtocolMemberIsReplacedOnlyAfterItHasLeft(t *testing.T) {
	w, a := consumerGroup(t, new("i"))
	w.worker("w").rejoin()
	b := w.consumer("b")
	b.Instance = a.Instance
	b.Join("UNRELEASED_INSTANCE_ID")
	a.Beat("e=-2", grouptest.Epoch(event.EpochAway))
	b.Join("e=4 t[0]")
	a.Beat("FENCED_INSTANCE_ID", grouptest.Epoch(2))
}

func TestAMemberThatJoinsAgainWithAnInstanceIDIsFoundByIt(t *testing.T) {
	w, a := consumerGroup(t, nil)
	w.worker("w").rejoin()
	a.Instance = new("i")
	a.Join("e=2 t[0]")
	a.Beat("e=2")
}

func TestPlainJoinRejectKeepsConsumerProtocolMembersOut(t *testing.T) {
	cfg := rangeConfig()
	cfg.PlainJoin = kind.PlainReject
	w := newRangeWorld(t, cfg, 2)
	w.worker("w").rejoin()
	w.consumer("a").Join("INVALID_REQUEST")
}

func TestALostEpochIsMadeUpForAfterTwoConversions(t *testing.T) {
	w, a := consumerGroup(t, nil)
	a.Send(grouptest.Topics("t", "u"))
	worker := w.worker("w")
	worker.join()
	worker.leave()
	a.Beat("e=6 t[0 1]", grouptest.Full(0, 1))
}

func TestACommitInAnOlderEpochPassesBehindTheConversion(t *testing.T) {
	w, a := consumerGroup(t, nil)
	a.Beat("e=3", grouptest.Topics("t", "u"))
	w.Hold = true
	w.do(w.worker("w").joinEvent())
	require.Equal(t, image.None, a.Commit(2, 0))
	require.True(t, w.image().IsRange())
}

func TestACommitPassesWhileItsPartitionGetsANewLease(t *testing.T) {
	w, a := consumerGroup(t, nil)
	worker := w.worker("w")
	worker.rejoin()
	a.Beat("e=2 t[0]")
	worker.topics = []string{"u"}
	worker.rejoin()
	w.Hold = true
	back := a.Send()
	require.Equal(t, image.None, a.Commit(2, 1))
	require.Equal(t, "e=2 t[0 1]", a.Hear(back))
}

func TestAStaticLeaveStaysBehindItsJoinAcrossAConversion(t *testing.T) {
	w, other := consumerGroup(t, nil)
	worker, a, b := w.worker("w"), w.consumer("a1"), w.consumer("a2")
	worker.instance, a.Instance, b.Instance = new("i"), new("i"), new("i")
	worker.rejoin()
	w.Hold = true
	a.Send(grouptest.Full())
	w.Land(w.Next())
	a.Send(grouptest.Epoch(event.EpochAway))
	conversion := w.Next()
	outcome := w.Apply(conversion.Record)
	other.Send()
	w.Step(event.Committed{Token: conversion.Token, Outcome: outcome})
	w.Release()
	b.Join("e=5 none")
}

func TestAWorkerIsAnsweredWhoseConsumerGroupIsBeingDeleted(t *testing.T) {
	w, a := consumerGroup(t, nil)
	a.Beat("e=-1", grouptest.Epoch(event.EpochLeave))
	w.Hold = true
	w.do(event.DeleteGroups{Req: w.Request("delete"), Groups: []string{"g"}})
	worker := w.worker("w")
	j := worker.joinEvent()
	w.do(j)
	w.Release()
	require.Contains(t, w.replies, j.Req)
	worker.rejoin()
}

func TestAMemberThatStillRevokesReleasesNothing(t *testing.T) {
	w, a := consumerGroup(t, nil)
	worker := w.worker("w")
	worker.rejoin()
	a.Beat("e=2 t[0]")
	a.Beat("e=2 none", grouptest.Topics(), grouptest.Owns(1))
	a.Send(grouptest.Owns(7)) // as of a deleted topic
	w.settle(worker)
	require.Empty(t, worker.partitions(), "the client may take up partition 0 before it has the answer")
	a.Send(grouptest.Owns())
	w.settle(worker)
	require.Equal(t, []int32{0, 1}, worker.partitions())
}
