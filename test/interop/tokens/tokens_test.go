// Package tokens has clients with nothing but a certificate use a real Kafka through the daemon, each with its own rights.
package tokens

import (
	"context"
	"crypto/tls"
	"strings"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/coordinatord/coordinatord/test/testca"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

const (
	patience = time.Minute
	gateway  = "gateway" // the daemon's own user
	topic    = "orders"
	group    = "billing"
)

// session is how long brokers take requests after a login.
const session = 6 * time.Second

func TestMain(m *testing.M) { testbed.Main(m, realkafka.Options{}) }

// fixture is a Kafka with rules, and a daemon that asks clients for certificates.
type fixture struct {
	*testbed.Bed
	ca *testca.Authority
}

func start(t *testing.T, brokers int, properties map[string]string) *fixture {
	t.Helper()
	ca, err := testca.New(t.TempDir())
	require.NoError(t, err)
	files, err := ca.Issue("server")
	require.NoError(t, err)
	return &fixture{ca: ca, Bed: testbed.Start(t, testbed.Options{
		Kafka: testbed.StartWithACLs(t, realkafka.Options{Brokers: brokers, Heap: "512m", Properties: properties}, gateway),
		Name:  topic, Topic: testbed.Topic{Partitions: 4}, User: testbed.SuperUser, DaemonUser: gateway, Replicated: true,
		Args: []string{
			"--tls-cert", files.Cert, "--tls-key", files.Key, "--tls-client-auth", "required", "--tls-client-ca", ca.File,
			"--tls-client-principal", "certificate", "--tls-principal-mapping-rules", "RULE:^CN=(.*)$/$1/L",
		},
	})}
}

// client comes through the daemon with a certificate for a name.
func (l *fixture) client(name string, opts ...kgo.Opt) *kgo.Client {
	files, err := l.ca.IssueFor(name)
	require.NoError(l.T, err)
	pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	require.NoError(l.T, err)
	config := l.ca.Client()
	config.Certificates = []tls.Certificate{pair}
	return testbed.NewClient(l.T, l.Daemons.Bootstrap(), append(opts, kgo.DialTLSConfig(config))...)
}

// closed has a client ask something, which ends its connection, and waits for the sentence in the daemon's log.
func (l *fixture) closed(name, sentence string) {
	l.T.Helper()
	ctx, cancel := context.WithTimeout(l.T.Context(), patience)
	defer cancel()
	c := l.client(name, kgo.RequestRetries(0))
	require.Error(l.T, c.Ping(ctx))
	require.NoError(l.T, ctx.Err())
	require.Eventually(l.T, func() bool { return strings.Contains(l.Daemons.Nodes[0].Log.Tail(200), sentence) }, patience, 10*time.Millisecond, sentence)
}

// TestCertificates: alice has rights, bob has none, and for carol the daemon gets no token.
func TestCertificates(t *testing.T) {
	l := start(t, 2, map[string]string{"delegation.token.secret.key": "secret", "listener.name.client.connections.max.reauth.ms": "6000"})
	ctx, cancel := context.WithTimeout(t.Context(), 2*patience)
	defer cancel()
	root := l.Producer()
	testbed.Allow(t, l.Kafka, gateway, kmsg.ACLOperationRead, kmsg.ACLResourceTypeTopic, "*")
	testbed.Allow(t, l.Kafka, gateway, kmsg.ACLOperationRead, kmsg.ACLResourceTypeGroup, "*")
	for _, user := range []string{"alice", "bob"} {
		testbed.Allow(t, l.Kafka, gateway, kmsg.ACLOperationCreateTokens, kmsg.ACLResourceTypeUser, "User:"+user)
	}
	testbed.Allow(t, l.Kafka, "alice", kmsg.ACLOperationRead, kmsg.ACLResourceTypeTopic, topic)
	testbed.Allow(t, l.Kafka, "alice", kmsg.ACLOperationRead, kmsg.ACLResourceTypeGroup, group)

	alice := l.client("Alice", kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.DisableAutoCommit())
	// Longer than two sessions at the brokers. The client does not see these sessions.
	n := 0
	for begin := time.Now(); time.Since(begin) < 2*session+session/2; n++ {
		require.NoError(t, root.ProduceSync(ctx, kgo.StringRecord("x")).FirstErr())
		fetches := alice.PollFetches(ctx)
		require.NoError(t, fetches.Err())
		require.Equal(t, 1, fetches.NumRecords())
		require.NoError(t, alice.CommitUncommittedOffsets(ctx))
	}
	offsets, err := kadm.NewClient(l.client("alice")).FetchOffsets(ctx, group)
	require.NoError(t, err)
	committed := 0
	offsets.Each(func(o kadm.OffsetResponse) { committed += int(o.At) })
	require.Equal(t, n, committed)

	bob := l.client("bob")
	_, err = kadm.NewClient(bob).FetchOffsets(ctx, group)
	require.ErrorIs(t, err, kerr.GroupAuthorizationFailed)
	beat := kmsg.NewPtrHeartbeatRequest()
	beat.Group = group
	resp, err := bob.SeedBrokers()[0].Request(ctx, beat)
	require.NoError(t, err)
	require.Equal(t, kerr.GroupAuthorizationFailed.Code, resp.(*kmsg.HeartbeatResponse).ErrorCode)
	_, err = kadm.NewClient(bob).ListTopics(ctx, topic)
	require.ErrorIs(t, err, kerr.TopicAuthorizationFailed)

	l.closed("carol", "lacks an ACL for CREATE_TOKENS on the resource User:carol")
}

// TestBrokersWithoutTokens: the log names their setting.
func TestBrokersWithoutTokens(t *testing.T) {
	l := start(t, 1, nil)
	testbed.Allow(t, l.Kafka, gateway, kmsg.ACLOperationDescribe, kmsg.ACLResourceTypeTopic, "*")
	testbed.Allow(t, l.Kafka, gateway, kmsg.ACLOperationCreateTokens, kmsg.ACLResourceTypeUser, "User:alice")
	l.closed("alice", "set delegation.token.secret.key")
}
