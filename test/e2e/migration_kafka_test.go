//go:build migration

package e2e

import (
	"context"
	"encoding/binary"
	"fmt"
	"regexp"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/realkafka"
)

const (
	movingGroups     = 50
	movingPartitions = 3
	movingKeys       = 12
)

// movingGroup is a group whose consumer is stopped, and started on the other side.
type movingGroup struct {
	progress
	t    *testing.T
	name string
	stop func()
}

// start runs a consumer. With the reset policy "latest", a missing offset shows as lost records.
func (g *movingGroup) start(bootstrap string, reset kgo.Offset) {
	client := kafkaClient(g.t, bootstrap, kgo.ConsumerGroup(g.name), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit(), kgo.ConsumeResetOffset(reset))
	ctx, cancel := context.WithCancel(g.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		defer client.Close()
		for ctx.Err() == nil {
			fetches := client.PollFetches(ctx)
			fetches.EachRecord(g.handle)
			assert.NoError(g.t, client.CommitRecords(testContext(g.t), fetches.Records()...), g.name)
		}
	})
	g.stop = func() { cancel(); running.Wait() }
	g.t.Cleanup(g.stop)
}

func (g *movingGroup) handledSoFar() int {
	handled, _, wrong := g.seen()
	require.Empty(g.t, wrong, g.name)
	return handled
}

// sumOf adds up offsets. The logs begin at 0, so the sum counts records.
func sumOf(offsets kadm.OffsetResponses) (records, partitions int) {
	offsets.Each(func(o kadm.OffsetResponse) { records, partitions = records+int(o.At), partitions+1 })
	return records, partitions
}

// awaitOnKafka waits until Kafka's own group has committed so many records.
func (g *movingGroup) awaitOnKafka(kafka groupSide, records int) {
	lab.Until(g.t, func() bool {
		offsets, _ := kafka.FetchOffsets(testContext(g.t), g.name)
		committed, _ := sumOf(offsets)
		return committed >= records
	}, g.name)
	require.GreaterOrEqual(g.t, g.handledSoFar(), records, g.name)
}

// repeatEvery calls f until the function that it returns is called, which says how often.
func repeatEvery(t *testing.T, pause time.Duration, f func(round int)) (stop func() int) {
	t.Helper()
	done, rounds := make(chan struct{}), make(chan int)
	go func() {
		for round := 0; ; round++ {
			select {
			case <-time.After(pause):
				f(round)
			case <-done:
				rounds <- round
				return
			}
		}
	}()
	stop = sync.OnceValue(func() int { close(done); return <-rounds })
	t.Cleanup(func() { stop() })
	return stop
}

// describeWithKafkasTool returns the committed records of each group, and the lag of all.
func describeWithKafkasTool(t *testing.T, bootstrap string) (committed map[string]int, lag int) {
	t.Helper()
	out, err := realkafka.Tool(t.Context(), "kafka-consumer-groups", "--bootstrap-server", bootstrap, "--describe", "--all-groups", "--timeout", "300000")
	require.NoError(t, err)
	rows := regexp.MustCompile(`(?m)^(group-\d+) +t +\d+ +(\d+) +\d+ +(\d+) `).FindAllStringSubmatch(out, -1)
	require.Len(t, rows, movingGroups*movingPartitions, out)
	committed = make(map[string]int)
	for _, row := range rows {
		offset, _ := strconv.Atoi(row[2])
		behind, _ := strconv.Atoi(row[3])
		committed[row[1]] += offset
		lag += behind
	}
	return committed, lag
}

func startRealKafka(t *testing.T, o realkafka.Options) string {
	t.Helper()
	o.Heap, o.Dir = "512m", t.TempDir()
	kafka, err := realkafka.Start(t.Context(), o)
	require.NoError(t, err)
	t.Cleanup(func() { _ = kafka.Close() })
	return kafka.Bootstrap()
}

