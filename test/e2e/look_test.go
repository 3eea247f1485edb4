package e2e

import (
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/coordinatord/coordinatord/internal/ops/attention"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/test/lab"
)

// bothSides starts a fake Kafka with the topic t, and a daemon beside it.
func bothSides(t *testing.T, flags ...string) (cluster *kfake.Cluster, d *node, kafka, daemon groupSide) {
	t.Helper()
	cluster = runKafka(t, freePort(t), "one")
	kafka = sideAt(t, cluster.ListenAddrs()[0]).fill()
	d = start(t, serveBeside(t, kafka.addr, flags...)...)
	return cluster, d, kafka, sideAt(t, d.Bootstrap)
}

// begins returns the offset at which a new member of the daemon begins, once the group is empty again on both sides.
func begins(d *node, group string) int64 {
	d.t.Helper()
	member, record := sideAt(d.t, d.Bootstrap).join(group)
	member.Close()
	d.awaitEmpty(group)
	sideAt(d.t, lab.Flag(d.Args, "--kafka-brokers")).awaitMembers(group, 0)
	return record.Offset
}

func (s groupSide) awaitMembers(group string, n int) {
	s.t.Helper()
	lab.Await(s.t, func(a *lab.Attempt) {
		described, err := s.DescribeGroups(testContext(s.t), group)
		require.NoError(a, err)
		require.Len(a, described[group].Members, n)
	})
}

// joinOnce sends one JoinGroup, without retries.
func joinOnce(t *testing.T, client *kgo.Client, group, memberID string) *kmsg.JoinGroupResponse {
	t.Helper()
	resp, err := (&kmsg.JoinGroupRequest{
		Group: group, MemberID: memberID, SessionTimeoutMillis: 60_000, RebalanceTimeoutMillis: 60_000, ProtocolType: "consumer",
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: (&kmsg.ConsumerMemberMetadata{Topics: []string{"t"}}).AppendTo(nil)}},
	}).RequestWith(testContext(t), seed{client})
	require.NoError(t, err)
	return resp
}

func (d *node) awaitMetric(pattern string) {
	d.t.Helper()
	lab.Await(d.t, func(a *lab.Attempt) {
		_, metrics := d.get("/metrics")
		require.Regexp(a, "(?m)^coordinatord_"+pattern+"$", metrics)
	})
}

func TestByDefaultAGroupDoesNotStartBesideItsMembersOnKafka(t *testing.T) {
	t.Parallel()
	_, d, kafka, daemon := bothSides(t)
	daemon.commit("known", "t", 1)
	for _, group := range []string{"new", "known"} {
		kafka.commit(group, "t", 3)
		old, record := kafka.join(group)
		code := joinOnce(t, kafkaClient(t, d.Bootstrap), group, "").ErrorCode
		require.Contains(t, []int16{kerr.CoordinatorLoadInProgress.Code, kerr.NotCoordinator.Code}, code, group)
		require.NoError(t, old.CommitRecords(testContext(t), record))
		old.Close()
		_, record = daemon.join(group)
		require.EqualValues(t, 4, record.Offset, group)
	}
}

func TestOnlyLaterCommitsOnKafkaAreTaken(t *testing.T) {
	t.Parallel()
	_, d, kafka, daemon := bothSides(t)
	for _, group := range []string{"ahead", "behind", "reset", "offset deleted", "deleted"} {
		daemon.commit(group, "t", 5)
		kafka.commit(group, "t", 9)
	}
	kafka.commit("behind", "t", 2)
	daemon.commit("reset", "t", 3)
	_, err := daemon.DeleteOffsets(testContext(t), "offset deleted", kadm.TopicsSet{"t": {0: {}}})
	require.NoError(t, err)
	daemon.remove("deleted")
	d.Kill()
	d.launch().serving()
	for group, want := range map[string]int64{"ahead": 9, "behind": 2, "reset": 3, "offset deleted": -1, "deleted": -1} {
		require.Equal(t, want, sideAt(t, d.Bootstrap).offset(group), group)
		_, record := daemon.join(group)
		require.Equal(t, max(want, 0), record.Offset, group)
	}
}

// Without adoption the daemon stores a group as v0.3.0 did.
func TestAGroupFromBeforeTheLookKeepsItsOffsets(t *testing.T) {
	t.Parallel()
	_, d, kafka, daemon := bothSides(t, "--adopt-offsets=false")
	kafka.commit("g", "t", 9)
	kafka.join("running")
	require.EqualValues(t, -1, daemon.offset("g"))
	require.Empty(t, groupsAt(t, d.Bootstrap))
	status, _ := d.get("/v1/groups/running")
	require.Equal(t, http.StatusNotFound, status)
	daemon.commit("g", "t", 5)
	require.Zero(t, d.terminate())

	d = start(t, d.Args[:len(d.Args)-1]...)
	require.EqualValues(t, 5, begins(d, "g"))
	require.EqualValues(t, 5, begins(d, "g"))
	kafka.commit("g", "t", 11)
	require.EqualValues(t, 11, begins(d, "g"))
}

