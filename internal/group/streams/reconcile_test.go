package streams_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

func TestTasksAreRevokedBeforeTheyMove(t *testing.T) {
	w := newWorld(t)
	a := w.thread("a").join("e=2 {a0 a1}")
	require.Equal(t, &event.StreamsHeartbeatResult{
		MemberID: "a", Epoch: 2, Interval: time.Second, TaskOffsetInterval: time.Minute, AcceptableLag: 10_000, Tasks: a.last.Tasks,
		Endpoints: []event.EndpointPartitions{},
	}, a.last)
	w.shows("Stable 2 2")
	b := w.thread("b").join("e=3 {}")
	require.Equal(t, 200*time.Millisecond, b.last.Interval)
	a.beat("e=2 {a0}")
	a.beat("e=2")
	b.beat("e=3")
	w.shows("Reconciling 3 3")
	described := w.describe().Streams.Members[0]
	require.Equal(t, []string{"a0", "a1", "a0"}, []string{rolesText(described.Assigned), rolesText(described.Revoking), rolesText(described.Target)})
	a.beat("e=3", runs("a0"))
	b.beat("e=3 {a1}")
	w.shows("Stable 3 3")

	w.Hold = true
	a.beat("e=3")
	b.beat("e=3", runs("a1"))
	require.Empty(t, w.Pending, "a heartbeat that changes nothing writes no record")
	w.Hold = false

	a.leave()
	require.Equal(t, &event.StreamsHeartbeatResult{MemberID: "a", Epoch: -1}, a.last)
	w.shows("Assigning 4 3")
	b.beat("e=4 {a0 a1}")
	b.leave()
	w.shows("Empty 5 5")
}

func TestRolesChangeInPlace(t *testing.T) {
	w := newWorld(t)
	w.config.Standbys = 1
	a, b := w.thread("a").join("e=2 {a0 a1}"), w.thread("b").join("e=3 {s0}")
	a.beat("e=2 {a0 s1}")
	b.beat("e=3")
	a.beat("e=3", runs("a0 s1"))
	b.beat("e=3 {a1 s0}")
	a.leave()
	b.beat("e=4 {a0 a1}")
}

func TestAProcessHoldsATaskOnce(t *testing.T) {
	w := newWorld(t)
	w.config.Standbys = 1
	a, b := w.thread("a").join("e=2 {a0 a1}"), w.thread("b").join("e=3 {s0}")
	a.beat("e=2 {a0 s1}")
	a.beat("e=3", runs("a0 s1"))
	b.beat("e=3 {a1 s0}")

	b.beat("e=3 {}", func(h *event.StreamsHeartbeat) { h.Process = &a.process })
	b.beat("e=4", runs(""))
	a.beat("e=3 {a0}")
	b.beat("e=4") // a still has the standby of task 1
	a.beat("e=4", runs("a0"))
	b.beat("e=4 {a1}")
}

func TestALostAssignmentIsRepeated(t *testing.T) {
	w := newWorld(t)
	a, b := w.pair(nil, nil)
	a.leave()
	b.send()
	b.beat("e=4 {a0 a1}", runs("a1"))
	b.beat("e=4 {a0 a1}", runs("a1"))
	b.beat("e=4", runs("a0 a1"))
}

func TestSeveralResponsesInARowMayBeLost(t *testing.T) {
	w := newWorld(t)
	w.config.Standbys = 1
	a, b := w.thread("a").join("e=2 {a0 a1}"), w.thread("b").join("e=3 {s0}")
	a.beat("e=2 {a0 s1}")
	a.leave()
	b.send() // makes the standby active, in epoch 4
	b.send(runs("s0"), rack("r"))
	b.beat("e=5 {a0 a1}", runs("s0"))
}

func TestEpochsThatAreNotTheMembersAreFenced(t *testing.T) {
	const text = "110 The streams group member has a %s member epoch (%d) than the one known by the group coordinator (3). " +
		"The member must abandon all its partitions and rejoin."
	w := newWorld(t)
	a, _ := w.pair(nil, nil)
	a.beat(fmt.Sprintf(text, "greater", 4), epoch(4))
	a.beat(fmt.Sprintf(text, "smaller", 1), epoch(1), runs("a0"))
	a.beat(fmt.Sprintf(text, "smaller", 2), epoch(2))
	a.beat(fmt.Sprintf(text, "smaller", 2), epoch(2), runs("a0 a1"))
	a.beat("e=3", epoch(2), runs("a0"))
	a.join("e=3 {a0}")
	w.shows("Stable 3 3")
}

