package lag

import (
	"slices"
	"testing"

	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// The members never commit. That of the topic starts while there is no view, so that its fetches pass through.
func TestLagOfAGroupThatStartsAtLatest(t *testing.T) {
	r := &rig{Bed: testbed.Start(t, testbed.Options{Daemons: 3, Topic: testbed.Topic{Partitions: 2}, Args: []string{"--lag-interval=500ms"}})}
	r.write(r.Producer(kgo.RecordPartitioner(kgo.RoundRobinPartitioner())), 10_000, cycle(1000))
	start := func(group, topic string) {
		testbed.NewClient(t, r.Daemons.Bootstrap(), kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit(),
			kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()), kgo.FetchMaxWait(heartbeat))
		r.awaitPolled(0, group)
		require.Zero(t, r.describe(t, group).Lag)
	}
	start(r.GroupID("topic"), r.Topic)
	r.Await("the view is created", func(c *assert.CollectT) {
		r.Command(c, "views", "create", r.Topic+".x2", "--of", r.Topic, "--factor", "2")
	})
	start(r.GroupID("view"), r.Topic+".x2")

	r.Daemons.Kill()
	require.NoError(t, r.Daemons.Start(t.Context()))
	r.awaitPolled(0, r.GroupID("topic"), r.GroupID("view"))
	r.write(r.Direct, 7, cycle(1))
	r.awaitPolled(7, r.GroupID("topic"), r.GroupID("view"))
	require.EqualValues(t, 7, r.describe(t, r.GroupID("topic")).Lag)
}

func TestAbortedRecordsAreLagByTheIsolationLevel(t *testing.T) {
	f := &fleet{rig: startRig(t, testbed.Options{})}
	f.transact(f.Producer(kgo.TransactionalID(f.Topic)), 30, cycle(30), kgo.TryAbort)
	f.add(5, cycle(5))
	for group, topic := range map[string]string{f.GroupID("topic"): f.Topic, f.GroupID("view"): f.view} {
		f.idle(group, topic)
		testbed.NewClient(t, f.Daemons.Bootstrap(), kgo.ClientID("committed"), kgo.ConsumerGroup(group+"-committed"), kgo.ConsumeTopics(topic),
			kgo.DisableAutoCommit(), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	f.awaitPolled(35, f.GroupID("topic"), f.GroupID("view"))
	f.awaitPolled(5, f.GroupID("topic-committed"), f.GroupID("view-committed"))
}

// startSplit starts a group with lanes whose members all have processed records, and are at rest.
func startSplit(t *testing.T, o testbed.Options, members int) (*fleet, *group) {
	f := &fleet{rig: startRig(t, o)}
	g := f.newGroup(f.GroupID("lanes"), f.Topic)
	f.groups = []*group{g}
	for range members {
		g.startConsumer(20_000, func() {})
	}
	f.awaitAllBusy()
	f.expectRest("at rest")
	return f, g
}

func TestAnAbortedRecordDoesNotPinALane(t *testing.T) {
	f, g := startSplit(t, testbed.Options{Daemons: 3}, 4)
	f.transact(f.Producer(kgo.TransactionalID(f.Topic)), 40, cycle(40), kgo.TryAbort)
	f.add(2140, cycle(2))
	f.Await("the offset reaches the log end", func(c *assert.CollectT) { require.Equal(c, f.End, f.describe(c, g.name).Offsets[0].Offset) })
	for _, m := range g.members {
		m.stop()
	}
	f.expectRest("without members")
}

func TestLagOfASplitGroupWithoutMembers(t *testing.T) {
	f, g := startSplit(t, testbed.Options{}, 2)
	end := f.End
	g.setLimits(func(member int) int64 { return []int64{unlimited, end}[member] })
	f.add(2000, cycle(2000))
	var unprocessed int64
	f.expect("one member is behind", func(c *assert.CollectT, _ *group, described *httpapi.Group) {
		unprocessed = *described.LagRecords
		require.False(c, described.LagEstimated)
		require.True(c, slices.ContainsFunc(described.Shared.Partitions[0].Workers, func(w httpapi.WorkerOffset) bool { return *w.LagRecords == 0 }))
	})
	g.members[0].stop()
	leave := kmsg.NewPtrLeaveGroupRequest() // the other one would finish its records first
	leave.Group = g.name
	for _, m := range f.describe(t, g.name).Members {
		leave.Members = append(leave.Members, kmsg.LeaveGroupRequestMember{MemberID: m.MemberID})
	}
	_, err := leave.RequestWith(t.Context(), testbed.NewClient(t, f.Daemons.Bootstrap()))
	require.NoError(t, err)
	f.Await("the group is empty", func(c *assert.CollectT) {
		described := f.describe(c, g.name)
		require.Empty(c, described.Members)
		require.Nil(c, described.Shared)
	})
	f.awaitLag(g.name, unprocessed, false)
}
