// Package tokens has clients with nothing but a certificate use a real Kafka through the daemon, each with its own rights.
package tokens

import (
	"context"
	"crypto/tls"
	"maps"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/internal/test/lab"
	"github.com/coordinatord/coordinatord/internal/test/realkafka"
	"github.com/coordinatord/coordinatord/internal/test/testca"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"
)

const (
	patience = time.Minute
	admin    = "admin"
	gateway  = "gateway" // the daemon's own user
	topic    = "orders"
	group    = "billing"
)

// session is how long brokers take requests after a login.
const session = 6 * time.Second

// fixture is a Kafka with rules, and a daemon that asks clients for certificates.
type fixture struct {
	t     *testing.T
	kafka *realkafka.Cluster
	node  *lab.Node
	ca    *testca.Authority
}

func start(t *testing.T, brokers int, properties map[string]string) *fixture {
	t.Helper()
	if os.Getenv("COORDINATORD_KAFKA") == "" {
		t.Skip("set COORDINATORD_KAFKA=1 to start a real Kafka")
	}
	t.Setenv("COORDINATORD_KAFKA", "") // the daemon would take it for a setting
	require.NoError(t, os.Unsetenv("COORDINATORD_KAFKA"))
	all := map[string]string{
		"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users":           "User:" + admin + ";User:ANONYMOUS", // the brokers among themselves
	}
	maps.Copy(all, properties)
	kafka, err := realkafka.Start(t.Context(), realkafka.Options{
		Brokers: brokers, Heap: "512m", Properties: all,
		SASL: &realkafka.SASL{Users: map[string]string{admin: admin, gateway: gateway}},
	})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, kafka.Close()) })
	dir := t.TempDir()
	ca, err := testca.New(dir)
	require.NoError(t, err)
	files, err := ca.Issue("server")
	require.NoError(t, err)
	c := lab.StartForTest(t, lab.Options{
		Kafka: kafka.Bootstrap(), FirstBroker: 1, Nodes: 1,
		Args: []string{
			"--kafka-security-protocol", "SASL_PLAINTEXT", "--kafka-sasl-mechanism", "PLAIN", "--kafka-sasl-username", gateway, "--kafka-sasl-password", gateway,
			"--tls-cert", files.Cert, "--tls-key", files.Key, "--tls-client-auth", "required", "--tls-client-ca", ca.File,
			"--tls-client-principal", "certificate", "--tls-principal-mapping-rules", "RULE:^CN=(.*)$/$1/L", "--group.initial.rebalance.delay.ms", "0",
		},
	})
	return &fixture{t, kafka, c.Nodes[0], ca}
}

// admin is a client of Kafka itself that may do everything.
func (l *fixture) admin() *kgo.Client {
	return l.open(kgo.SeedBrokers(strings.Split(l.kafka.Bootstrap(), ",")...), kgo.SASL(plain.Auth{User: admin, Pass: admin}.AsMechanism()), kgo.DefaultProduceTopic(topic))
}

// client comes through the daemon with a certificate for a name.
func (l *fixture) client(name string, opts ...kgo.Opt) *kgo.Client {
	files, err := l.ca.IssueFor(name)
	require.NoError(l.t, err)
	pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	require.NoError(l.t, err)
	config := l.ca.Client()
	config.Certificates = []tls.Certificate{pair}
	return l.open(append(opts, kgo.SeedBrokers(l.node.Bootstrap), kgo.DialTLSConfig(config))...)
}

func (l *fixture) open(opts ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(opts...)
	require.NoError(l.t, err)
	l.t.Cleanup(c.Close)
	return c
}

// allow adds a rule of a user.
func (l *fixture) allow(user string, kind kmsg.ACLResourceType, name string, op kmsg.ACLOperation) {
	l.t.Helper()
	req := kmsg.NewPtrCreateACLsRequest()
	c := kmsg.NewCreateACLsRequestCreation()
	c.Principal, c.Host, c.Operation, c.PermissionType = "User:"+user, "*", op, kmsg.ACLPermissionTypeAllow
	c.ResourceType, c.ResourceName, c.ResourcePatternType = kind, name, kmsg.ACLResourcePatternTypeLiteral
	req.Creations = append(req.Creations, c)
	resp, err := req.RequestWith(l.t.Context(), l.admin())
	require.NoError(l.t, err)
	require.Zero(l.t, resp.Results[0].ErrorCode)
}

// closed has a client ask something, which ends its connection, and waits for the sentence in the daemon's log.
func (l *fixture) closed(name, sentence string) {
	l.t.Helper()
	ctx, cancel := context.WithTimeout(l.t.Context(), patience)
	defer cancel()
	c := l.client(name, kgo.RequestRetries(0))
	require.Error(l.t, c.Ping(ctx))
	require.NoError(l.t, ctx.Err())
	require.Eventually(l.t, func() bool { return strings.Contains(l.node.Log.Tail(200), sentence) }, patience, 10*time.Millisecond, sentence)
}

// TestCertificates: alice has rights, bob has none, and for carol the daemon gets no token.
func TestCertificates(t *testing.T) {
	l := start(t, 2, map[string]string{"delegation.token.secret.key": "secret", "listener.name.client.connections.max.reauth.ms": "6000"})
	ctx, cancel := context.WithTimeout(t.Context(), 2*patience)
	defer cancel()
	root := l.admin()
	_, err := kadm.NewClient(root).CreateTopic(ctx, 4, 2, nil, topic)
	require.NoError(t, err)
	l.allow(gateway, kmsg.ACLResourceTypeTopic, "*", kmsg.ACLOperationDescribe)
	for _, user := range []string{"alice", "bob"} {
		l.allow(gateway, kmsg.ACLResourceTypeUser, "User:"+user, kmsg.ACLOperationCreateTokens)
	}
	l.allow("alice", kmsg.ACLResourceTypeTopic, topic, kmsg.ACLOperationRead)
	l.allow("alice", kmsg.ACLResourceTypeGroup, group, kmsg.ACLOperationRead)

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
	l.allow(gateway, kmsg.ACLResourceTypeTopic, "*", kmsg.ACLOperationDescribe)
	l.allow(gateway, kmsg.ACLResourceTypeUser, "User:alice", kmsg.ACLOperationCreateTokens)
	l.closed("alice", "set delegation.token.secret.key")
}
