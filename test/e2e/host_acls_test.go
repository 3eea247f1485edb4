package e2e

import (
	"net"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/coordinatord/coordinatord/test/lab"
)

// TestACLsByHost follows the daemon's right to read the ACLs, and an ACL that denies a client at 127.0.0.2.
func TestACLsByHost(t *testing.T) {
	t.Parallel()
	kafka, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.EnableSASL(), kfake.EnableACLs(),
		kfake.Superuser("PLAIN", "admin", "secret"), kfake.User("PLAIN", "daemon", "secret"), kfake.User("PLAIN", "alice", "secret"))
	require.NoError(t, err)
	t.Cleanup(kafka.Close)
	login := func(user string) kgo.Opt { return kgo.SASL(plain.Auth{User: user, Pass: "secret"}.AsMechanism()) }
	admin := kadm.NewClient(kafkaClient(t, kafka.ListenAddrs()[0], login("admin")))
	args := slices.Concat([]string{
		"serve", "--data-dir", t.TempDir(), "--kafka-brokers", kafka.ListenAddrs()[0], "--kafka-security-protocol", "SASL_PLAINTEXT",
		"--kafka-sasl-mechanism", "PLAIN", "--kafka-sasl-username", "daemon", "--kafka-sasl-password", "secret",
	}, freePorts(t, 1).args())

	r := runCommand(t, nil, args...)
	require.Equal(t, exitFailed, r.code, r.stderr)
	require.Contains(t, r.stderr, "grant its user DESCRIBE on the cluster, or set --assume-no-host-acls")
	require.Equal(t, exitOK, start(t, append(args, "--assume-no-host-acls")...).terminate())

	mayRead := kadm.NewACLs().Allow("User:daemon").AllowHosts("*").Clusters().ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpDescribe)
	_, err = admin.CreateACLs(testContext(t), mayRead)
	require.NoError(t, err)
	d := start(t, args...)
	aliceAt := func(host string) *kgo.Client {
		dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(host)}}
		return kafkaClient(t, d.Bootstrap, login("alice"), kgo.Dialer(dialer.DialContext), kgo.RequestRetries(0))
	}
	ask := func(client *kgo.Client) error {
		_, err := kmsg.NewPtrMetadataRequest().RequestWith(testContext(t), client.SeedBrokers()[0])
		return err
	}
	denied, other := aliceAt("127.0.0.2"), aliceAt("127.0.0.1")
	require.NoError(t, ask(denied))

	deny := kadm.NewACLs().Deny("User:alice").DenyHosts("127.0.0.2").Topics("orders").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpRead)
	_, err = admin.CreateACLs(testContext(t), deny)
	require.NoError(t, err)
	lab.Await(t, func(a *lab.Attempt) { require.ErrorIs(a, ask(denied), kerr.SaslAuthenticationFailed) })
	d.logged("WARN.*closed a client's connection.*DENY User:alice READ on the TOPIC orders from 127.0.0.2")
	require.NoError(t, ask(other))

	// A client that is refused only for want of the daemon's own address must try again, not give up.
	monitor := kadm.NewACLs().Allow("User:*").AllowHosts("127.0.0.9").Topics("*").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpDescribe)
	_, err = admin.CreateACLs(testContext(t), monitor)
	require.NoError(t, err)
	lab.Await(t, func(a *lab.Attempt) {
		err := ask(aliceAt("127.0.0.1"))
		require.Error(a, err)
		require.NotErrorIs(t, err, kerr.SaslAuthenticationFailed)
	})
	d.logged("WARN.*closed a client's connection.*READ on the groups with the prefix coordinatord-address-")
	_, err = admin.DeleteACLs(testContext(t), monitor)
	require.NoError(t, err)
	lab.Await(t, func(a *lab.Attempt) { require.NoError(a, ask(other)) })

	_, err = admin.DeleteACLs(testContext(t), mayRead)
	require.NoError(t, err)
	d.logged("ERROR.*new clients are refused")
	require.NoError(t, ask(other), "it was admitted before")
	require.Error(t, ask(aliceAt("127.0.0.1")))
	_, err = admin.CreateACLs(testContext(t), mayRead)
	require.NoError(t, err)
	lab.Await(t, func(a *lab.Attempt) { require.NoError(a, ask(aliceAt("127.0.0.1"))) })
}

// Some authorizers decide by policies that are no ACLs, and fail when they are asked for a list.
func TestAnAuthorizerThatListsNoACLs(t *testing.T) {
	t.Parallel()
	kafka, err := kfake.NewCluster(kfake.NumBrokers(1))
	require.NoError(t, err)
	t.Cleanup(kafka.Close)
	kafka.ControlKey(kmsg.DescribeACLs.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		kafka.KeepControl()
		return &kmsg.DescribeACLsResponse{Version: req.GetVersion(), ErrorCode: kerr.UnknownServerError.Code}, nil, true
	})
	args := append([]string{"--data-dir", t.TempDir(), "--kafka-brokers", kafka.ListenAddrs()[0]}, freePorts(t, 1).args()...)
	for _, command := range []string{"serve", "check"} {
		r := runCommand(t, nil, append([]string{command}, args...)...)
		require.Equal(t, exitFailed, r.code)
		require.Contains(t, r.stdout+r.stderr, "set --assume-no-host-acls")
	}
}