// Even groups move by the commands, odd groups by adoption and the mirror alone. Half of the exported ones lose their copy on the
// daemon before they start on Kafka.
func TestMigrationOfFiftyGroups(t *testing.T) {
	kafka := sideAt(t, startRealKafka(t, realkafka.Options{Properties: map[string]string{"group.initial.rebalance.delay.ms": "0"}}))
	_, err := kafka.CreateTopic(testContext(t), movingPartitions, 1, nil, "t")
	require.NoError(t, err)
	d := start(t, serveBeside(t, kafka.addr, "--adopt-offsets", "--mirror-offsets", "--mirror-interval", "200ms")...)
	producer := kafkaClient(t, kafka.addr, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	stopProducer := repeatEvery(t, 250*time.Millisecond, func(round int) {
		var records []*kgo.Record
		for key := range int32(movingKeys) {
			records = append(records, &kgo.Record{Topic: "t", Partition: key % movingPartitions, Key: fmt.Append(nil, key), Value: binary.BigEndian.AppendUint64(nil, uint64(round))})
		}
		assert.NoError(t, producer.ProduceSync(testContext(t), records...).FirstErr())
	})
	groups, names := make([]*movingGroup, movingGroups), make([]string, movingGroups)
	for i := range groups {
		names[i] = fmt.Sprintf("group-%02d", i)
		groups[i] = &movingGroup{t: t, name: names[i], progress: progress{next: map[string]uint64{}}}
		groups[i].start(kafka.addr, kgo.NewOffset().AtStart())
	}
	look := func(where string) {
		goal := groups[0].handledSoFar() + 2*movingKeys
		for _, g := range groups {
			g.awaitOnKafka(kafka, goal)
		}
		committed, lag := describeWithKafkasTool(t, kafka.addr)
		for _, name := range names {
			require.GreaterOrEqual(t, committed[name], goal, name)
		}
		t.Logf("%s: kafka-consumer-groups shows all %d groups past record %d, with a total lag of %d", where, movingGroups, goal, lag)
	}
	look("all on Kafka")
	stopMonitor := repeatEvery(t, 200*time.Millisecond, func(int) {
		fetched := kafka.FetchManyOffsets(testContext(t), names...)
		for _, g := range groups {
			committed, partitions := sumOf(fetched[g.name].Fetched)
			handled, _, _ := g.seen()
			assert.Equal(t, movingPartitions, partitions, "%s has a lag on Kafka", g.name)
			assert.LessOrEqual(t, committed, handled, "Kafka could take %s over without a loss", g.name)
		}
	})
	daemon := sideAt(t, d.Bootstrap)
	for _, way := range []struct{ name, to, command, flag string }{{"the daemon", d.Bootstrap, "import", "--from"}, {"Kafka", kafka.addr, "export", "--to"}} {
		for i, g := range groups {
			g.stop()
			if i%2 == 0 {
				r := runCommand(t, nil, "groups", way.command, way.flag, kafka.addr, "--group", g.name, "--execute", "--bootstrap", d.Bootstrap, "--timeout", "1m")
				require.Equal(t, exitOK, r.code, r.stderr)
			} else {
				g.awaitOnKafka(kafka, g.handledSoFar())
			}
			if i%4 == 0 && way.command == "export" {
				daemon.remove(g.name)
				daemon.awaitMirrorRound(kafka)
			}
			g.start(way.to, kgo.NewOffset().AtEnd())
			if moved := i + 1; moved%(movingGroups/2) == 0 {
				look(fmt.Sprintf("%d moved to %s", moved, way.name))
			}
		}
	}
	records, repeated := stopProducer()*movingKeys, 0
	for _, g := range groups {
		g.awaitOnKafka(kafka, records)
		g.stop()
		repeated += g.repeated
	}
	for _, name := range names {
		daemon.remove(name)
	}
	require.Zero(t, d.terminate())
	committed, lag := describeWithKafkasTool(t, kafka.addr)
	require.Zero(t, lag, "deleting the daemon's leftovers leaves Kafka's groups alone: %v", committed)
	t.Logf("each group has handled all %d records in key order; %d were repeated in all; Kafka had every offset at each of %d looks", records, repeated, stopMonitor())
}

func TestMigrationWithACLs(t *testing.T) {
	addr := startRealKafka(t, realkafka.Options{
		SASL: &realkafka.SASL{Users: map[string]string{"admin": "secret", "gateway": "secret", "app": "secret"}},
		Properties: map[string]string{
			"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:admin;User:ANONYMOUS",
		},
	})
	login := kgo.SASL(plain.Auth{User: "admin", Pass: "secret"}.AsMechanism())
	as := func(user string) []string {
		return []string{"--kafka-security-protocol", "SASL_PLAINTEXT", "--kafka-sasl-mechanism", "PLAIN", "--kafka-sasl-username", user, "--kafka-sasl-password", "secret"}
	}
	client := kafkaClient(t, addr, login)
	kafka := groupSide{kadm.NewClient(client), t, addr}
	_, err := kafka.CreateTopic(testContext(t), 1, 1, nil, "t")
	require.NoError(t, err)
	require.NoError(t, client.ProduceSync(testContext(t), &kgo.Record{Topic: "t"}).FirstErr())
	kafka.commit("g", "t", 1)
	args := serveBeside(t, addr, append(as("gateway"), "--adopt-offsets", "--mirror-offsets", "--assume-no-host-acls")...)
	d := start(t, args...)
	grant := func(acl *kadm.ACLBuilder, op kadm.ACLOperation, thenCheckSays string) {
		_, err := kafka.CreateACLs(testContext(t), acl.Allow("User:gateway").Operations(op).ResourcePatternType(kadm.ACLPatternLiteral))
		require.NoError(t, err)
		lab.Await(t, func(a *lab.Attempt) {
			assert.Contains(a, runCommand(t, nil, append([]string{"check"}, args[1:]...)...).stdout, thenCheckSays)
		})
	}
	grant(kadm.NewACLs().Topics("*"), kadm.OpDescribe, "lacks READ on all groups.")
	daemon := groupSide{kadm.NewClient(kafkaClient(t, d.Bootstrap, login)), t, d.Bootstrap}
	require.EqualValues(t, 1, daemon.offset("g"))
	d.awaitHome("g", "kafka", "lacks READ on the group g")

	grant(kadm.NewACLs().Groups("*"), kadm.OpRead, "lacks READ on the topic t, for the group g.")
	d.awaitHome("g", "kafka", "lacks READ on the topic t")
	grant(kadm.NewACLs().Topics("*"), kadm.OpRead, "lacks DELETE on the groups")
	d.logged(`"group": "g", "phase": "unguarded"`)
	daemon.commit("g", "t", 0)
	kafka.await("g", 0)
	member, _ := daemon.join("g", login) // so that it is no longer a copy
	member.Close()
	kafka.awaitMembers("g", 0)
	daemon.remove("g")
	grant(kadm.NewACLs().Groups("*"), kadm.OpDelete, "has READ on the groups that the daemon is to coordinate")
	kafka.await("g", -1)

	// DescribeGroups does not show the members of a KIP-848 group.
	kafka.join("modern", login, kgo.ServerSideBalancer())
	listed, err := kafka.ListGroupsByType(testContext(t), []string{"consumer"})
	require.NoError(t, err)
	require.Contains(t, listed, "modern")
	r := runCommand(t, nil, append([]string{"groups", "import", "--from", addr, "--group", "modern", "--bootstrap", d.Bootstrap}, as("admin")...)...)
	require.Contains(t, r.stderr, "has members on Kafka")
	modern := d.group("modern")
	require.Equal(t, "kafka", modern.Home)
	require.Equal(t, "consumer", modern.Members[0].Consumer.Protocol)

	// Both homes are listed under the client's ACLs.
	kafka.commit("app-there", "t", 1)
	daemon.commit("app-here", "t", 1)
	daemon.commit("here", "t", 1)
	kafka.await("app-here", 1)
	_, err = kafka.CreateACLs(testContext(t), kadm.NewACLs().Groups("app-").Allow("User:app").Operations(kadm.OpDescribe).ResourcePatternType(kadm.ACLPatternPrefixed))
	require.NoError(t, err)
	app := kadm.NewClient(kafkaClient(t, d.Bootstrap, kgo.SASL(plain.Auth{User: "app", Pass: "secret"}.AsMechanism())))
	lab.Await(t, func(a *lab.Attempt) {
		listed, err := app.ListGroups(testContext(t))
		require.NoError(a, err)
		require.Equal(a, []string{"app-here", "app-there"}, listed.Groups())
	})
}