func TestKnownGroupsStartWhileKafkaIsDown(t *testing.T) {
	t.Parallel()
	cluster, d, _, daemon := bothSides(t, "--group-authorization", "off")
	daemon.commit("known", "t", 5)
	cluster.Close()
	client := kafkaClient(t, d.Bootstrap)
	require.Zero(t, joinOnce(t, client, "known", joinOnce(t, client, "known", "").MemberID).ErrorCode)
	require.Equal(t, kerr.CoordinatorLoadInProgress.Code, joinOnce(t, client, "new", "").ErrorCode)
}

// refuseLookups has Kafka answer FindCoordinator with an error while the result is true.
func refuseLookups(cluster *kfake.Cluster, with *kerr.Error) *atomic.Bool {
	refusing := new(atomic.Bool)
	refusing.Store(true)
	cluster.ControlKey(int16(kmsg.FindCoordinator), func(req kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		resp := req.ResponseKind().(*kmsg.FindCoordinatorResponse)
		for _, key := range req.(*kmsg.FindCoordinatorRequest).CoordinatorKeys {
			resp.Coordinators = append(resp.Coordinators, kmsg.FindCoordinatorResponseCoordinator{Key: key, ErrorCode: with.Code})
		}
		return resp, nil, refusing.Load()
	})
	return refusing
}

func TestAStoredGroupStaysWhenKafkaDeniesTheLook(t *testing.T) {
	t.Parallel()
	cluster, d, kafka, daemon := bothSides(t, "--group-authorization", "off")
	daemon.commit("g", "t", 5)
	daemon.commit("exported", "t", 5)
	d.says(exitOK, "groups export exported --execute --to "+kafka.addr, "1 group")
	kafka.commit("g", "t", 9)
	denying := refuseLookups(cluster, kerr.GroupAuthorizationFailed)
	d.Kill()
	d.launch().serving()
	sideAt(t, d.Bootstrap).commit("g", "t", 2)
	d.logged(`WARN.*goes on at the daemon's offsets.*lacks READ on the group g`)
	require.Equal(t, kerr.NotCoordinator.Code, joinOnce(t, kafkaClient(t, d.Bootstrap), "exported", "").ErrorCode)
	require.Equal(t, httpapi.HomeKafka, d.group("exported").Home, "a copy may be outdated")
	denying.Store(false)
	require.EqualValues(t, 2, begins(d, "g"), "the reset is later than the commit on Kafka")
}

func TestGroupsStartOnAKafkaThatCannotCreateItsOffsetsTopic(t *testing.T) {
	t.Parallel()
	cluster, _, _, daemon := bothSides(t)
	refuseLookups(cluster, kerr.CoordinatorNotAvailable)
	daemon.join("g")
}

func TestTheFirstJoinSendsFourRequestsToKafka(t *testing.T) {
	t.Parallel()
	cluster, d, _, _ := bothSides(t, "--group-authorization", "off", "--mirror-interval", "1h") // a round would add requests
	var mu sync.Mutex
	var sent []kmsg.Key
	for _, key := range []kmsg.Key{kmsg.FindCoordinator, kmsg.DescribeGroups, kmsg.ConsumerGroupDescribe, kmsg.ListGroups, kmsg.OffsetFetch} {
		cluster.ControlKey(int16(key), func(req kmsg.Request) (kmsg.Response, error, bool) {
			if find, ok := req.(*kmsg.FindCoordinatorRequest); ok && !slices.Contains(find.CoordinatorKeys, "g") {
				return nil, nil, false // the daemon's check of transactions
			}
			mu.Lock()
			defer mu.Unlock()
			sent = append(sent, key)
			return nil, nil, false
		})
	}
	client := kafkaClient(t, d.Bootstrap)
	require.Zero(t, joinOnce(t, client, "g", joinOnce(t, client, "g", "").MemberID).ErrorCode)
	mu.Lock()
	defer mu.Unlock()
	require.Equal(t, []kmsg.Key{kmsg.FindCoordinator, kmsg.DescribeGroups, kmsg.OffsetFetch, kmsg.DescribeGroups}, sent)
}

// Kafka takes an unguarded group for empty, so it accepts members and resets.
func TestKafkaIsUsedBesideARunningGroup(t *testing.T) {
	t.Parallel()
	_, d, kafka, daemon := bothSides(t, "--mirror-offsets=false", "--mirror-interval", "20ms")
	member, record := daemon.join("g")
	require.NoError(t, member.CommitRecords(testContext(t), record))
	d.says(exitOK, "groups describe g", "^rollback: not safe: .*needs --mirror-offsets to roll to Kafka")
	kafka.commit("g", "t", 15)
	stray, _ := kafka.join("g")
	d.awaitMetric("groups_on_both_sides 1")
	require.Regexp(t, "g +Stable .* daemon +both-sides", d.run("groups", "list").stdout)
	require.Contains(t, d.followAdvice(attention.BothSides), "stop one side")
	stray.Close()
	d.awaitMetric("groups_on_both_sides 0")
	member.Close()
	d.awaitEmpty("g")
	require.EqualValues(t, 1, begins(d, "g"), "a restart must not skip to the offset on Kafka")
}

