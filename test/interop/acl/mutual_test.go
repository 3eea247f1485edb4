package acl

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/testca"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// mutualPorts are the addresses at which users present a certificate instead of a password.
var mutualPorts = map[string]*testbed.Mutual{}

// mighty is a user of the daemons that may do more than most, so that a client with its rights would stand out.
var mighty = user{"mighty", []rule{transacts, {topic, "*", literal, kmsg.ACLOperationAll, false, ""}, {group, "*", literal, kmsg.ACLOperationAll, false, ""}}}

// TestMutualTLS compares the answers of the daemons with those of a listener that has only mutual TLS.
func TestMutualTLS(t *testing.T) {
	if testing.Short() {
		t.Skip("it needs a Kafka of its own; make interop-acl runs it")
	}
	all := append(slices.Clone(users), mighty)
	cluster, m := testbed.StartMutual(t, kafkaOptions(false), namesOf(all)...)
	k, b := populate(t, all, testbed.Options{Kafka: cluster, Daemons: 3, DaemonUser: mighty.name, Authority: m.Authority, Mutual: m})
	node, err := b.Daemons.Follower(t.Context(), 1)
	require.NoError(t, err)
	mutualPorts[k.Encrypted()], mutualPorts[node.Bootstrap] = m, m
	t.Cleanup(func() { clear(mutualPorts) })

	plain, through := newTarget(t, k.Encrypted(), k.ids), newTarget(t, node.Bootstrap, k.ids)
	for _, u := range users {
		compare(t, u.name, plain, through)
	}
	t.Logf("compared %d requests for each of %d users", len(questions), len(users))
	transactionWithLeastPermissions(t, through)
	consumerGroups(t, plain, through)
	streamsGroups(t, plain, through)
	regexFollowsACLs(t, through)
	viewFollowsACLs(b)
	revoked(t, k, node)
	pairsChange(b, node)
}

// viewFollowsACLs fetches records that the daemons have cached under their own principal.
func viewFollowsACLs(b *testbed.Bed) {
	const view = orders + ".x2"
	t := b.T
	b.Produce(b.Direct, []*kgo.Record{kgo.KeyStringRecord("k", "v")})
	b.Command(t, "views", "create", view, "--of", orders, "--factor", "2")
	b.AwaitPartitions(b.DaemonAdmin(), view, 2)
	brokers, err := b.DaemonAdmin().ListBrokers(t.Context())
	require.NoError(t, err)
	port := net.JoinHostPort(brokers[0].Host, fmt.Sprint(brokers[0].Port))
	mutualPorts[port] = b.Mutual
	code := func(addr, user, topic string) int16 {
		req, partition := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
		partition.PartitionMaxBytes = 1 << 20
		req.Version, req.Topics = 11, []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
		resp, err := as(t, addr, user).ask(req)
		require.NoError(t, err)
		return resp.(*kmsg.FetchResponse).Topics[0].Partitions[0].ErrorCode
	}
	await(t, "the view", func() bool { return code(port, super, view) == 0 })
	for _, u := range users {
		want := code(b.Kafka.Encrypted(), u.name, orders)
		require.Equal(t, want, code(port, u.name, orders), u.name)
		require.Equal(t, want, code(port, u.name, view), u.name)
	}
}

// pairsChange damages, replaces, removes and renews one user's pair while the daemons run.
func pairsChange(b *testbed.Bed, node *lab.Node) {
	t, m := b.T, b.Mutual
	served := func(user string) bool {
		c := as(t, node.Bootstrap, user)
		defer c.Close()
		_, err := c.ask(heartbeat(4, own)(nil))
		return err == nil
	}
	logged := func(text string) bool { return strings.Contains(node.Log.Tail(200), text) }
	check := func(ok bool, text string) {
		operator := m.Users[super]
		args := slices.Concat([]string{"check", "--check-tls-cert", operator.Cert, "--check-tls-key", operator.Key, "--check-transactional-id", transactionalID}, node.Args[1:])
		out, err := exec.CommandContext(t.Context(), node.Bin, args...).CombinedOutput()
		require.Equal(t, ok, err == nil, "%s", out)
		require.Contains(t, string(out), text)
	}
	open := as(t, node.Bootstrap, "reader")
	require.Equal(t, codeStranger, beat(t, open, own))
	require.False(t, served(mighty.name))
	await(t, "the reason", func() bool { return logged("names the daemon's own user") })

	require.NoError(t, os.Truncate(filepath.Join(m.Pairs, "reader", "user.crt"), 100))
	await(t, "the half-written pair", func() bool {
		require.True(t, served("reader"))
		return logged("cannot use a client's key pair")
	})
	check(false, "A client's key pair cannot be used")

	untrusted, err := testca.New(t.TempDir())
	require.NoError(t, err)
	m.Renew(t, "reader", untrusted)
	await(t, "Kafka's refusal", func() bool { return !served("reader") && logged("the broker did not accept the key pair") })
	require.True(t, served("describer"))
	check(false, `Clients with the subject "CN=reader" cannot reach broker 1`)

	require.NoError(t, os.RemoveAll(filepath.Join(m.Pairs, "reader")))
	await(t, "the daemon's refusal", func() bool { return !served("reader") && logged("no key pair in") })
	out, err := b.As("reader").Cmd("lanes", "list").CombinedOutput()
	require.Error(t, err)
	require.Contains(t, string(out), "no usable key pair")

	m.Renew(t, "reader", m.Authority)
	await(t, "the renewed pair", func() bool { return served("reader") })
	for _, c := range []*client{open, as(t, node.Bootstrap, "reader")} {
		require.Equal(t, codeStranger, beat(t, c, own))
		require.Equal(t, int16(refused), beat(t, c, other))
	}
	check(true, `Broker 1 accepts the key pair of "CN=reader"`)
	_, metrics, err := node.Get(t.Context(), "/metrics")
	require.NoError(t, err)
	require.Contains(t, string(metrics), `expiry_timestamp_seconds{file="`+m.Pairs+`"}`)
}
