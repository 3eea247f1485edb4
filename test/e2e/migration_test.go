package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/home/migrate"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/worker"
)

// groupSide is a coordinator, Kafka or a daemon, as its admin sees it.
type groupSide struct {
	*kadm.Client
	t    *testing.T
	addr string
}

func sideAt(t *testing.T, addr string) groupSide {
	t.Helper()
	return groupSide{kadm.NewClient(kafkaClient(t, addr)), t, addr}
}

// storeOf is a daemon without the offsets that its groups would take from Kafka.
func storeOf(d *node) groupSide {
	return groupSide{kadm.NewClient(kafkaClient(d.t, d.Bootstrap, kgo.ClientID(migrate.CopierClientID()))), d.t, d.Bootstrap}
}

// fill creates the topic t with one partition and 20 records.
func (s groupSide) fill() groupSide {
	_, err := s.CreateTopic(testContext(s.t), 1, 1, nil, "t")
	require.NoError(s.t, err)
	produce(s.t, s.addr, "t", 0, 20)
	return s
}

func (s groupSide) commit(group, topic string, byPartition ...int64) {
	s.t.Helper()
	offsets := make(kadm.Offsets)
	for i, at := range byPartition {
		offsets.Add(kadm.Offset{Topic: topic, Partition: int32(i), At: at, LeaderEpoch: -1, Metadata: "note"})
	}
	require.NoError(s.t, s.CommitAllOffsets(testContext(s.t), group, offsets))
}

// offset returns what a group has of t-0; -1: nothing.
func (s groupSide) offset(group string) int64 {
	fetched, err := s.FetchOffsets(testContext(s.t), group)
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		s.t.Errorf("the offsets of %s: %v", group, err)
	}
	if o, ok := fetched.Lookup("t", 0); ok {
		return o.At
	}
	return -1
}

func (s groupSide) await(group string, offset int64) {
	s.t.Helper()
	lab.Await(s.t, func(a *lab.Attempt) { assert.Equal(a, offset, s.offset(group)) })
}

func (s groupSide) remove(group string) {
	s.t.Helper()
	// The client repeats the request if an election has cost the response.
	if _, err := s.DeleteGroup(testContext(s.t), group); !errors.Is(err, kerr.GroupIDNotFound) {
		require.NoError(s.t, err)
	}
}

// join returns a member that has read a record, and the record.
func (s groupSide) join(group string, opts ...kgo.Opt) (*kgo.Client, *kgo.Record) {
	client := kafkaClient(s.t, s.addr, append(opts, kgo.ConsumerGroup(group), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())...)
	fetches := client.PollRecords(testContext(s.t), 1)
	require.NoError(s.t, fetches.Err())
	return client, fetches.Records()[0]
}

func (s groupSide) createView(name, factor string) {
	r := runCommand(s.t, nil, "views", "create", name, "--of", "t", "--factor", factor, "--bootstrap", s.addr)
	require.Equal(s.t, exitOK, r.code, r.stderr)
}

func TestImportAndExport(t *testing.T) {
	t.Parallel()
	kafka := sideAt(t, runKafka(t, freePort(t), "one").ListenAddrs()[0]).fill()
	d := start(t, serveBeside(t, kafka.addr)...)
	daemon, stored := sideAt(t, d.Bootstrap), storeOf(d)
	run := func(code int, args ...string) result {
		t.Helper()
		r := runCommand(t, nil, append(append([]string{"groups"}, args...), "--bootstrap", daemon.addr)...)
		require.Equal(t, code, r.code, r.stderr)
		return r
	}
	kafka.commit("a", "t", 5)
	kafka.commit("busy", "t", 6)
	kafka.join("busy")
	require.Regexp(t, `a +t +0 +- +5 +20 +20 +15`, run(exitOK, "import", "--from", kafka.addr, "--group", "a").stdout)
	require.EqualValues(t, -1, stored.offset("a"), "a dry run")
	require.Contains(t, run(exitFailed, "import", "--from", kafka.addr, "--all-groups", "--execute").stderr, "group busy: the group has members on Kafka")
	require.EqualValues(t, -1, stored.offset("busy"))
	fetched, err := daemon.FetchOffsets(testContext(t), "a")
	require.NoError(t, err)
	require.Equal(t, "note", fetched["t"][0].Metadata)
	_, first := daemon.join("a")
	require.EqualValues(t, 5, first.Offset)

	daemon.createView("t.x2", "2")
	daemon.commit("v", "t.x2", 20, 19)
	daemon.commit("w", "t.x2", 20)
	var report copyReport
	require.NoError(t, json.Unmarshal([]byte(run(exitOK, "export", "--to", kafka.addr, "--group", "v", "--group", "w", "--execute", "--force", "--output", "json").stdout), &report))
	require.True(t, report.Groups[0].Copied)
	require.GreaterOrEqual(t, kafka.offset("v"), int64(19)) // offsets of views move on by themselves
	require.Zero(t, kafka.offset("w"), "a virtual partition has no offset")

	for words, args := range map[string][]string{
		"has members on the daemon":       {"export", "--to", kafka.addr, "--group", "a"},
		"on the daemon: stop them":        {"import", "--from", kafka.addr, "--group", "a"},
		"no committed offsets":            {"import", "--from", kafka.addr, "--group", "typo"},
		"is a daemon":                     {"import", "--from", daemon.addr, "--group", "v"},
		`cluster "two"`:                   {"export", "--to", runKafka(t, freePort(t), "two").ListenAddrs()[0], "--group", "v"},
		"cannot connect to Kafka at --to": {"export", "--to", fmt.Sprintf("127.0.0.1:%d", freePort(t)), "--group", "v"},
	} {
		require.Contains(t, run(exitFailed, append(args, "--execute")...).stderr, words)
	}
	for words, args := range map[string][]string{
		"--from is needed":         {"--group", "a"},
		"--all-groups is needed":   {"--from", kafka.addr},
		"--group are mutually":     {"--from", kafka.addr, "--group", "a", "--all-groups"},
		"--dry-run are mutually":   {"--from", kafka.addr, "--group", "a", "--execute", "--dry-run"},
		"--from-security-protocol": {"--from", kafka.addr, "--group", "a", "--from-security-protocol", "TLS"},
	} {
		require.Contains(t, run(exitUsage, append([]string{"import"}, args...)...).stderr, words)
	}
}

