package e2e

import (
	"context"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/ops/attention"
	"github.com/coordinatord/coordinatord/test/lab"
)

// nextOffset returns the offset of a member's next record.
func nextOffset(t *testing.T, member *kgo.Client) int64 {
	t.Helper()
	fetches := member.PollRecords(testContext(t), 1)
	require.NoError(t, fetches.Err())
	return fetches.Records()[0].Offset
}

func TestAPauseSurvivesADeployAndARestart(t *testing.T) {
	t.Parallel()
	_, d, kafka, daemon := bothSides(t)
	kafka.withOrders("a", "b", "c", "d")
	daemon.commitOrders(2)
	first := laneMember(t, d, "first")
	require.EqualValues(t, 2, nextOffset(t, first))
	d.says(exitFailed, "groups reset-offsets g --all-topics --to-earliest --execute", "has 1 member.*add --running")
	d.says(exitOK, "groups pause g --reason migration", "is paused")
	first.Close()
	d.awaitEmpty("g")
	d.says(exitOK, "groups reset-offsets g --all-topics --to-offset 2 --running --execute", "stays paused")
	d.awaitOutput("groups export --group g --to "+kafka.addr, "Kafka knows no pause")
	require.Equal(t, exitOK, d.terminate())
	d.launch().serving()

	next := laneMember(t, d, "next")
	d.awaitOutput("groups describe g", `^group g: Stable, 1 member`, `^next: +coordinatord groups resume --group g`, `^paused: since \S+ \(migration\), until groups resume$`)
	require.Contains(t, d.followAdvice(attention.Paused), "paused: ")
	require.Empty(t, d.group("g").Members[0].Assignment)
	d.says(exitOK, "groups reset-offsets g --all-topics --shift-by -1 --running --execute", "stays paused")
	require.NotNil(t, d.group("g").Pause)
	d.says(exitOK, "groups resume g", "is not paused")
	require.EqualValues(t, 1, nextOffset(t, next))
	d.says(exitOK, "groups reset-offsets g --all-topics --by-duration PT1H --running --execute", `^orders +0 +1 +0 (?s:.*)members go on`)
	require.EqualValues(t, 0, nextOffset(t, next))
}

// readsLatest starts a member that begins at the log end and commits nothing, and returns the offset of its first record.
func readsLatest(t *testing.T, d *node) (member *kgo.Client, began int64) {
	t.Helper()
	member = kafkaClient(t, d.Bootstrap, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit(),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()), kgo.HeartbeatInterval(100*time.Millisecond))
	lab.Await(t, func(a *lab.Attempt) {
		produce(t, upstreamOf(d), "orders", 0, 1)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		records := member.PollRecords(ctx, 1).Records()
		require.NotEmpty(a, records)
		began = records[0].Offset
	})
	return member, began
}

func TestAPauseKeepsThePositionOfAPartitionWithoutACommit(t *testing.T) {
	t.Parallel()
	_, d, kafka, daemon := bothSides(t)
	kafka.withOrders("old", "old")
	daemon.commit("g", "dead", 0)
	member, began := readsLatest(t, d)
	d.says(exitOK, "groups pause g", "is paused")
	produce(t, kafka.addr, "orders", 0, 5)
	d.says(exitOK, "groups resume g", "is not paused")
	require.Equal(t, began, nextOffset(t, member))
}

func TestAPauseGivesNoOffsetToAGroupThatNeverCommits(t *testing.T) {
	t.Parallel()
	_, d, kafka, _ := bothSides(t)
	kafka.withOrders("old", "old")
	member, _ := readsLatest(t, d)
	for range 2 { // the second shows a fetch beyond the member's start
		produce(t, kafka.addr, "orders", 0, 1)
		require.NoError(t, member.PollFetches(testContext(t)).Err())
	}
	d.says(exitFailed, "groups pause g", "has never committed.*--force")
	d.says(exitOK, "groups pause g --force", "is paused")
	d.says(exitOK, "groups resume g", "is not paused")
	require.Empty(t, d.group("g").Offsets)
}

