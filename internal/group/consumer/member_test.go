package consumer_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

func TestOnlyAGoodHeartbeatRenewsTheSession(t *testing.T) {
	w := newWorld(t)
	a := w.consumer("a")
	a.Join("e=2 t[0 1 2 3]")
	w.Advance(44 * time.Second)
	a.Beat("e=2")
	w.Advance(44 * time.Second)
	a.Beat("FENCED_MEMBER_EPOCH", epoch(9))
	require.Equal(t, image.None, a.Commit(2, 0))
	w.Advance(time.Second)
	a.Beat("UNKNOWN_MEMBER_ID")
}

func TestHeartbeatsDoNotExtendTheRebalanceTimeout(t *testing.T) {
	w := newWorld(t)
	a, b := w.revoking()
	w.Advance(29 * time.Second)
	a.Beat("e=2", owns(0, 1, 2))
	w.Advance(time.Second)
	a.Beat("UNKNOWN_MEMBER_ID")
	b.Beat("e=4 t[0 1 2 3]")
}

func TestARestartKeepsARevocationAndGivesItAFullTimeout(t *testing.T) {
	w := newWorld(t)
	a, b := w.revoking()
	w.Advance(29 * time.Second)
	w.restart()
	w.Advance(29 * time.Second)
	a.Beat("e=2 t[0 1]", full(0, 1, 2, 3))
	b.Beat("e=3 none", full())
	w.Advance(time.Second)
	a.Beat("UNKNOWN_MEMBER_ID")
}

func TestAStaticMemberIsReplacedOnlyAfterItHasLeft(t *testing.T) {
	w := newWorld(t)
	old, successor := w.static("a"), w.static("b")
	old.Join("e=2 t[0 1 2 3]")
	successor.Join("UNRELEASED_INSTANCE_ID")
	old.Beat("e=-2", away)
	w.is("Reconciling 2/2")
	old.Beat("FENCED_MEMBER_EPOCH", epoch(2))
	successor.Join("e=2 t[0 1 2 3]")
	w.is("Stable 2/2")
	old.Beat("FENCED_INSTANCE_ID", epoch(2))
	w.consumer("a").Beat("UNKNOWN_MEMBER_ID", epoch(2))
}

func TestAStaticMemberThatIsAwayKeepsItsPartitionsForItsSession(t *testing.T) {
	w := newWorld(t)
	a, b := w.static("a"), w.consumer("b")
	a.Join("e=2 t[0 1 2 3]")
	b.Join("e=3 none")
	a.Beat("e=2 t[0 1]")
	w.Advance(10 * time.Second)
	a.Beat("e=-2", away)
	w.Advance(34 * time.Second)
	b.Beat("e=3 t[2 3]")
	w.Advance(time.Second)
	b.Beat("e=4 t[0 1 2 3]")
}

func TestAStaticMemberWhoseJoinAnswerWasLost(t *testing.T) {
	for enabled, want := range map[bool]string{true: "e=2 t[0 1 2 3]", false: "UNRELEASED_INSTANCE_ID"} {
		a := newWorld(t, func(c *group.Config) { c.Consumer.StaticRejoin = enabled }).static("a")
		a.Send(full())
		a.Join(want)
	}
}

func TestAStaticMemberThatReturnsWithAnotherAssignorGetsANewTarget(t *testing.T) {
	w := newWorld(t)
	a := w.static("a")
	a.Join("e=2 t[0 1 2 3]")
	a.Beat("e=-2", away)
	w.static("b").Join("e=3 t[0 1 2 3]", assignor("range"))
}

func TestAFullGroupAdmitsOnlyASuccessor(t *testing.T) {
	w := newWorld(t, func(c *group.Config) { c.Consumer.MaxSize = 1 })
	a := w.static("a")
	a.Join("e=2 t[0 1 2 3]")
	a.Beat("e=-2", away)
	w.consumer("b").Join("GROUP_MAX_SIZE_REACHED")
	w.classic("range").join("GROUP_MAX_SIZE_REACHED")
	w.static("c").Join("e=2 t[0 1 2 3]")
}