func TestAdoption(t *testing.T) {
	t.Parallel()
	cluster := runKafka(t, freePort(t), "one")
	kafka := sideAt(t, cluster.ListenAddrs()[0]).fill()
	args := serveBeside(t, kafka.addr, "--adopt-offsets", "--mirror-offsets=false")
	d := start(t, args...)
	daemon := sideAt(t, d.Bootstrap)

	kafka.commit("g", "t", 3)
	require.EqualValues(t, 3, daemon.offset("g"))
	old, record := kafka.join("g")
	require.Equal(t, kerr.NotCoordinator.Code, joinOnce(t, kafkaClient(t, d.Bootstrap), "g", "").ErrorCode)
	require.NoError(t, old.CommitRecords(testContext(t), record))
	old.Close()
	lab.Await(t, func(a *lab.Attempt) { require.Equal(a, httpapi.HomeDaemon, d.group("g").Home) })
	require.EqualValues(t, 4, begins(d, "g"), "neither the look nor the early join has adopted")
	kafka.commit("g", "t", 9)

	raw := seedOf(kafkaClient(t, d.Bootstrap))
	topics, err := daemon.ListTopics(testContext(t), "t")
	require.NoError(t, err)
	fetch := func(group string) kmsg.OffsetFetchResponseGroup {
		resp, err := (&kmsg.OffsetFetchRequest{Groups: []kmsg.OffsetFetchRequestGroup{{
			Group: group, MemberEpoch: -1, Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: "t", TopicID: topics["t"].ID, Partitions: []int32{0}}},
		}}}).RequestWith(testContext(t), raw)
		require.NoError(t, err)
		return resp.Groups[0]
	}
	kafka.commit("transactional", "t", 2)
	txnCommit := &kmsg.TxnOffsetCommitRequest{TransactionalID: "x", Group: "transactional", Generation: -1, Topics: []kmsg.TxnOffsetCommitRequestTopic{{
		Topic: "t", TopicID: topics["t"].ID, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 5}},
	}}}
	once := kafkaClient(t, d.Bootstrap).SeedBrokers()[0]
	lab.Await(t, func(a *lab.Attempt) {
		resp, err := txnCommit.RequestWith(testContext(t), once)
		require.NoError(t, err)
		require.NotEqual(a, kerr.CoordinatorLoadInProgress.Code, resp.Topics[0].Partitions[0].ErrorCode)
	})
	kafka.commit("transactional", "t", 3)
	require.EqualValues(t, 2, storeOf(d).offset("transactional"), "a transactional commit adopts first, whatever becomes of it")

	kafka.commit("deleted", "t", 7)
	require.EqualValues(t, 7, fetch("deleted").Topics[0].Partitions[0].Offset)
	daemon.remove("deleted")
	daemon.commit("born here", "t", 1)
	daemon.remove("born here")
	kafka.commit("born here", "t", 7)
	for _, stop := range []func(){func() { d.Kill() }, func() { d.terminate() }} { // from the log, then from the copy
		stop()
		d = start(t, append(args, "--group-authorization", "off")...) // or the question about ACLs would fail first below
		daemon = sideAt(t, d.Bootstrap)
		stored := storeOf(d)
		require.Equal(t, []int64{4, -1, -1}, []int64{stored.offset("g"), stored.offset("deleted"), stored.offset("born here")})
		require.Equal(t, []int64{9, -1, 7}, []int64{daemon.offset("g"), daemon.offset("deleted"), daemon.offset("born here")}, "later commits on Kafka")
	}
	require.EqualValues(t, 7, kafka.offset("deleted"), "without the mirror Kafka is only read")

	client := kafkaClient(t, d.Bootstrap)
	raw = seedOf(client)
	require.Zero(t, fetch("new").ErrorCode)
	cluster.Close()
	require.EqualValues(t, 4, fetch("g").Topics[0].Partitions[0].Offset)
	raw = client.SeedBrokers()[0] // without retries
	require.Equal(t, kerr.CoordinatorLoadInProgress.Code, fetch("new").ErrorCode)
}

