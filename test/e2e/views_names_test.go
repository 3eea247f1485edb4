package e2e

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/test/lab"
)

// withView is [bothSides] with the view v of t, which has two partitions.
func withView(t *testing.T, flags ...string) (d *node, kafka, daemon groupSide) {
	t.Helper()
	_, d, kafka, daemon = bothSides(t, append(flags, "--mirror-interval", "20ms")...)
	daemon.createView("v", "2")
	return d, kafka, daemon
}

// assigned returns a member of g with auto.offset.reset=latest, and the offsets that it is told.
func (s groupSide) assigned(names []string, opts ...kgo.Opt) (*kgo.Client, map[string][]int64) {
	s.t.Helper()
	told := make(chan map[string][]int64, 10)
	note := func(_ context.Context, _ *kgo.Client, resp *kmsg.OffsetFetchResponse) error {
		offsets := make(map[string][]int64)
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				offsets[t.Topic] = append(offsets[t.Topic], p.Offset)
			}
			slices.Sort(offsets[t.Topic])
		}
		told <- offsets
		return nil
	}
	client := kafkaClient(s.t, s.addr, append(opts, kgo.ConsumerGroup("g"), kgo.ConsumeTopics(names...), kgo.DisableAutoCommit(),
		kgo.HeartbeatInterval(100*time.Millisecond), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()), kgo.OnOffsetsFetched(note))...)
	select {
	case offsets := <-told:
		return client, offsets
	case <-testContext(s.t).Done():
		require.FailNow(s.t, "the member gets no partitions", names)
		return nil, nil
	}
}

// runs has a member of g read a name up to an offset, and returns the lowest offset that it was told once the group is empty.
func runs(d *node, name string, to int64, opts ...kgo.Opt) int64 {
	t := d.t
	t.Helper()
	member, told := sideAt(t, d.Bootstrap).assigned([]string{name}, opts...)
	first := slices.Min(told[name])
	require.GreaterOrEqual(t, first, int64(0), "it has an offset in each partition of %s", name)
	var records []*kgo.Record
	for i := range told[name] {
		records = append(records, &kgo.Record{Topic: name, Partition: int32(i), Offset: to - 1, LeaderEpoch: -1})
	}
	require.NoError(t, member.CommitRecords(testContext(t), records...))
	stops(d, member)
	return first
}

func stops(d *node, member *kgo.Client) {
	member.Close()
	d.awaitEmpty("g")
	sideAt(d.t, lab.Flag(d.Args, "--kafka-brokers")).awaitMembers("g", 0)
}

func TestOldOffsetsOfAViewDoNotRewindKafka(t *testing.T) {
	t.Parallel()
	for _, way := range []string{"adoption", "takeover"} {
		t.Run(way, func(t *testing.T) {
			t.Parallel()
			d, kafka, daemon := withView(t)
			daemon.commit("g", "v", 5, 5)
			daemon.copyGroup("export", "g", kafka)
			kafka.commit("g", "t", 12)
			if way == "takeover" {
				there, _ := kafka.join("g")
				joinOnce(t, kafkaClient(t, d.Bootstrap), "g", "")
				there.Close()
				lab.Await(t, func(a *lab.Attempt) { require.Equal(a, httpapi.HomeDaemon, d.group("g").Home) })
			}
			require.EqualValues(t, 12, runs(d, "t", 15))
			kafka.await("g", 15)
			require.EqualValues(t, 15, runs(d, "v", 18), "the view goes on from there")
			kafka.await("g", 18)
		})
	}
}

func TestAnExportLeavesOutOldOffsetsOfAView(t *testing.T) {
	t.Parallel()
	_, kafka, daemon := withView(t, "--mirror-offsets=false")
	daemon.commit("g", "v", 5, 6)
	time.Sleep(2 * time.Millisecond) // the times of commits are in milliseconds
	daemon.commit("g", "t", 12)
	daemon.copyGroup("export", "g", kafka)
	require.EqualValues(t, 12, kafka.offset("g"))
}

func TestAReleaseRollsBetweenATopicAndItsView(t *testing.T) {
	t.Parallel()
	for name, opts := range map[string][]kgo.Opt{"classic": nil, "consumer": {kgo.ServerSideBalancer()}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d, kafka, daemon := withView(t)
			daemon.commit("g", "t", 3)
			r := runCommand(t, nil, "views", "move", "--group", "g", "--to", "v", "--bootstrap", d.Bootstrap)
			require.Equal(t, exitOK, r.code, r.stderr)
			require.EqualValues(t, 3, runs(d, "v", 8, opts...))
			kafka.await("g", 8)
			require.EqualValues(t, 8, runs(d, "t", 12, opts...), "back")
			kafka.await("g", 12)
			require.EqualValues(t, 12, runs(d, "v", 16, opts...), "forward, without views move")
			kafka.await("g", 16)
		})
	}
}

