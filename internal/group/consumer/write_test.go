package consumer_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

func TestAHeartbeatThatChangesNothingWritesNoRecord(t *testing.T) {
	w := newWorld(t)
	a, b := w.revoking()
	w.Hold = true
	a.Beat("e=2")
	a.Beat("e=2 t[0 1]", full(0, 1, 2, 3))
	b.Beat("e=3")
	require.Empty(t, w.Pending)
}

func TestOnlyTheMembersOfARecordWaitForIt(t *testing.T) {
	w := newWorld(t)
	a, _ := w.revoking()
	idle := w.consumer("c")
	idle.Join("e=3 none", topics())
	w.Hold = true
	release := a.Send(owns(0, 1))
	require.Equal(t, "delayed", a.Hear(release))
	idle.Beat("e=3")
	w.Release()
	require.Equal(t, "e=3", a.Hear(release))
}

// crowd lets members join at once, and returns the number of records.
func crowd(t testing.TB, members int) (*world, int) {
	t.Helper()
	w := newWorld(t)
	w.topic("t", 1, int32(members))
	w.Hold = true
	for i := range members {
		w.consumer(fmt.Sprint("m", i)).Send(full(), func(h *event.ConsumerHeartbeat) {
			h.Config = &event.GroupConfig{SessionTimeout: -1, HeartbeatInterval: -1, AssignmentInterval: time.Second}
		})
	}
	return w, w.Release()
}

func TestAThousandJoinsShareFewRecords(t *testing.T) {
	w, records := crowd(t, 1000)
	require.LessOrEqual(t, records, 3)
	require.Len(t, w.replies, 1000)
	require.Equal(t, 1000, w.Replica.Stats().Members)
}

func BenchmarkShortHeartbeat(b *testing.B) {
	w, _ := crowd(b, 1000)
	for range 2 {
		w.Hold = true
		for i := range 1000 {
			w.consumer(fmt.Sprint("m", i)).Send(full())
		}
		w.Release()
	}
	w.is("Stable 1001/1001")
	h := &event.ConsumerHeartbeat{Req: 1, Version: 1, Group: "g", MemberID: "m500", Epoch: 1001, RebalanceTimeout: -1}
	b.ReportAllocs()
	for b.Loop() {
		if fx := w.Leader.Step(w.Now, h); fx.Replies[0].Result.(*event.ConsumerHeartbeatResult).Code != image.None {
			b.Fatal("refused")
		}
	}
}

func TestNoAnswerIsContradictedByAFailedRecordThatCommitsLater(t *testing.T) {
	w := newWorld(t)
	a := w.consumer("a")
	a.Join("e=2 t[0 1 2 3]")
	w.Hold = true
	a.Send(topics("t", "u"))
	late := w.FailNext()
	retry := a.Send(full(0, 1, 2, 3))
	require.Equal(t, "delayed", a.Hear(retry))
	w.Apply(late)
	w.Release()
	require.Equal(t, "e=4 t[0 1 2 3]", a.Hear(retry))
}

func TestAMemberExpiresWhoseFailedJoinCommitsLater(t *testing.T) {
	w := newWorld(t)
	w.Hold = true
	w.consumer("a").Send(full())
	w.Land(w.Next())
	w.Apply(w.FailNext())
	w.Release()
	w.Advance(time.Minute)
	w.is("Empty 3/3")
}

func TestALeaveDoesNotOvertakeAJoinThatWaitsForItsTopic(t *testing.T) {
	w := newWorld(t)
	w.Hold = true
	w.topic("t", 1, 2)
	a := w.static("a")
	a.Send(full())
	a.Send(away)
	w.Release()
	w.static("b").Join("e=2 t[0 1]")
}

func TestARepeatedStaticJoinIsNotFencedByTheFirstAcrossADowngrade(t *testing.T) {
	w := newWorld(t)
	w.static("a").Join("e=2 t[0 1 2 3]")
	c := w.classic("range")
	c.instance, w.Hold = new("i"), true
	c.sendJoin()
	late := w.FailNext()
	c.sendJoin()
	last := c.sendJoin()
	w.Apply(late)
	w.Release()
	c.hear(last, "generation 2")
	c.beat(image.None)
}

func TestARepeatedStaticJoinIsNotFencedByTheFirstAcrossAnUpgrade(t *testing.T) {
	w := newWorld(t)
	c := w.classic("range")
	c.instance, w.Hold = new("i"), true
	w.consumer("a").Send(full(), topics())
	c.sendJoin()
	upgrade := w.Next()
	outcome := w.Apply(upgrade.Record)
	w.consumer("b").Send(full(), topics())
	last := c.sendJoin()
	w.Step(event.Committed{Token: upgrade.Token, Outcome: outcome})
	w.Release()
	c.hear(last, "generation 2")
	c.beat(image.None)
}

func TestAJoinThatIsDecidedAnewStaysAheadOfALeaveThatWaitsForItsTopic(t *testing.T) {
	w := newWorld(t)
	w.Hold = true
	a := w.static("a")
	a.Send(full())
	w.topic("t", 1, 5)
	a.Send(full(), away)
	w.Release()
	w.static("b").Join("e=3 t[0 1 2 3 4]")
}
