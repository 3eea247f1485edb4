package consumer_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

func TestAPartitionMovesOnlyAfterItsOwnerHasGivenItUp(t *testing.T) {
	w := newWorld(t)
	a, b := w.revoking()
	a.Beat("e=2")
	a.Beat("e=2", owns(0, 1, 2, 3))
	b.Beat("e=3")
	w.is("Reconciling 3/3")
	a.Beat("e=3", owns(0, 1))
	b.Beat("e=3 t[2 3]")
	w.is("Stable 3/3")
	a.Beat("e=-1", leave)
	w.is("Assigning 4/3")
	b.Beat("e=4 t[0 1 2 3]")
	b.Beat("e=-1", leave)
	w.is("Empty 5/5")
}

func TestAPartitionThatComesBackIsRevokedFirst(t *testing.T) {
	a, b := newWorld(t).revoking()
	b.Beat("e=-1", leave)
	a.Beat("e=2")
	a.Beat("e=2", owns(0, 1, 2, 3))
	a.Beat("e=4 t[0 1 2 3]", owns(0, 1))
}

func TestAPartitionThatCameBackIsNotFreeForAThirdMember(t *testing.T) {
	w := newWorld(t)
	a, b := w.revoking()
	b.Beat("e=-1", leave)
	a.Beat("e=4 t[0 1 2 3]", owns(0, 1))
	w.consumer("c").Join("e=5 none")
}

func TestTheEpochBeforeMakesUpForALostAnswer(t *testing.T) {
	a, _ := newWorld(t).revoking()
	a.Send(owns(0, 1))
	a.Beat("FENCED_MEMBER_EPOCH")
	a.Beat("FENCED_MEMBER_EPOCH", owns(0, 1, 2))
	a.Beat("FENCED_MEMBER_EPOCH", full(0, 1), epoch(1))
	a.Beat("FENCED_MEMBER_EPOCH", full(0, 1), epoch(4))
	a.Beat("e=3 t[0 1]", full(0, 1))
}

func TestADelayedTargetRaisesNoEpoch(t *testing.T) {
	w := newWorld(t, func(c *group.Config) { c.Consumer.AssignmentInterval = time.Second })
	a, b := w.consumer("a"), w.consumer("b")
	a.Join("e=2 t[0 1 2 3]")
	b.Join("e=2 none")
	for range 10 {
		b.Beat("e=2")
	}
	w.is("Assigning 3/2")
	a.Beat("e=2 none", topics()) // a subscription does not wait for the target
	w.Advance(time.Second)
	b.Beat("e=4")
	w.is("Reconciling 4/4")
}

func TestTopicsThatGrowVanishAndComeBack(t *testing.T) {
	w := newWorld(t)
	a := w.consumer("a")
	a.Join("e=2 t[0 1 2 3]")
	w.topic("t", 1, 5)
	a.Beat("e=3 t[0 1 2 3 4]")
	a.Beat("e=3", owns(0, 1, 2, 3, 4))
	w.Step(event.TopicGone{Name: "t", ID: image.TopicID{15: 1}})
	a.Beat("e=3 none")
	a.Beat("e=4", owns())
	w.topic("t", 2, 1)
	a.Beat("e=5 t[0]")
}

func TestARegexAddsItsMatchesUntilItIsRemoved(t *testing.T) {
	w := newWorld(t)
	w.topic("u", 2, 1)
	a := w.consumer("a")
	a.Join("e=2 t[0 1 2 3]", regex("u.*"))
	a.Beat("e=3 t[0 1 2 3] u[0]", regex("u.*", "u"))
	a.Beat("e=3 t[0 1 2 3]", regex(""))
	a.Beat("e=4", owns(0, 1, 2, 3))
}

// KIP-1251.
func TestAnOlderEpochCommitsWhatTheMemberHasHeldSince(t *testing.T) {
	w := newWorld(t)
	a, _ := w.revoking()
	require.Equal(t, image.None, a.Commit(2, 0, 1, 2, 3))
	a.Beat("e=3", owns(0, 1))
	w.restart()
	require.Equal(t, image.None, a.Commit(2, 0, 1))
	require.Equal(t, image.None, a.Commit(3, 2), "the present epoch commits anything")
	require.Equal(t, image.StaleMemberEpoch, a.Commit(2, 0, 2))
	require.Equal(t, image.StaleMemberEpoch, a.Commit(1, 0))
	require.Equal(t, image.StaleMemberEpoch, a.Commit(4, 0))
	require.Equal(t, image.UnknownMemberID, w.consumer("c").Commit(3, 0))
}

func TestACommitBehindTheReleaseOfItsPartitionIsRefused(t *testing.T) {
	w := newWorld(t)
	a, _ := w.revoking()
	w.Hold = true
	a.Send(owns(0, 1))
	require.Equal(t, image.StaleMemberEpoch, a.Commit(2, 3))
}

func TestOffsetFetchNeedsThePresentEpoch(t *testing.T) {
	w := newWorld(t)
	a, _ := w.revoking()
	a.Beat("e=3", owns(0, 1))
	fetch := func(member *string, epoch int32) image.Code {
		req := w.Request("fetch")
		w.Step(event.Fetch{Req: req, Groups: []event.FetchGroup{{Group: "g", MemberID: member, MemberEpoch: epoch, All: true}}})
		return w.replies[req].(event.FetchResult).Groups[0].Code
	}
	require.Equal(t, image.None, fetch(&a.ID, 3))
	require.Equal(t, image.None, fetch(nil, -1))
	require.Equal(t, image.StaleMemberEpoch, fetch(&a.ID, 2))
	require.Equal(t, image.UnknownMemberID, fetch(new("c"), 3))
}