func TestTimeouts(t *testing.T) {
	w := newWorld(t)
	w.config.SessionTimeout = 50 * time.Second
	a, b := w.thread("a").join("e=2 {a0 a1}"), w.thread("b").join("e=3 {}")
	a.beat("e=2 {a0}")
	w.Advance(29 * time.Second)
	a.beat("e=2 {a0}", runs("a0 a1"))
	w.Advance(time.Second)
	a.beat("25 Member a is not a member of group g.")
	b.beat("e=4 {a0 a1}")
	w.Advance(49 * time.Second)
	w.shows("Stable 4 4")
	w.Advance(time.Second)
	w.shows("Empty 5 5")
	require.Equal(t, []string{"did not revoke tasks within the rebalance timeout", "session timed out"}, w.noticed(event.MemberExpired))
}

func TestWhatRaisesTheGroupEpoch(t *testing.T) {
	w := newWorld(t)
	a := w.thread("a").join("e=2 {a0 a1}")
	a.beat("e=3", rack("r"))
	a.beat("e=3", rack("r"))
	a.beat("e=4", func(h *event.StreamsHeartbeat) { h.RebalanceTimeout = 1 })
	a.beat("e=5", serves("host"))
	a.beat("e=6", func(h *event.StreamsHeartbeat) { h.Tags = []image.ClientTag{{Key: "y"}, {Key: "x"}} })
	a.beat("e=6", func(h *event.StreamsHeartbeat) { h.Tags = []image.ClientTag{{Key: "x"}, {Key: "y"}} }, restored(0, 1, 2))
	w.config.Standbys = 1
	a.beat("e=7")
	w.topic("other", 9, 1)
	a.beat("e=7")
	w.topic("t", 1, 3)
	w.topic("c", 2, 3)
	a.beat("e=8 {a0 a1 a2}")
}

func TestDelays(t *testing.T) {
	w := newWorld(t, func(c *group.Config) {
		c.Streams.InitialDelay, c.Streams.AssignmentInterval = 3*time.Second, time.Second
	})
	a := w.thread("a").join("e=1 {} status 5")
	require.Equal(t, "Assignment delayed due to the configured initial rebalance delay.", a.last.Statuses[0].Detail)
	w.Advance(2 * time.Second)
	b := w.thread("b").join("e=1 {} status 5")
	w.shows("Assigning 3 1")
	w.Advance(time.Second)
	w.shows("Reconciling 3 3")
	a.beat("e=3 {a0}")
	b.beat("e=3 {a1}")

	c := w.thread("c").join("e=3 {} status 5")
	require.Equal(t, "Assignment delayed due to the configured assignment interval.", c.last.Statuses[0].Detail)
	a.beat("e=3") // the status would pause its task
	w.Advance(time.Second)
	c.beat("e=4")

	a.leave()
	b.leave()
	c.leave()
	a.join("e=7 {} status 5")
	a.leave()
	require.Nil(t, w.Leader.Volatile("g"))
}

func TestStaticMembers(t *testing.T) {
	w := newWorld(t)
	static := func(id string) *thread {
		c := w.thread(id)
		c.instance, c.process = new("i"), "p"
		return c
	}
	a := static("a").join("e=2 {a0 a1}")
	static("b").join("111 Static member b with instance id i cannot join the group because the instance id is owned by a member.")
	a.beat("e=-2", epoch(event.EpochAway))
	require.Equal(t, int32(-2), w.describe().Streams.Members[0].Epoch)
	require.Equal(t, image.StaleMemberEpoch, w.commit("a", 2, 0))

	b := static("b").join("e=2 {a0 a1}", serves("elsewhere"))
	a.beat("82 Static member a with instance id i was fenced by member b.", epoch(2))
	b.beat("e=-2", epoch(event.EpochAway))
	c := static("c")
	c.process = "another"
	c.join("e=3 {a0 a1}")
	require.Equal(t, image.None, w.commit("c", 2, 0, 1))
	c.instance = new("unknown")
	c.beat("25 Instance id unknown is unknown.")
}

func TestAResponseWaitsForItsRecord(t *testing.T) {
	w := newWorld(t)
	a := w.thread("a").join("e=2 {a0 a1}")
	w.Hold = true
	b := w.thread("b")
	joined, revoked := b.send(b.joining), a.send()
	require.Equal(t, []string{"delayed", "delayed"}, []string{b.hear(joined), a.hear(revoked)})
	require.Len(t, w.describe().Members, 1)
	late := w.FailNext()
	require.Equal(t, []string{"15", "15"}, []string{b.hear(joined), a.hear(revoked)})
	w.Hold = false
	w.Apply(late)
	a.beat("e=2 {a0}")
	b.join("e=3 {}")
}

func TestANewLeaderGoesOnWithKafkaAway(t *testing.T) {
	w := newWorld(t)
	w.config.Standbys, w.config.SessionTimeout = 1, time.Minute
	a, b := w.thread("a").join("e=2 {a0 a1}"), w.thread("b").join("e=3 {s0}")
	a.beat("e=2 {a0 s1}")
	w.away = true
	w.Failover(true)
	a.beat("e=3 {a0 s1}", runs("a0 s1"))
	b.beat("e=3 {a1 s0}")
	w.Advance(59 * time.Second)
	w.shows("Stable 3 3")
}