func TestAStoppedMirrorShowsInItsDelay(t *testing.T) {
	t.Parallel()
	_, d, kafka, daemon := bothSides(t, "--adopt-offsets=false", "--mirror-offsets", "--mirror-interval", "20ms") // so without a guard member
	member, record := daemon.join("g")
	require.NoError(t, member.CommitRecords(testContext(t), record))
	kafka.await("g", 1)
	kafka.commit("g", "t", 15)
	d.awaitMetric(`mirror_delay_seconds [0.]*[1-9].*`)
	require.Equal(t, httpapi.PhaseMirrorStopped, d.group("g").Phase)
	require.Contains(t, d.followAdvice(attention.MirrorStopped), "another client")
	kafka.remove("g")
	require.NoError(t, member.CommitRecords(testContext(t), record))
	kafka.await("g", 1)
	d.awaitMetric("mirror_delay_seconds 0")
}

// groupsAt returns name and state of each group that any broker lists.
func groupsAt(t *testing.T, bootstrap string, states ...string) (groups []string) {
	t.Helper()
	for _, shard := range kafkaClient(t, bootstrap).RequestSharded(testContext(t), &kmsg.ListGroupsRequest{StatesFilter: states}) {
		require.NoError(t, shard.Err)
		for _, g := range shard.Resp.(*kmsg.ListGroupsResponse).Groups {
			groups = append(groups, g.Group+" "+g.GroupState)
		}
	}
	slices.Sort(groups)
	return groups
}

func TestTheLagOnKafkaWithAPartitionThatLacksACommit(t *testing.T) {
	t.Parallel()
	_, d, kafka, _ := bothSides(t, "--coordinate-groups", "none")
	client := kafkaClient(t, kafka.addr, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	_, err := kadm.NewClient(client).CreateTopic(testContext(t), 2, 1, nil, "two")
	require.NoError(t, err)
	for _, partition := range []int32{0, 0, 0, 1} {
		require.NoError(t, client.ProduceSync(testContext(t), &kgo.Record{Topic: "two", Partition: partition}).FirstErr())
	}
	kafka.commit("behind", "two", 0)
	kafka.commit("caught-up", "two", 3)
	d.awaitOutput("groups describe behind", `^lag: +~3 records`)
	d.awaitOutput("groups describe caught-up", `^lag: +unknown: partitions without a commit have up to 1 record$`)
}

func TestEachGroupIsListedOnceByItsHome(t *testing.T) {
	t.Parallel()
	for name, versions := range map[string]*kversion.Versions{"new brokers": kversion.Stable(), "old brokers": kversion.V2_8_0()} {
		t.Run(name, func(t *testing.T) {
			kafka := sideAt(t, runBrokers(t, freePorts(t, 3).brokers, "one", kfake.MaxVersions(versions)).ListenAddrs()[0]).fill()
			d := start(t, lab.WithFlags(serveBeside(t, kafka.addr, "--coordinate-groups", "[a-f]|idle"), freePorts(t, 3).args()...)...)
			daemon := sideAt(t, d.Bootstrap)
			var want []string
			for _, group := range []string{"a", "b", "c", "d", "e", "f"} {
				kafka.commit(group, "t", 1)
				daemon.commit(group, "t", 2)
				want = append(want, group+" Empty")
			}
			kafka.commit("idle", "t", 3)
			kafka.join("other")
			require.Equal(t, append(want, "idle Empty", "other Stable"), groupsAt(t, d.Bootstrap))
			require.Equal(t, []string{"other Stable"}, groupsAt(t, d.Bootstrap, "Stable"))
			require.Len(t, getJSON[httpapi.Groups](d, "/v1/groups").Groups, 8)
			require.Regexp(t, `(?s)Stable.*1 member.*runs: +on Kafka: --coordinate-groups.* t:0`, d.run("groups", "describe", "other").stdout)
			d.says(exitOK, "groups describe other", `^lag: +unknown: partitions without a commit have up to 20 records\nlimit: +not known`)
			require.Nil(t, d.group("other").LagRecords)
			status, _ := d.get("/v1/groups/other/lag")
			require.Equal(t, http.StatusServiceUnavailable, status, "an autoscaler must not take it for 0")
			lab.Await(t, func(a *lab.Attempt) { require.EqualValues(a, 17, d.group("idle").Lag) })
			require.Equal(t, "idle", getJSON[httpapi.GroupLag](d, "/v1/groups/idle/lag").Group)
			r := d.run("groups", "export", "--to", kafka.addr, "--all-groups")
			require.Equal(t, exitOK, r.code, r.stderr)
			require.Contains(t, r.stdout, "6 groups")
		})
	}
}
