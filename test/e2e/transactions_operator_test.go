package e2e

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/coordinator/txn"
	"github.com/coordinatord/coordinatord/internal/dev/fakekafka"
	"github.com/coordinatord/coordinatord/test/lab"
)

// transactionalKafka runs a fake Kafka that writes markers and has the topic "in", and returns the settings of a daemon beside it.
func transactionalKafka(t *testing.T, partitions int32) (kafka *kfake.Cluster, settings []string) {
	t.Helper()
	kafka = runKafka(t, freePort(t), "transactional")
	require.NoError(t, fakekafka.WriteMarkers(kafka, kafkaClient(t, kafka.ListenAddrs()[0])))
	require.NoError(t, kafka.CreateTopic("in", partitions, nil))
	return kafka, append(freePorts(t, 1).args(), "--kafka-brokers", kafka.ListenAddrs()[0], "--data-dir", t.TempDir())
}

func TestStagedOffsetsAreShownAndSurviveARestart(t *testing.T) {
	t.Parallel()
	kafka, settings := transactionalKafka(t, 1)
	serve := append([]string{"serve", "--raft-write-behind", "1h"}, settings...)
	d := start(t, serve...)
	p := newTxnProducer(t, d.Bootstrap, "app-1")
	p.stage("g", "in", 5)
	p.end(true)
	awaitStable(t, d, "g", "in", 5)
	p.stage("g", "in", 10)
	const row = `(?m)^in +0 +10 +\w+ +app-1 +\d+ +\d+$`
	require.Regexp(t, row, runCommand(t, nil, "groups", "describe", "g", "--http", d.HTTP).stdout)
	_, body := d.get("/v1/groups/g")
	require.Contains(t, body, `"staged":[{"topic":"in","partition":0,"offset":10,"transactional_id":"app-1"`)

	d.Kill()
	dir := lab.Flag(settings, "--data-dir")
	require.Regexp(t, row, runCommand(t, nil, "inspect", "--data-dir", dir, "--group", "g").stdout)
	require.Regexp(t, `(?s)TxnStage group=.*TxnEnd committed id=`, runCommand(t, nil, "inspect", "--data-dir", dir, "--entries").stdout)
	p.client = kafkaClient(t, kafka.ListenAddrs()[0])
	p.end(true)
	awaitStable(t, start(t, append(serve, "--transaction-version", "0")...), "g", "in", 10)
}

func TestStagedOffsetsOfAView(t *testing.T) {
	t.Parallel()
	kafka, settings := transactionalKafka(t, 1)
	d := start(t, append([]string{"serve"}, settings...)...)
	command := func(args ...string) result { return runCommand(t, nil, append(args, "--bootstrap", d.Bootstrap)...) }
	refused := func(args ...string) {
		t.Helper()
		r := command(args...)
		require.Equal(t, exitFailed, r.code, r.stdout+r.stderr)
		require.Contains(t, r.stdout+r.stderr, "transaction")
	}
	require.Equal(t, exitOK, command("views", "create", "v", "--of", "in", "--factor", "2").code)
	admin, p := adminClient(t, d.Bootstrap), newTxnProducer(t, d.Bootstrap, "app-1")
	for _, committed := range []int32{1, 0} { // first the staged offset is the only one of its partition
		require.NoError(t, commitOffset(t, admin, "g", "v", committed, 0))
		p.stage("g", "v", 7)
		refused("views", "move", "--group", "g", "--to", "in")
		refused("groups", "export", "--group", "g", "--to", kafka.ListenAddrs()[0])
	}

	produce(t, d.Bootstrap, "in", 1, 2) // a key of the view's partition 1
	lab.Until(t, func() bool {
		offsets, err := admin.FetchOffsets(testContext(t), "g")
		return err == nil && offsets["v"][0].At == 1
	}, "the lag of partition 0 reaches 0")
	awaitStable(t, d, "g", "v", unstable)

	_, err := admin.UpdatePartitions(testContext(t), 2, "in")
	require.NoError(t, err)
	refused("views", "update", "v", "--renumber", "--force")
	p.end(true)
	awaitStable(t, d, "g", "v", 7)
	require.Equal(t, exitOK, command("views", "update", "v", "--renumber", "--force").code)
}

func TestStagedOffsetsFollowAdoption(t *testing.T) {
	t.Parallel()
	kafka, settings := transactionalKafka(t, 1)
	require.NoError(t, commitOffset(t, adminClient(t, kafka.ListenAddrs()[0]), "g", "in", 0, 5))
	d := start(t, append([]string{"serve", "--adopt-offsets"}, settings...)...)
	p := newTxnProducer(t, d.Bootstrap, "app-1")
	p.stage("g", "in", 10)
	p.end(false)
	awaitStable(t, d, "g", "in", 5)
}

func TestTransactionsWithoutTheDaemonsRights(t *testing.T) {
	t.Parallel()
	kafka, settings := transactionalKafka(t, 1)
	faults := kafka.Fault(
		kfake.Fault{Keys: []kmsg.Key{kmsg.Fetch}, Topic: txn.OffsetsTopic, Err: kerr.TopicAuthorizationFailed, Count: -1},
		kfake.Fault{Keys: []kmsg.Key{kmsg.DescribeTransactions}, Err: kerr.TransactionalIDAuthorizationFailed, Count: -1},
	)
	d := start(t, append([]string{"serve"}, settings...)...)
	d.logged("transactional offset commits will fail: the daemon's Kafka user needs READ on the topic __consumer_offsets")
	p := newTxnProducer(t, d.Bootstrap, "app-1")
	lab.Await(t, func(a *lab.Attempt) {
		err := p.commitAt(p.client.SeedBrokers()[0], "g", "in", 1)
		require.Error(t, err)
		require.ErrorIs(a, err, kerr.CoordinatorNotAvailable)
	})

	check := func(code int, flags ...string) string {
		r := runCommand(t, nil, slices.Concat([]string{"check"}, settings, flags)...)
		require.Equal(t, code, r.code, r.stdout+r.stderr)
		return r.stdout
	}
	require.Regexp(t, `note .*READ on the topic __consumer_offsets`, check(exitOK))
	require.Regexp(t, `WRONG .*DESCRIBE on the transactional id app-1`, check(exitFailed, "--check-transactional-id", "app-1"))
	require.NotContains(t, check(exitOK, "--transaction-version", "0"), "__consumer_offsets")
	faults.Remove()
	check(exitOK, "--transaction-version", "2")
	p.stage("g", "in", 1)
}
