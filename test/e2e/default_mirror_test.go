package e2e

import (
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/lab"
)

func TestANewGroupIsGuardedAndMirroredByDefault(t *testing.T) {
	t.Parallel()
	_, d, kafka, daemon := bothSides(t, "--mirror-interval", "20ms")
	member, record := daemon.join("g")
	require.NoError(t, member.CommitRecords(testContext(t), record))
	kafka.await("g", 1)
	kafka.awaitMembers("g", 1)
	member.Close()
	kafka.awaitMembers("g", 0)
	require.NotRegexp(t, "WARN.*(mirror|guard member)", d.Log.String())
}

func TestSettingsThatLeaveANewGroupUnmirrored(t *testing.T) {
	t.Parallel()
	for _, flag := range []string{"--mirror-offsets=false", "--adopt-offsets=false", "--group-authorization=off", "--group-authorization=log"} {
		_, d, kafka, daemon := bothSides(t, flag, noInitialDelay)
		member, record := daemon.join("g")
		require.NoError(t, member.CommitRecords(testContext(t), record))
		require.Empty(t, d.group("g").Phase, flag)
		member.Close()
		require.Zero(t, d.terminate()) // it would flush the mirror
		require.EqualValues(t, -1, kafka.offset("g"), flag)
	}
}

// A client of that daemon could write to any of Kafka's groups with the leader's rights.
func TestTheDefaultMirrorWaitsUntilEachDaemonEnforcesACLs(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 1)
	args := c.node(3).Args
	c.node(3).Args = slices.Concat(args, []string{"--group-authorization=log"})
	c.start(1, 2, 3)
	leader := c.node(c.leader(1, 2, 3))
	kafka := sideAt(t, lab.Flag(args, "--kafka-brokers")).fill()
	sideAt(t, leader.Bootstrap).commit("g", "t", 5)
	leader.awaitDescribed("g", "needs --mirror-offsets")
	require.EqualValues(t, -1, kafka.offset("g"))
	c.node(3).Kill()
	c.node(3).Args = args
	c.start(3)
	kafka.await("g", 5)
}

func TestTheLeadersSettingsOfAdoptionAndTheMirrorApply(t *testing.T) {
	t.Parallel()
	for _, leaderHasThem := range []bool{true, false} {
		c := newCluster(t, 3, 1, "--mirror-interval", "20ms", "--adopt-offsets="+strconv.FormatBool(leaderHasThem), "--mirror-offsets="+strconv.FormatBool(leaderHasThem))
		c.start(1, 2, 3)
		follower := c.leader(1, 2, 3)%3 + 1
		kafka := sideAt(t, lab.Flag(c.node(1).Args, "--kafka-brokers")).fill()
		kafka.commit("there", "t", 3)
		c.node(follower).Kill()
		c.node(follower).Args = slices.Concat(c.node(follower).Args, []string{"--adopt-offsets=" + strconv.FormatBool(!leaderHasThem), "--mirror-offsets=" + strconv.FormatBool(!leaderHasThem)})
		c.start(follower)
		if c.leader(1, 2, 3) == follower { // a stall has caused an election
			leaderHasThem = !leaderHasThem
		}
		daemon := sideAt(t, c.node(follower).Bootstrap)
		daemon.commit("here", "t", 5)
		if leaderHasThem {
			kafka.await("here", 5)
			daemon.await("there", 3)
			require.Contains(t, groupsAt(t, daemon.addr), "there Empty")
		} else {
			c.node(follower).awaitDescribed("here", "daemon")
			require.Equal(t, []int64{-1, -1}, []int64{kafka.offset("here"), daemon.offset("there")})
			require.Equal(t, []string{"here Empty"}, groupsAt(t, daemon.addr))
		}
	}
}

// denyJoins has Kafka deny the guard member while the result is true.
func denyJoins(cluster *kfake.Cluster) *atomic.Bool {
	denying := new(atomic.Bool)
	denying.Store(true)
	cluster.ControlKey(int16(kmsg.JoinGroup), func(req kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		return &kmsg.JoinGroupResponse{Version: req.GetVersion(), ErrorCode: kerr.GroupAuthorizationFailed.Code}, nil, denying.Load()
	})
	return denying
}

