package e2e

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/worker"
)

// aclStand is a fake Kafka with the topics t and secret. Clients are its super user. At first the daemon's user may only read t.
type aclStand struct {
	t       *testing.T
	cluster *kfake.Cluster
	kafka   groupSide
}

var asAdmin = kgo.SASL(plain.Auth{User: "admin", Pass: "secret"}.AsMechanism())

func loginFlags(user string) []string {
	return []string{"--kafka-security-protocol", "SASL_PLAINTEXT", "--kafka-sasl-mechanism", "PLAIN", "--kafka-sasl-username", user, "--kafka-sasl-password", "secret"}
}

func newACLStand(t *testing.T) *aclStand {
	s := &aclStand{t: t, cluster: runKafka(t, freePort(t), "one", kfake.EnableSASL(), kfake.EnableACLs(),
		kfake.Superuser("PLAIN", "admin", "secret"), kfake.User("PLAIN", "daemon", "secret"))}
	s.kafka = s.at(s.cluster.ListenAddrs()[0])
	_, err := s.kafka.CreateTopics(testContext(t), 1, 1, nil, "t", "secret")
	require.NoError(t, err)
	producer := kafkaClient(t, s.kafka.addr, asAdmin)
	for range 20 {
		require.NoError(t, producer.ProduceSync(testContext(t), &kgo.Record{Topic: "t", Key: []byte("k")}).FirstErr())
	}
	s.allow(kadm.NewACLs().Clusters(), kadm.OpDescribe)
	s.allow(kadm.NewACLs().Topics("t"), kadm.OpRead)
	return s
}

func (s *aclStand) at(addr string) groupSide {
	return groupSide{kadm.NewClient(kafkaClient(s.t, addr, asAdmin)), s.t, addr}
}

func (s *aclStand) allow(resources *kadm.ACLBuilder, op kadm.ACLOperation) *kadm.ACLBuilder {
	acls := resources.Allow("User:daemon").AllowHosts("*").ResourcePatternType(kadm.ACLPatternLiteral).Operations(op)
	_, err := s.kafka.CreateACLs(testContext(s.t), acls)
	require.NoError(s.t, err)
	return acls
}

func (s *aclStand) serve(flags ...string) (*node, groupSide) {
	d := start(s.t, serveBeside(s.t, s.kafka.addr, slices.Concat(loginFlags("daemon"), []string{noInitialDelay}, flags)...)...)
	return d, s.at(d.Bootstrap)
}

func (d *node) awaitHome(group, home, reason string) {
	d.t.Helper()
	lab.Await(d.t, func(a *lab.Attempt) {
		g := d.group(group)
		require.Equal(a, home, g.Home, group)
		require.Contains(a, g.Reason, reason, group)
	})
}

func TestAGroupWithoutAProofPassesThroughUntilTheGrant(t *testing.T) {
	t.Parallel()
	s := newACLStand(t)
	s.allow(kadm.NewACLs().Groups("described", "described-assigns"), kadm.OpDescribe)
	s.allow(kadm.NewACLs().Groups("hidden"), kadm.OpRead)
	d, daemon := s.serve()
	groups := map[string][]kgo.Opt{"classic": nil, "described": nil, "consumer": {kgo.ServerSideBalancer()}}
	for group, options := range groups {
		s.kafka.commit(group, "t", 5)
		member, record := daemon.join(group, append(options, asAdmin)...)
		require.EqualValues(t, 5, record.Offset, group)
		require.NoError(t, member.CommitRecords(testContext(t), record))
		require.EqualValues(t, 6, s.kafka.offset(group), group)
		d.awaitHome(group, httpapi.HomeKafka, "lacks READ on the group "+group)
		member.Close()
	}
	for _, group := range []string{"assigns", "described-assigns"} {
		s.kafka.commit(group, "t", 5)
		require.EqualValues(t, 5, daemon.offset(group), group)
		daemon.commit(group, "t", 6)
		require.EqualValues(t, 6, s.kafka.offset(group), group)
		groups[group] = nil
	}
	daemon.commit("hidden", "secret", 0)
	d.awaitHome("hidden", httpapi.HomeKafka, "lacks READ on the topic")
	s.kafka.commit("deleted", "t", 5)
	daemon.remove("deleted")
	require.EqualValues(t, -1, s.kafka.offset("deleted"))

	s.allow(kadm.NewACLs().Groups("*"), kadm.OpRead)
	for group := range groups {
		d.logged(`"group": "` + group + `", "phase": "unguarded"`) // without a command, which would ask for the proof itself
		require.EqualValues(t, 6, daemon.offset(group), group)
	}
	d.awaitHome("hidden", httpapi.HomeKafka, "lacks READ on the topic")
	require.NotContains(t, d.Log.String(), `"group": "hidden", "phase": "taking-over"`)
}

