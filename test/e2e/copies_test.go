package e2e

import (
	"crypto/rand"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// awaitMirrorRound returns once the mirror has dealt with all earlier changes on the daemon s.
func (s groupSide) awaitMirrorRound(kafka groupSide) {
	s.t.Helper()
	group := "round-" + rand.Text()
	kafka.commit(group, "t", 0)
	for _, offset := range []int64{1, 2} {
		s.commit(group, "t", offset)
		kafka.await(group, offset)
	}
}

// copyGroup runs groups import or groups export.
func (s groupSide) copyGroup(command, group string, kafka groupSide) {
	s.t.Helper()
	flag := map[string]string{"import": "--from", "export": "--to"}[command]
	r := runCommand(s.t, nil, "groups", command, flag, kafka.addr, "--group", group, "--execute", "--bootstrap", s.addr)
	require.Equal(s.t, exitOK, r.code, r.stderr)
}

// withAndWithoutMirror runs a test in which the groups have come from Kafka, and have the offset 5 on both sides.
func withAndWithoutMirror(t *testing.T, groups []string, test func(t *testing.T, d *node, kafka, daemon groupSide)) {
	t.Helper()
	for name, flags := range map[string][]string{"default": nil, "mirror": {"--mirror-offsets"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, d, kafka, daemon := bothSides(t, append(flags, "--mirror-interval", "20ms")...)
			for _, group := range groups {
				kafka.commit(group, "t", 3)
				daemon.commit(group, "t", 5)
			}
			daemon.awaitMirrorRound(kafka)
			test(t, d, kafka, daemon)
		})
	}
}

func TestDeletingACopyLeavesKafkasOffsets(t *testing.T) {
	t.Parallel()
	exported := []string{"exported", "ran on Kafka", "offset deleted", "reset", "joined"}
	withAndWithoutMirror(t, append(exported, "original"), func(t *testing.T, d *node, kafka, daemon groupSide) {
		for _, group := range exported {
			daemon.copyGroup("export", group, kafka)
		}
		kafka.commit("imported", "t", 5)
		daemon.copyGroup("import", "imported", kafka)
		d.Kill()
		d.launch().serving()
		daemon = sideAt(t, d.Bootstrap)

		kafka.commit("ran on Kafka", "t", 9)
		daemon.commit("reset", "t", 2)
		kafka.await("reset", 2)
		require.EqualValues(t, 5, begins(d, "joined"))
		d.awaitDescribed("joined", `"phase": ?"unguarded"`)
		_, err := daemon.DeleteOffsets(testContext(t), "offset deleted", kadm.TopicsSet{"t": {0: {}}})
		require.NoError(t, err)
		r := runCommand(t, nil, "groups", "delete", "exported", "ran on Kafka", "imported", "reset", "joined", "original", "--bootstrap", daemon.addr)
		require.Equal(t, exitOK, r.code, r.stdout)
		daemon.remove("exported") // a client may repeat it
		daemon.awaitMirrorRound(kafka)

		for group, want := range map[string][]int64{ // on Kafka, and through the daemon
			"exported": {5, 5}, "ran on Kafka": {9, 9}, "imported": {5, 5}, "offset deleted": {5, -1}, "reset": {2, -1}, "joined": {-1, -1}, "original": {-1, -1},
		} {
			require.Equal(t, want, []int64{kafka.offset(group), daemon.offset(group)}, group)
		}
		require.Contains(t, r.stderr, "group exported: only the daemon's copy")
		require.NotContains(t, r.stderr, "original")
		require.EqualValues(t, 5, begins(d, "exported"))
	})
}

func TestAnExportEndsTheClaimWithoutAdoptionToo(t *testing.T) {
	t.Parallel()
	_, d, kafka, daemon := bothSides(t, "--adopt-offsets=false", "--mirror-offsets", "--mirror-interval", "20ms")
	daemon.commit("g", "t", 5)
	kafka.await("g", 5)
	daemon.copyGroup("export", "g", kafka)
	daemon.remove("g")
	require.Zero(t, d.terminate()) // a last round
	require.EqualValues(t, 5, kafka.offset("g"))
}

func TestADeletionReachesKafkaBeforeItsGroupIsForgotten(t *testing.T) {
	t.Parallel()
	_, _, kafka, daemon := bothSides(t, "--mirror-interval", "1h")
	kafka.commit("g", "t", 3)
	daemon.commit("g", "t", 5)
	daemon.remove("g")
	kafka.await("g", -1)
}

func TestADeletedGroupIsGoneBeforeKafkaHasDeletedItsMirror(t *testing.T) {
	t.Parallel()
	cluster, d, kafka, daemon := bothSides(t, "--mirror-interval", "20ms", "--group-authorization", "off", "--mirror-offsets")
	daemon.commit("g", "t", 5)
	daemon.awaitMirrorRound(kafka)
	cluster.ControlKey(int16(kmsg.DeleteGroups), func(req kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		resp := req.ResponseKind().(*kmsg.DeleteGroupsResponse)
		resp.Groups = []kmsg.DeleteGroupsResponseGroup{{Group: "g", ErrorCode: kerr.UnknownServerError.Code}}
		return resp, nil, true
	})
	daemon.remove("g")
	requireGone := func(daemon groupSide) {
		listed, err := daemon.ListGroups(testContext(t))
		require.NoError(t, err)
		require.NotContains(t, listed, "g")
		described, err := daemon.DescribeGroups(testContext(t), "g")
		require.NoError(t, err)
		require.Equal(t, "Dead", described["g"].State)
	}
	requireGone(daemon)
	require.Zero(t, d.terminate())
	d.launch().serving()
	requireGone(sideAt(t, d.Bootstrap))
	require.EqualValues(t, 5, kafka.offset("g"))
}