func TestMirror(t *testing.T) {
	t.Parallel()
	kafka := sideAt(t, runKafka(t, freePort(t), "one").ListenAddrs()[0]).fill()
	args := serveBeside(t, kafka.addr, "--adopt-offsets", "--mirror-offsets", "--mirror-interval", "20ms")
	d := start(t, args...)
	daemon := sideAt(t, d.Bootstrap)
	for _, offset := range []int64{9, 2} {
		daemon.commit("g", "t", offset)
		kafka.await("g", offset)
	}
	_, err := daemon.DeleteOffsets(testContext(t), "g", kadm.TopicsSet{"t": {0: {}}})
	require.NoError(t, err)
	kafka.await("g", -1)

	daemon.createView("t.x2", "2")
	daemon.commit("v", "t.x2", 20)
	kafka.await("v", 0)
	daemon.commit("v", "t.x2", 20, 20)
	kafka.await("v", 20)
	daemon.remove("v")
	kafka.await("v", -1)

	kafka.commit("ranges", "t", 5)
	workers, err := worker.New(worker.Config{
		Brokers: []string{d.Bootstrap}, Group: "ranges", Topics: []string{"t"}, Workers: worker.Workers("", 2),
		Handler: func(_ context.Context, r *kgo.Record) error {
			if assert.GreaterOrEqual(t, r.Offset, int64(5), "a range group adopts"); r.Offset == 12 {
				return assert.AnError
			}
			return nil
		},
	})
	require.NoError(t, err)
	ctx, stop := context.WithCancel(testContext(t))
	ended := make(chan error, 1)
	go func() { ended <- workers.Run(ctx) }()
	kafka.await("ranges", 12)
	stop()
	<-ended

	daemon.commit("back", "t", 8)
	kafka.await("back", 8)
	d.Kill()
	kafka.commit("back", "t", 1)
	for _, change := range []func(){func() {}, func() { daemon.remove("back") }} {
		d = start(t, lab.WithFlags(args, "--mirror-interval", "1h")...)
		daemon = sideAt(t, d.Bootstrap)
		change()
		last := kafka.offset("g") + 1
		daemon.commit("g", "t", last)
		require.Zero(t, d.terminate())
		require.Equal(t, last, kafka.offset("g"), "a stop mirrors the last commits")
		require.EqualValues(t, 1, kafka.offset("back"))
	}
}

func TestAdoptionAndMirrorOutliveTheLeader(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 1, "--mirror-interval", "20ms")
	c.start(1, 2, 3)
	leader := c.leader(1, 2, 3)
	kafka, daemon := sideAt(t, lab.Flag(c.node(1).Args, "--kafka-brokers")).fill(), sideAt(t, c.node(leader%3+1).Bootstrap)
	for _, group := range []string{"early", "back", "late"} {
		kafka.commit(group, "t", 5)
	}
	daemon.await("early", 5)
	for _, group := range []string{"early", "back"} {
		daemon.commit(group, "t", 7)
		kafka.await(group, 7)
	}
	kafka.commit("back", "t", 8)
	daemon.remove("back")
	c.node(leader).Kill()
	daemon = sideAt(t, c.node(c.leader(others(leader)...)).Bootstrap)
	require.Equal(t, []string{"5"}, consumeGroup(t, daemon.addr, "late", "t", 1))
	kafka.await("late", 6)
	daemon.commit("early", "t", 2)
	kafka.await("early", 2)
	require.Equal(t, []int64{-1, 8}, []int64{daemon.offset("back"), kafka.offset("back")})
}

func TestLagCountsPartitionsWithoutAnOffset(t *testing.T) {
	t.Parallel()
	d := startDev(t, "--topics", "t:3")
	daemon := sideAt(t, d.Bootstrap)
	produce(t, d.Bootstrap, "t", 0, 20)
	// The lag is partial if Kafka is slow to give the log ends.
	daemon.commit("some", "t", 1)
	lab.Await(t, func(a *lab.Attempt) {
		require.EqualValues(a, 19, d.group("some").Lag)
		require.Regexp(a, `t +2 +- +\d+ +\d+`, runCommand(t, nil, "groups", "describe", "some", "--verbose", "--http", d.HTTP).stdout)
	})
	daemon.join("none")
	lab.Await(t, func(a *lab.Attempt) { require.EqualValues(a, 20, d.group("none").Lag) })

	daemon.createView("t.x10", "10")
	consumeGroup(t, d.Bootstrap, "view", "t.x10", 20)
	lab.Await(t, func(a *lab.Attempt) {
		empty := d.group("view").Uncommitted
		require.NotEmpty(t, empty)
		for _, u := range empty {
			require.Equal(a, new(int64(0)), u.Lag, "virtual partition %d has no records", u.Partition)
		}
	})
}