func TestMembersChangeTheNameInARollingDeploy(t *testing.T) {
	t.Parallel()
	for from, to := range map[string]string{"t": "v", "v": "t"} {
		t.Run(from, func(t *testing.T) {
			t.Parallel()
			_, _, daemon := withView(t)
			offsets := map[string][]int64{"t": {8}, "v": {8, 8}}
			daemon.commit("g", from, offsets[from]...)
			daemon.assigned([]string{from})
			_, told := daemon.assigned([]string{to})
			require.Equal(t, offsets[to], told[to])
		})
	}
}

func TestAGroupKeepsItsPositionWhenTheViewThatItHasLeftIsDeleted(t *testing.T) {
	t.Parallel()
	d, _, daemon := withView(t, "--mirror-offsets=false")
	daemon.commit("g", "v", 8, 9)
	member, _ := daemon.assigned([]string{"t"})
	stops(d, member)
	r := runCommand(t, nil, "views", "delete", "v", "--bootstrap", d.Bootstrap)
	require.Equal(t, exitOK, r.code, r.stderr)
	require.EqualValues(t, 8, begins(d, "g"))
}

func TestOffsetsUnderAFormerNameAreDropped(t *testing.T) {
	t.Parallel()
	d, _, daemon := withView(t)
	daemon.commit("g", "v", 8, 8)
	member, _ := daemon.assigned([]string{"t"})
	require.NoError(t, member.CommitRecords(testContext(t), &kgo.Record{Topic: "t", Offset: 11, LeaderEpoch: -1}))
	lab.Await(t, func(a *lab.Attempt) {
		fetched, err := daemon.FetchOffsets(testContext(t), "g")
		require.NoError(a, err)
		assert.Equal(a, "t 0 12", committedText(fetched))
	})
	stops(d, member)
	_, err := daemon.DeleteOffsets(testContext(t), "g", kadm.TopicsSet{"t": {0: {}}})
	require.NoError(t, err)
	require.Zero(t, begins(d, "g"), "the view's offsets do not undo a deletion")
}

func TestAFoldedOffsetIsNotBelowTheLogStart(t *testing.T) {
	t.Parallel()
	_, kafka, daemon := withView(t)
	daemon.commit("g", "v", 2, 15)
	_, err := kafka.DeleteRecords(testContext(t), kadm.Offsets{"t": {0: {Topic: "t", At: 10}}})
	require.NoError(t, err)
	_, told := daemon.assigned([]string{"t"})
	require.Equal(t, []int64{10}, told["t"])
}

func TestAMemberThatReadsBothNamesKeepsBothOffsets(t *testing.T) {
	t.Parallel()
	_, _, daemon := withView(t)
	daemon.commit("g", "v", 0, 0)
	time.Sleep(2 * time.Millisecond)
	daemon.commit("g", "t", 15)
	_, told := daemon.assigned([]string{"t", "v"})
	require.Equal(t, []int64{15}, told["t"])
	require.Less(t, told["v"][1], int64(15))
}

func TestAResetAtKafkaAppliesToAView(t *testing.T) {
	t.Parallel()
	d, kafka, daemon := withView(t)
	daemon.commit("g", "v", 20, 20)
	kafka.await("g", 20)
	daemon.awaitMirrorRound(kafka)
	kafka.commit("g", "t", 4)
	outsider := &kmsg.OffsetFetchRequest{Group: "g", Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "v", Partitions: []int32{1}}}}
	fetched, err := outsider.RequestWith(testContext(t), kafkaClient(t, d.Bootstrap))
	require.NoError(t, err)
	assert.EqualValues(t, 4, fetched.Topics[0].Partitions[0].Offset, "a consumer that assigns partitions itself")
	require.EqualValues(t, 4, runs(d, "v", 12))
	kafka.await("g", 12)
}

// A Kafka Streams application that is started under the wrong name fails, and its state fits only the offsets that it had.
func TestAMemberThatCommitsNothingLeavesAViewsProgress(t *testing.T) {
	t.Parallel()
	d, _, daemon := withView(t)
	daemon.commit("g", "v", 2, 20)
	member, _ := daemon.assigned([]string{"t"})
	stops(d, member)
	_, told := daemon.assigned([]string{"v"})
	require.EqualValues(t, 20, told["v"][1])
}
