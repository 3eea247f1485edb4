package acl

import (
	"context"
	"os/exec"
	"slices"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/testca"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// versionUsers are the daemon's possible users, and an application whose group and transactional id begin with "app-".
func versionUsers() []user {
	const ids = kmsg.ACLResourceTypeTransactionalId
	allow := func(kind kmsg.ACLResourceType, name string, op kmsg.ACLOperation) rule {
		return rule{kind: kind, name: name, pattern: literal, op: op}
	}
	forVersion1 := []rule{
		allow(topic, "*", kmsg.ACLOperationRead), allow(ids, "*", kmsg.ACLOperationDescribe), allow(group, "coordinatord", kmsg.ACLOperationDescribe),
	}
	readsACLs := allow(kmsg.ACLResourceTypeCluster, "kafka-cluster", kmsg.ACLOperationDescribe)
	adds := []rule{allow(ids, "*", kmsg.ACLOperationWrite), allow(group, "*", kmsg.ACLOperationRead)}
	all := slices.Concat(forVersion1, adds, []rule{readsACLs})
	return []user{
		{"least", forVersion1},
		{"listing", append(slices.Clip(forVersion1), readsACLs)},
		{"blind", slices.Concat(forVersion1, adds)},
		{"deniedid", append(slices.Clip(all), rule{kind: ids, name: "app-", pattern: prefix, op: kmsg.ACLOperationWrite, deny: true})},
		{"deniedgroup", append(slices.Clip(all), rule{kind: group, name: "app-deniedgroup", pattern: literal, op: kmsg.ACLOperationRead, deny: true})},
		{"entitled", all},
		{"app", []rule{
			allow(topic, "*", kmsg.ACLOperationAll),
			{kind: ids, name: "app-", pattern: prefix, op: kmsg.ACLOperationWrite},
			{kind: group, name: "app-", pattern: prefix, op: kmsg.ACLOperationRead},
		}},
	}
}

// versionBed is a daemon before a Kafka with SASL_SSL and ACLs.
type versionBed struct {
	*testbed.Bed
	authority *testca.Authority
}

func (b versionBed) client(options ...kgo.Opt) *kgo.Client {
	return testbed.NewClient(b.T, b.Daemons.Bootstrap(), append(options, testbed.Login("app"), kgo.DialTLSConfig(b.authority.Client()))...)
}

// offered returns the transaction.version of a daemon. ApiVersions needs no login.
func (b versionBed) offered(c require.TestingT, n *lab.Node) int16 {
	client := testbed.NewClient(b.T, n.Bootstrap, kgo.DialTLSConfig(b.authority.Client()))
	resp, err := (&kmsg.ApiVersionsRequest{ClientSoftwareName: "test", ClientSoftwareVersion: "1", NodeID: -1}).RequestWith(b.T.Context(), client.SeedBrokers()[0])
	require.NoError(c, err)
	i := slices.IndexFunc(resp.FinalizedFeatures, func(f kmsg.ApiVersionsResponseFinalizedFeature) bool { return f.Name == "transaction.version" })
	require.GreaterOrEqual(c, i, 0)
	return resp.FinalizedFeatures[i].MaxVersionLevel
}

// transacts has an application commit the topic's first record in a transaction.
func (b versionBed) transacts(name string) {
	t := b.T
	ctx, cancel := context.WithTimeout(t.Context(), testbed.Patience)
	defer cancel()
	require.NoError(t, b.Direct.ProduceSync(ctx, kgo.StringRecord("in")).FirstErr())
	session, err := kgo.NewGroupTransactSession(
		kgo.SeedBrokers(b.Daemons.Addrs()...), testbed.Login("app"), kgo.DialTLSConfig(b.authority.Client()),
		kgo.ConsumerGroup(name), kgo.ConsumeTopics(b.Topic), kgo.TransactionalID(name))
	require.NoError(t, err)
	defer session.Close()
	require.NoError(t, session.PollRecords(ctx, 1).Err())
	require.NoError(t, session.Begin())
	committed, err := session.End(ctx, kgo.TryCommit)
	require.NoError(t, err)
	require.True(t, committed)
	offsets, err := kadm.NewClient(b.client()).FetchOffsets(ctx, name)
	require.NoError(t, err)
	require.Equal(t, int64(1), offsets[b.Topic][0].At)
}

func TestTheBrokersTransactionVersionNeedsProof(t *testing.T) {
	if testing.Short() {
		t.Skip("it starts a broker of its own, and restarts it")
	}
	all := versionUsers()
	cluster, authority := testbed.StartSecured(t, kafkaOptions(false), namesOf(all)...)
	_, err := as(t, cluster.Bootstrap(), super).ask(acls(all))
	require.NoError(t, err)
	start := func(t *testing.T, o testbed.Options) versionBed {
		o.Kafka, o.Authority, o.User = cluster, authority, super
		o.Args = append(o.Args, "--adopt-offsets=false")              // or the groups that the daemon's user may not read would stay on Kafka
		if user := o.DaemonUser; user == "least" || user == "blind" { // the test bed would let a DaemonUser read the ACLs
			o.DaemonUser = ""
			o.Args = append(o.Args, "--assume-no-host-acls")
			o.Prepare = func(n *lab.Node) {
				n.SetArgs(lab.WithFlags(n.Args, "--kafka-sasl-username", user, "--kafka-sasl-password", user))
			}
		}
		return versionBed{testbed.Start(t, o), authority}
	}

	for _, c := range []struct {
		name, user, reason string
		args               []string
	}{
		{name: "least", user: "least", reason: "needs DESCRIBE on the cluster"},
		{name: "listing", user: "listing", reason: "needs WRITE on all transactional ids"},
		{name: "blind", user: "blind", reason: "needs DESCRIBE on the cluster"},
		{name: "deniedid", user: "deniedid", reason: `needs WRITE on all transactional ids, and is denied .{1,2}app-`},
		{name: "deniedgroup", user: "deniedgroup", reason: `needs READ on all groups, and is denied .{1,2}app-deniedgroup`},
		{name: "log", user: "entitled", reason: "could use the daemon's rights", args: []string{"--group-authorization=log"}},
		{name: "entitled", user: "entitled"},
		{name: "super", user: super},
	} {
		t.Run(c.name, func(t *testing.T) {
			b := start(t, testbed.Options{DaemonUser: c.user, Args: c.args})
			n := b.Daemons.Nodes[0]
			b.transacts("app-" + c.name)
			out, _ := exec.CommandContext(t.Context(), n.Bin, append([]string{"check"}, n.Args[1:]...)...).CombinedOutput()
			if c.reason == "" {
				b.Await("version 2", func(c *assert.CollectT) { require.Equal(c, int16(2), b.offered(c, n)) })
				require.Regexp(t, `ok +Transaction version: 2`, string(out))
				return
			}
			b.Await("the reason", func(a *assert.CollectT) {
				require.Regexp(a, "clients get transaction.version 1.*"+c.reason, n.Log.Tail(200))
			})
			require.Equal(t, int16(1), b.offered(t, n))
			require.Regexp(t, `note +Transaction version: 1.*`+c.reason, string(out))
		})
	}

	t.Run("a new right needs no restart", func(t *testing.T) {
		b := start(t, testbed.Options{DaemonUser: "blind", Daemons: 3})
		testbed.Allow(t, cluster, "blind", kmsg.ACLOperationDescribe, kmsg.ACLResourceTypeCluster, "kafka-cluster")
		require.EventuallyWithT(t, func(c *assert.CollectT) {
			for _, n := range b.Daemons.Nodes {
				require.Equal(c, int16(2), b.offered(c, n))
			}
		}, 2*testbed.Patience, time.Second)
		b.transacts("app-granted")
	})

	t.Run("nothing but a setting withdraws version 2", func(t *testing.T) {
		single, three := start(t, testbed.Options{DaemonUser: "entitled"}), start(t, testbed.Options{DaemonUser: "entitled", Daemons: 3})
		n := single.Daemons.Nodes[0]
		offers := func(b versionBed, want int16) {
			t.Helper()
			for _, n := range b.Daemons.Nodes {
				b.Await("the version", func(c *assert.CollectT) { require.Equal(c, want, b.offered(c, n)) })
			}
		}
		restart := func(args ...string) {
			t.Helper()
			require.NoError(t, single.Daemons.Roll(t.Context(), func(n *lab.Node) { n.SetArgs(lab.WithFlags(n.Args, args...)) }))
		}
		offers(single, 2)
		offers(three, 2)
		lost := user{"entitled", []rule{{kind: group, name: "other-", pattern: prefix, op: kmsg.ACLOperationRead, deny: true}}}
		_, err := as(t, cluster.Bootstrap(), super).ask(acls([]user{lost}))
		require.NoError(t, err)

		require.NoError(t, three.Daemons.Replace(t.Context(), three.Daemons.Nodes[2]))
		offers(three, 2)
		require.NoError(t, three.Daemons.Stop())

		restart()
		require.Equal(t, int16(2), single.offered(t, n))
		broker := cluster.Brokers()[0]
		require.NoError(t, broker.Stop(t.Context()))
		restart()
		require.Equal(t, int16(2), single.offered(t, n), "while Kafka is down")
		require.NoError(t, broker.Start(t.Context()))

		restart("--group-authorization", "off")
		offers(single, 1)
		restart("--group-authorization", "kafka")
		require.Equal(t, int16(1), single.offered(t, n))
		restart("--transaction-version", "2")
		require.Equal(t, int16(2), single.offered(t, n))
	})
}

// With allow.everyone.if.no.acl.found, the first ACL on a transactional id closes it to the daemon.
func TestMissingACLsAreNoProof(t *testing.T) {
	if testing.Short() {
		t.Skip("it starts a broker of its own")
	}
	cluster, authority := testbed.StartSecured(t, kafkaOptions(true), gateway, "app")
	b := versionBed{testbed.Start(t, testbed.Options{Kafka: cluster, Authority: authority, User: gateway}), authority}
	n := b.Daemons.Nodes[0]
	b.Await("the reason", func(a *assert.CollectT) {
		require.Regexp(a, "clients get transaction.version 1.*allow.everyone.if.no.acl.found", n.Log.Tail(200))
	})
	testbed.Allow(t, cluster, gateway, kmsg.ACLOperationDescribe, kmsg.ACLResourceTypeTransactionalId, "billing")
	testbed.Allow(t, cluster, "app", kmsg.ACLOperationWrite, kmsg.ACLResourceTypeTransactionalId, "billing")
	b.transacts("billing")
	require.Equal(t, int16(1), b.offered(t, n))
}