func TestADeletionOnKafkaCounts(t *testing.T) {
	t.Parallel()
	withAndWithoutMirror(t, []string{"joins", "fetches", "rests"}, func(t *testing.T, d *node, kafka, daemon groupSide) {
		kafka.remove("rests")
		_, err := kafka.DeleteOffsets(testContext(t), "fetches", kadm.TopicsSet{"t": {0: {}}})
		require.NoError(t, err)
		require.EqualValues(t, -1, daemon.offset("fetches"))
		kafka.remove("joins")
		require.Zero(t, begins(d, "joins"))
		storeOf(d).await("rests", -1)

		daemon.commit("fetches", "t", 5)
		kafka.await("fetches", 5)
		require.EqualValues(t, 5, daemon.offset("fetches"), "a deletion counts once")
	})
}

// Operators clean up Kafka's group after an import, and Kafka lets it expire.
func TestALossOnKafkaOfUnknownAgeOnlyWarns(t *testing.T) {
	t.Parallel()
	_, d, kafka, daemon := bothSides(t)
	kafka.commit("g", "t", 5)
	daemon.copyGroup("import", "g", kafka)
	kafka.remove("g")
	require.EqualValues(t, 5, begins(d, "g"))
	d.logged(`WARN.*expired or were deleted on Kafka.*"g"`)
}

func TestOffsetsThatKafkaHidesAreNotDeleted(t *testing.T) {
	t.Parallel()
	cluster, d, kafka, daemon := bothSides(t, "--mirror-interval", "20ms", "--group-authorization", "off")
	kafka.commit("g", "t", 3)
	daemon.commit("g", "t", 5)
	daemon.awaitMirrorRound(kafka)
	cluster.ControlKey(int16(kmsg.OffsetFetch), func(req kmsg.Request) (kmsg.Response, error, bool) { // as without DESCRIBE on the topic
		cluster.KeepControl()
		resp := req.ResponseKind().(*kmsg.OffsetFetchResponse)
		for _, asked := range req.(*kmsg.OffsetFetchRequest).Groups {
			g := kmsg.OffsetFetchResponseGroup{Group: asked.Group}
			for _, topic := range asked.Topics {
				g.Topics = append(g.Topics, kmsg.OffsetFetchResponseGroupTopic{
					Topic: topic.Topic, Partitions: []kmsg.OffsetFetchResponseGroupTopicPartition{{Offset: -1, ErrorCode: kerr.TopicAuthorizationFailed.Code}},
				})
			}
			resp.Groups = append(resp.Groups, g)
		}
		return resp, nil, true
	})
	require.EqualValues(t, 5, daemon.offset("g"))
	require.EqualValues(t, 5, storeOf(d).offset("g"))
}

func TestAnExpiredGroupResumesAtKafkasOffsets(t *testing.T) {
	t.Parallel()
	cluster, d, kafka, daemon := bothSides(t, "--mirror-interval", "20ms", "--offsets.retention.minutes=60", "--offsets.retention.check.interval.ms=20", "--group-authorization", "off")
	_, err := kafka.CreateTopic(testContext(t), 1, 1, nil, "u")
	require.NoError(t, err)
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(int16(kmsg.OffsetCommit), 4) // the last with a retention of its own
	old := kafkaClient(t, d.Bootstrap, kgo.MaxVersions(versions))
	kafka.commit("partly", "u", 0)
	for _, group := range []string{"wholly", "partly", "deleted"} {
		kafka.commit(group, "t", 3)
		daemon.commit(group, "t", 5)
		kafka.await(group, 5)
		_, err := (&kmsg.OffsetCommitRequest{Group: group, Generation: -1, RetentionTimeMillis: 1, Topics: []kmsg.OffsetCommitRequestTopic{{
			Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 5}},
		}}}).RequestWith(testContext(t), old)
		require.NoError(t, err)
		storeOf(d).await(group, -1)
	}
	daemon.awaitMirrorRound(kafka)
	daemon.remove("deleted")
	require.Equal(t, []int64{5, 5, -1}, []int64{daemon.offset("wholly"), daemon.offset("partly"), daemon.offset("deleted")})

	down := refuseLookups(cluster, kerr.UnknownServerError)
	require.Equal(t, kerr.CoordinatorLoadInProgress.Code, joinOnce(t, kafkaClient(t, d.Bootstrap), "wholly", "").ErrorCode, "it must not start without offsets")
	down.Store(false)
	for group, want := range map[string]int64{"wholly": 5, "partly": 5, "deleted": 0} {
		_, record := daemon.join(group)
		require.Equal(t, want, record.Offset, group)
	}
}

func TestARepeatedExportSparesLaterCommitsOnKafka(t *testing.T) {
	t.Parallel()
	_, d, kafka, daemon := bothSides(t)
	daemon.commit("g", "t", 5)
	daemon.copyGroup("export", "g", kafka)
	daemon.copyGroup("export", "g", kafka)
	export := []string{"groups", "export", "--to", kafka.addr, "--group", "g", "--execute"}
	for offset, harm := range map[int64]string{9: "repeats up to 4 records", 2: "skips up to 3"} {
		kafka.commit("g", "t", offset)
		r := d.run(export...)
		require.Equal(t, exitFailed, r.code)
		require.Regexp(t, harm+".*--force", r.stderr)
		require.Equal(t, offset, kafka.offset("g"))
	}
	require.Equal(t, exitOK, d.run(append(export, "--force")...).code)
	require.EqualValues(t, 5, kafka.offset("g"))

	daemon.commit("g", "t", 1) // a later reset on the daemon needs no force
	daemon.copyGroup("export", "g", kafka)
	require.EqualValues(t, 1, kafka.offset("g"))
}