func TestWhatNeedsTheDaemonIsToldTheMissingACL(t *testing.T) {
	t.Parallel()
	s := newACLStand(t)
	s.allow(kadm.NewACLs().Groups("described"), kadm.OpDescribe)
	d, daemon := s.serve()
	login := " " + strings.Join(loginFlags("admin"), " ")
	d.says(exitOK, "views create v --of t --factor 2"+login, "v")
	for _, group := range []string{"denied", "described"} {
		s.kafka.commit(group, "t", 5)
		missing := "the daemon's user lacks READ on the group " + group
		for range 2 { // before the group has a record of its home, and afterwards
			d.says(exitOK, "groups describe "+group, "^runs: +on Kafka: .*"+missing)
			d.says(map[string]int{"denied": exitFailed, "described": exitOK}[group], "lanes check "+group+login, "^note: withheld: .*"+missing)
			for _, command := range []string{
				"lanes enable GROUP", "keys park --group GROUP --topic t --key k", "views move --group GROUP --to v",
				"streams scale GROUP --factor 2 --yes",
				"groups import --group GROUP --execute --from " + s.kafka.addr,
			} {
				d.says(exitFailed, strings.Replace(command, "GROUP", group, 1)+login, missing)
			}
			daemon.commit(group, "t", 5)
		}
		_, err := daemon.FetchOffsetsForTopics(testContext(t), group, "t")
		require.NoError(t, err)
	}

	workers, err := worker.New(worker.Config{
		Brokers: []string{d.Bootstrap}, Group: "workers", Topics: []string{"t"}, Options: []kgo.Opt{asAdmin},
		Handler: func(context.Context, *kgo.Record) error { return nil }, Logger: slog.New(slog.DiscardHandler),
	})
	require.NoError(t, err)
	require.ErrorContains(t, workers.Run(testContext(t)), "lacks READ on the group workers")

	for group, options := range map[string][]kgo.Opt{"classic": nil, "consumer": {kgo.ServerSideBalancer()}} {
		reader := kafkaClient(t, d.Bootstrap, append(options, asAdmin, kgo.ConsumerGroup(group), kgo.ConsumeTopics("v"))...)
		require.ErrorIs(t, reader.PollFetches(testContext(t)).Err(), kerr.GroupAuthorizationFailed, group)
		d.logged("refused a client that needs the daemon.*lacks READ on the group " + group)
		reader.Close()
	}
	fetch := &kmsg.OffsetFetchRequest{Groups: []kmsg.OffsetFetchRequestGroup{{
		Group: "assigns", MemberEpoch: -1, Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: "v", Partitions: []int32{0}}},
	}}}
	fetched, _ := fetch.RequestWith(testContext(t), kafkaClient(t, d.Bootstrap, asAdmin))
	require.Equal(t, kerr.GroupAuthorizationFailed.Code, fetched.Groups[0].ErrorCode, "Kafka would say that it has no offset")
}

func TestTheProofThatEachSettingNeeds(t *testing.T) {
	t.Parallel()
	for flag, want := range map[string][2]string{
		"--adopt-offsets=auto":      {httpapi.HomeKafka, httpapi.HomeKafka},
		"--group-authorization=log": {httpapi.HomeKafka, httpapi.HomeKafka},
		"--mirror-offsets=false":    {httpapi.HomeKafka, httpapi.HomeDaemon},
		"--adopt-offsets=false":     {httpapi.HomeDaemon, httpapi.HomeDaemon},
	} {
		s := newACLStand(t)
		s.allow(kadm.NewACLs().Groups("described"), kadm.OpDescribe)
		d, daemon := s.serve(flag)
		for i, group := range []string{"denied", "described"} {
			daemon.commit(group, "t", 5)
			require.Equal(t, want[i], d.group(group).Home, "%s: %s", flag, group)
		}
	}
}

func TestAGroupGoesOnWhenItsACLIsRevoked(t *testing.T) {
	t.Parallel()
	s := newACLStand(t)
	granted := s.allow(kadm.NewACLs().Groups("g"), kadm.OpRead)
	d, daemon := s.serve()
	member, record := daemon.join("g", asAdmin)
	require.NoError(t, member.CommitRecords(testContext(t), record))
	s.kafka.await("g", 1)
	_, err := s.kafka.DeleteACLs(testContext(t), granted)
	require.NoError(t, err)
	d.awaitDescribed("g", `"unguarded".*lacks READ on the group g|lacks READ on the group g.*"unguarded"`)
	require.NoError(t, member.CommitRecords(testContext(t), member.PollRecords(testContext(t), 1).Records()...))
	member.Close()
	d.Kill()
	d.launch().serving()
	_, record = s.at(d.Bootstrap).join("g", asAdmin)
	require.EqualValues(t, 2, record.Offset)
}