func TestAPartitionThatIsAddedDuringAPauseIsReadFromItsStart(t *testing.T) {
	t.Parallel()
	_, d, kafka, daemon := bothSides(t)
	kafka.withOrders()
	daemon.commitOrders(0)
	member, _ := readsLatest(t, d)
	d.says(exitOK, "groups pause g", "is paused")
	_, err := kafka.UpdatePartitions(testContext(t), 2, "orders")
	require.NoError(t, err)
	producer := kafkaClient(t, kafka.addr, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	require.NoError(t, producer.ProduceSync(testContext(t), &kgo.Record{Topic: "orders", Partition: 1, Value: []byte("added")}).FirstErr())
	d.says(exitOK, "groups resume g", "is not paused")
	require.Len(t, d.group("g").Offsets, 2)
	member.ForceMetadataRefresh()
	for added := false; !added; {
		fetches := member.PollFetches(testContext(t))
		require.NoError(t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { added = added || string(r.Value) == "added" })
	}
}

func TestAPausedGroupWantsNoMoreConsumers(t *testing.T) {
	t.Parallel()
	_, d, kafka, daemon := bothSides(t)
	kafka.withOrders("a", "b", "c", "d")
	daemon.commitOrders(0)
	nextOffset(t, laneMember(t, d, "only"))
	const lag = "/v1/groups/g/lag?per_consumer=1"
	wantsMore := func(a *lab.Attempt) {
		_, body := d.get(lag)
		require.Regexp(a, `"wanted_consumers":[2-4]`, body)
	}
	lab.Await(t, wantsMore)
	d.says(exitOK, "groups pause g", "is paused")
	_, body := d.get(lag)
	require.Contains(t, body, `"wanted_consumers":1,`)
	d.awaitMetric(`group_paused\{group="g"\} 1`)
	d.says(exitOK, "groups resume g", "is not paused")
	lab.Await(t, wantsMore)
}

func TestAnInterruptedResetResumesItsGroup(t *testing.T) {
	t.Parallel()
	_, d, kafka, daemon := bothSides(t)
	kafka.withOrders("a", "b", "c")
	daemon.commitOrders(1)
	busy := kafkaClient(t, d.Bootstrap, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(),
		kgo.RebalanceTimeout(10*time.Minute), kgo.HeartbeatInterval(100*time.Millisecond))
	defer busy.AllowRebalance()
	nextOffset(t, busy)
	const reset = "groups reset-offsets g --all-topics --to-earliest --running --execute"
	d.says(exitFailed, reset+" --timeout 5s", "was not reset: after --timeout 5s, the member .* has not given up its partitions; it has resumed")
	for _, signal := range []os.Signal{syscall.SIGINT, syscall.SIGKILL} {
		var said strings.Builder
		cmd := exec.CommandContext(t.Context(), program(t), append(strings.Fields(reset), "--daemon", d.Bootstrap)...)
		cmd.Stderr = &said
		require.NoError(t, cmd.Start())
		d.awaitOutput("groups describe g", `^paused: .*reset-offsets.*resumes by itself.*has not given up`)
		require.NoError(t, cmd.Process.Signal(signal))
		require.Error(t, cmd.Wait())
		if signal == syscall.SIGINT {
			require.Regexp(t, "was not reset: .*; it has resumed", said.String())
		} else {
			d.logged("group resumed.*the command that had paused it is gone")
		}
		require.Nil(t, d.group("g").Pause)
		require.EqualValues(t, 1, d.group("g").Offsets[0].Offset)
	}
}

func TestAReplayOfRunningLanesSparesAParkedKey(t *testing.T) {
	t.Parallel()
	d := startDev(t, "--topics", "orders:1")
	splitUnevenly(t, d, "--no-merge")
	// A new record waits whichever lane is ahead.
	require.NoError(t, kafkaClient(t, upstreamOf(d)).ProduceSync(testContext(t), &kgo.Record{Topic: "orders", Key: []byte("bad")}).FirstErr())
	d.says(exitOK, "keys park g --partition 0 --offset 210", "Parked")
	d.says(exitOK, "groups pause g", "is paused")
	d.awaitOutput("groups describe g", "nothing: the group is paused")
	require.NotContains(t, d.says(exitOK, "groups describe g", "paused").stdout, "no worker subscribes")
	d.says(exitOK, "groups resume g", "is not paused")
	const waitsFrom = int64(210) // the daemon advances a parked key to its first record
	lab.Await(t, func(a *lab.Attempt) { require.Equal(a, waitsFrom, d.group("g").Parked[0].Committed) })
	const reset = "groups reset-offsets g --all-topics --running --execute "
	d.says(exitFailed, reset+"--to-offset 50", "add --force")
	require.NotContains(t, d.stderr(), "reset-offsets --running", "a refused reset pauses nobody")
	d.says(exitOK, reset+"--to-latest", "1 parked key keep waiting")
	require.Equal(t, waitsFrom, d.group("g").Parked[0].Committed)
	d.says(exitOK, reset+"--to-earliest", "members go on")
	d.awaitOutput("groups describe g", `^orders +0 +\d +211 +2 members`, `split into \d+ lanes$`)
	require.Len(t, d.group("g").Parked, 1)
}

func TestAReplayOfARunningView(t *testing.T) {
	t.Parallel()
	_, d, kafka, _ := bothSides(t)
	kafka.withOrders("a", "b", "c", "d", "e", "f")
	d.says(exitOK, "views create wide --of orders --factor 2", "wide")
	member := kafkaClient(t, d.Bootstrap, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("wide"), kgo.DisableAutoCommit(), kgo.HeartbeatInterval(100*time.Millisecond))
	readAll := func() {
		var offsets []int64
		for range 6 {
			offsets = append(offsets, nextOffset(t, member))
		}
		require.ElementsMatch(t, []int64{0, 1, 2, 3, 4, 5}, offsets)
		require.NoError(t, member.CommitUncommittedOffsets(testContext(t)))
	}
	readAll()
	d.says(exitOK, "groups reset-offsets g --topic wide --to-earliest --running --execute", "members go on")
	readAll()
}

func TestAPauseAndKafka(t *testing.T) {
	t.Parallel()
	_, d, kafka, daemon := bothSides(t)
	kafka.withOrders("a", "b")
	kafka.commit("theirs", "orders", 1)
	d.says(exitFailed, "groups pause theirs", "cannot pause .* Kafka")
	require.NotContains(t, d.says(exitFailed, "groups resume nosuch", "no such group").stderr, "cannot pause")
	r := runCommand(t, nil, "groups", "pause", "theirs", "--bootstrap", kafka.addr)
	require.Contains(t, r.stderr, "is Kafka itself")
	d.says(exitUsage, "groups reset-offsets g --all-topics --by-duration -1h", "not a duration")

	daemon.commitOrders(1)
	ours := laneMember(t, d, "ours")
	nextOffset(t, ours)
	d.says(exitOK, "groups pause g", "is paused")
	back := kafkaClient(t, kafka.addr, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
	d.awaitOutput("groups describe g", "a member waits at Kafka .*a return would end the pause")
	ours.Close()
	require.EqualValues(t, 1, nextOffset(t, back))
	d.logged("group resumed.*its return to Kafka")
	d.says(exitFailed, "groups pause g", "runs on Kafka")
}