func TestTheMirrorRecoversFromAResetBeforeTheGuardMemberJoins(t *testing.T) {
	t.Parallel()
	cluster, d, kafka, daemon := bothSides(t)
	denying := denyJoins(cluster)
	member, record := daemon.join("g")
	require.NoError(t, member.CommitRecords(testContext(t), record))
	d.awaitMetric("groups_unguarded 1")
	d.logged("WARN.*has no guard member.*GROUP_AUTHORIZATION_FAILED")
	kafka.await("g", 1)
	kafka.commit("g", "t", 15)
	denying.Store(false)
	kafka.await("g", 1)
	d.awaitMetric("groups_unguarded 0")
}

func TestAGroupStartsWhileKafkaHoldsTheJoinOfItsGuardMember(t *testing.T) {
	t.Parallel()
	cluster, d, _, daemon := bothSides(t)
	cluster.ControlKey(int16(kmsg.JoinGroup), func(kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		return nil, nil, true
	})
	daemon.join("g")
	require.Equal(t, "unguarded", d.group("g").Phase)
}

func TestAnExportedGroupDoesNotStartWithoutALook(t *testing.T) {
	t.Parallel()
	cluster, d, kafka, daemon := bothSides(t, "--group-authorization", "off")
	daemon.commit("g", "t", 5)
	d.says(exitOK, "groups export g --execute --to "+kafka.addr, "1 group")
	kafka.commit("g", "t", 9)
	refusing := refuseLookups(cluster, kerr.CoordinatorLoadInProgress)
	require.Equal(t, kerr.CoordinatorLoadInProgress.Code, joinOnce(t, kafkaClient(t, d.Bootstrap), "g", "").ErrorCode)
	refusing.Store(false)
	require.EqualValues(t, 9, begins(d, "g"))
}

// librdkafka's admin client does not repeat a request that is refused.
func TestAResetSucceedsWhileTheGuardMemberLeaves(t *testing.T) {
	t.Parallel()
	cluster, d, kafka, daemon := bothSides(t)
	member, record := daemon.join("g")
	require.NoError(t, member.CommitRecords(testContext(t), record))
	d.logged(`"phase": "guarded"`)
	topics, err := kafka.ListTopics(testContext(t), "t")
	require.NoError(t, err)
	reset := kmsg.OffsetCommitRequest{Group: "g", Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
		{Topic: "t", TopicID: topics["t"].ID, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 7, LeaderEpoch: -1}}},
	}}
	leaving := make(chan struct{})
	cluster.ControlKey(int16(kmsg.LeaveGroup), func(kmsg.Request) (kmsg.Response, error, bool) {
		cluster.DropControl()
		close(leaving)
		cluster.SleepControl(func() { time.Sleep(time.Second) })
		return nil, nil, false
	})
	member.Close()
	<-leaving
	resp, err := reset.RequestWith(testContext(t), seed{kafkaClient(t, d.Bootstrap)})
	require.NoError(t, err)
	require.Zero(t, resp.Topics[0].Partitions[0].ErrorCode)
	kafka.await("g", 7)
}

// A consumer that leaves a large response unread holds the drain as this fetch does.
func TestAStopMirrorsTheLastCommitsAfterAClientHasUsedUpItsTimeout(t *testing.T) {
	t.Parallel()
	_, d, kafka, daemon := bothSides(t, "--mirror-offsets", "--mirror-interval", "1h", "--stop-timeout", "3s")
	client := kafkaClient(t, d.Bootstrap, kgo.ConsumeTopics("t"), kgo.FetchMaxWait(10*time.Minute), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()))
	go client.PollFetches(t.Context())
	lab.Await(t, func(a *lab.Attempt) {
		_, body := d.get("/metrics")
		require.Contains(a, body, `coordinatord_requests_total{api="Fetch"`)
	})
	daemon.commit("g", "t", 7)
	require.Zero(t, d.terminate())
	require.Contains(t, d.Log.String(), "still in flight")
	require.EqualValues(t, 7, kafka.offset("g"))
}