func TestUnprovedGroupsCostOneRecordAndFewDenialsEach(t *testing.T) {
	t.Parallel()
	const groups = 300
	s := newACLStand(t)
	c := &testCluster{t: t, kafka: s.cluster}
	flags := slices.Concat(groupFlags, loginFlags("daemon"), []string{"--raft-heartbeat-timeout", heartbeat.String(), "--advertise-return-delay", "200ms"})
	for _, n := range lab.StartForTest(t, lab.Options{Nodes: 3, Bin: program(t), Kafka: s.kafka.addr, Args: flags, Stopped: true}).Nodes {
		c.nodes = append(c.nodes, watch(t, n))
	}
	c.start(1, 2, 3)
	leader := c.leader(1, 2, 3)
	var names []string
	for i := range groups {
		names = append(names, fmt.Sprint("g", i))
		s.kafka.commit(names[i], "t", 5)
	}
	requireOffsets := func(id int) {
		lab.Await(t, func(a *lab.Attempt) {
			for _, fetched := range s.at(c.node(id).Bootstrap).FetchManyOffsets(testContext(t), names...) {
				require.NoError(a, fetched.Err)
				o, _ := fetched.Fetched.Lookup("t", 0)
				require.EqualValues(t, 5, o.At, fetched.Group)
			}
		})
	}
	requireOffsets(leader%3 + 1)
	c.node(leader).awaitMetric(fmt.Sprint("groups_unproved ", groups))
	require.Equal(t, groups, strings.Count(c.node(leader).Log.String(), "the group changes its phase"))
	c.node(leader).Kill()
	next := c.node(c.leader(others(leader)...))
	next.awaitMetric(fmt.Sprint("groups_unproved ", groups))
	for _, id := range others(leader) {
		requireOffsets(id)
	}
	require.NotContains(t, next.Log.String(), "the group changes its phase")

	// Now only the daemon asks for these groups. A machine that polled would do so every other second.
	var asked atomic.Int64
	began := time.Now()
	s.cluster.ControlKey(int16(kmsg.FindCoordinator), func(req kmsg.Request) (kmsg.Response, error, bool) {
		for _, key := range req.(*kmsg.FindCoordinatorRequest).CoordinatorKeys {
			if slices.Contains(names, key) {
				asked.Add(1)
			}
		}
		return nil, nil, false
	})
	lab.Until(t, func() bool { return asked.Load() >= 5 })
	require.LessOrEqual(t, asked.Load(), int64(time.Since(began)/time.Second)+2)
}

func TestCheckFailsIfAProofWould(t *testing.T) {
	t.Parallel()
	s := newACLStand(t)
	d, _ := s.serve()
	check := func(code int, pattern string, flags ...string) {
		t.Helper()
		r := runCommand(t, nil, slices.Concat([]string{"check", "--transaction-version", "0"}, d.Args[1:], flags)...)
		require.Regexp(t, pattern, r.stdout)
		require.Equal(t, code, r.code, r.stdout)
	}
	check(exitFailed, "WRONG .*lacks READ on all groups.*--coordinate-groups")
	check(exitFailed, "WRONG .*lacks DESCRIBE on all groups", "--mirror-offsets=false")
	check(exitOK, "0 of", "--adopt-offsets=false")
	check(exitOK, "0 of", "--coordinate-groups=")

	some := "--coordinate-groups=billing|mail-.*"
	check(exitFailed, "lacks READ on the group billing; READ on the groups with the prefix mail-\\.", some)
	s.allow(kadm.NewACLs().Groups("billing"), kadm.OpRead)
	_, err := s.kafka.CreateACLs(testContext(t), kadm.NewACLs().Groups("mail-").Allow("User:daemon").ResourcePatternType(kadm.ACLPatternPrefixed).Operations(kadm.OpRead))
	require.NoError(t, err)
	s.kafka.commit("other", "t", 1)
	s.kafka.commit("mail-in", "t", 1)
	check(exitOK, `ok .*has READ on the groups .*\(1\)`, some)
	check(exitFailed, "lacks READ on the group other", some, "--lanes-groups=other")

	s.allow(kadm.NewACLs().Topics("secret"), kadm.OpDescribe)
	s.kafka.commit("mail-out", "secret", 0)
	check(exitFailed, "lacks READ on the topic secret, for the group mail-out", some)
	check(exitOK, "has DESCRIBE on the groups", some, "--mirror-offsets=false")
}
