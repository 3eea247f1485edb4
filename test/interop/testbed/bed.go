package testbed

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/coordinatord/coordinatord/test/testca"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"
)

const (
	// Patience bounds the wait for any one event, on a busy machine.
	Patience = 2 * time.Minute
	// Interval is the pause between two looks at a condition.
	Interval = 200 * time.Millisecond
)

var topics atomic.Int32 // created so far

func newTopicName() string {
	if os.Getenv(realkafka.SharedVariable) != "" { // That broker has the topics of other packages.
		return fmt.Sprint("p", os.Getpid(), "t", topics.Add(1))
	}
	return fmt.Sprint("t", topics.Add(1))
}

// A Bed is a topic, and daemons beside its Kafka. They end with the test.
type Bed struct {
	T       *testing.T
	Kafka   *realkafka.Cluster
	Daemons *lab.Cluster
	Direct  *kgo.Client // of Kafka itself; it produces to Topic
	Topic   string
	End     int64   // behind the last record that Produce has written
	Mutual  *Mutual // see Options.Mutual

	user      string            // see Options.User
	authority *testca.Authority // see Options.Authority
}

// Options describes a bed; the zero value is valid.
type Options struct {
	Kafka    *realkafka.Cluster // instead of the shared one
	Via      string             // the address at which the daemons reach Kafka, if it is that of a [Proxy]
	Topic    Topic
	Producer []kgo.Opt // of Bed.Direct
	Daemons  int       // more than one are a cluster
	Args     []string  // of each daemon
	Racks    []string  // a cluster with one daemon in each
	User     string    // the daemons, commands and the bed's clients log in as this user; see [Login]

	Name       string          // of the topic; by default a new one
	Replicated bool            // even one daemon is a cluster
	Dir        string          // for the daemons' data and logs; by default a temporary one
	Faults     []lab.Fault     // for which the daemons are prepared
	Prepare    func(*lab.Node) // changes each daemon before its first start; may be nil
	DaemonUser string          // the daemons' user, if it is not User
	// Authority has signed Kafka's keystore. With it and User, the daemons use SASL_SSL on both sides.
	Authority *testca.Authority
	// Mutual makes the daemons, commands and DaemonAdmin use certificates instead of SASL. It needs Authority.
	Mutual *Mutual
}

// Topic describes a topic; the zero value is one partition with a replica on each broker.
type Topic struct {
	Partitions int32
	Replicas   []int32 // the brokers of the only partition
	Configs    map[string]string
}

// Start creates a topic and starts daemons.
func Start(t *testing.T, o Options) *Bed {
	t.Helper()
	return New(t, o).WithOtherDaemons(o)
}

// New creates a topic, and returns a bed without daemons.
func New(t *testing.T, o Options) *Bed {
	t.Helper()
	b := &Bed{T: t, Kafka: o.Kafka, user: o.User, authority: o.Authority, Mutual: o.Mutual}
	if b.Kafka == nil {
		b.Kafka = SharedKafka(t)
	}
	b.addTopic(o)
	return b
}

// WithOtherDaemons returns a bed with the same topic, and new daemons that know nothing of this bed's.
func (b *Bed) WithOtherDaemons(o Options) *Bed {
	b.T.Helper()
	other := *b
	other.startDaemons(o)
	return &other
}

// WithOtherTopic returns a bed of a subtest with the same daemons, and a new topic.
func (b *Bed) WithOtherTopic(t *testing.T, o Options) *Bed {
	t.Helper()
	other := *b
	other.T = t
	other.addTopic(o)
	return &other
}

// GroupID returns a group id that no bed with another topic has. Groups are mirrored to Kafka, so tests that shared an id there would
// meet each other's offsets and guard members, even with daemons of their own.
func (b *Bed) GroupID(name string) string { return b.Topic + "-" + name }

func (b *Bed) addTopic(o Options) {
	b.T.Helper()
	b.Topic = cmp.Or(o.Name, newTopicName())
	b.End = 0
	b.Direct = b.Producer(append(slices.Clone(o.Producer), kgo.DisableIdempotentWrite())...)
	b.CreateTopic(b.Topic, o.Topic)
}

func (b *Bed) startDaemons(o Options) {
	t := b.T
	t.Helper()
	if o.DaemonUser != "" {
		b.letReadACLs(o.DaemonUser)
	}
	daemons := lab.Options{
		Mode: lab.Single, Bin: Binary(), Kafka: cmp.Or(o.Via, b.Kafka.Bootstrap()), FirstBroker: b.Kafka.Brokers()[0].ID,
		Args: slices.Concat([]string{lab.NoInitialDelay}, o.Args, b.loginFlags(cmp.Or(o.DaemonUser, b.user))), Stopped: true, Faults: o.Faults, Dir: o.Dir,
	}
	if n := max(o.Daemons, len(o.Racks), 1); n > 1 || o.Replicated {
		daemons.Mode, daemons.Nodes = lab.Replicated, n
	}
	if b.authority != nil {
		files, err := b.authority.Issue("daemons-of-" + b.Topic)
		require.NoError(t, err)
		daemons.Kafka = b.Kafka.Encrypted()
		daemons.Args = append(daemons.Args, "--tls-cert", files.Cert, "--tls-key", files.Key)
	}
	if b.Mutual != nil {
		daemons.Args = append(daemons.Args, b.Mutual.daemonFlags()...)
	}
	b.Daemons = lab.StartForTest(t, daemons)
	for i, rack := range o.Racks {
		n := b.Daemons.Nodes[i]
		n.SetArgs(append(n.Args, "--rack", rack))
	}
	if o.Prepare != nil {
		for _, n := range b.Daemons.Nodes {
			o.Prepare(n)
		}
	}
	require.NoError(t, b.Daemons.Start(t.Context()))
	if o.Daemons > 1 {
		_, err := b.Daemons.Advertised(t.Context(), int32(daemons.FirstBroker))
		require.NoError(t, err)
	}
}

// Login makes a client log in by PLAIN, with the user's name as the password. Without a user it does nothing.
func Login(user string) kgo.Opt {
	if user == "" {
		return kgo.SASL()
	}
	return kgo.SASL(plain.Auth{User: user, Pass: user}.AsMechanism())
}

func (b *Bed) loginFlags(user string) []string {
	if user == "" {
		return nil
	}
	if b.Mutual != nil {
		return b.Mutual.loginFlags(user)
	}
	flags := []string{"--kafka-sasl-mechanism=PLAIN", "--kafka-sasl-username=" + user, "--kafka-sasl-password=" + user}
	if b.authority != nil {
		return append(flags, "--kafka-security-protocol=SASL_SSL", "--kafka-tls-ca="+b.authority.File)
	}
	return append(flags, "--kafka-security-protocol=SASL_PLAINTEXT")
}

// NewClient returns a client that ends with the test.
func NewClient(t *testing.T, bootstrap string, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(slices.Concat(options, []kgo.Opt{kgo.SeedBrokers(strings.Split(bootstrap, ",")...), kgo.MetadataMinAge(Interval)})...)
	require.NoError(t, err)
	t.Cleanup(client.Close)
	return client
}

// Producer returns a client of Kafka itself that produces to the topic. It bootstraps from the first broker, which no test stops for good.
func (b *Bed) Producer(options ...kgo.Opt) *kgo.Client {
	b.T.Helper()
	return NewClient(b.T, b.Kafka.Brokers()[0].Addr, append([]kgo.Opt{kgo.DefaultProduceTopic(b.Topic), kgo.UnknownTopicRetries(-1), Login(b.user)}, options...)...)
}

// Admin returns an admin client of Kafka itself.
func (b *Bed) Admin() *kadm.Client {
	admin := kadm.NewClient(b.Direct)
	admin.SetTimeoutMillis(int32(Patience.Milliseconds()))
	return admin
}

// DaemonAdmin returns a new admin client of the daemons.
func (b *Bed) DaemonAdmin() *kadm.Client {
	options := []kgo.Opt{Login(b.user)}
	if b.Mutual != nil {
		options = []kgo.Opt{kgo.DialTLSConfig(b.Mutual.Config(b.T, b.user))}
	} else if b.authority != nil {
		options = append(options, kgo.DialTLSConfig(b.authority.Client()))
	}
	return kadm.NewClient(NewClient(b.T, b.Daemons.Bootstrap(), options...))
}

// Await repeats a condition until it holds, and fails the test after [Patience].
func (b *Bed) Await(event string, condition func(*assert.CollectT)) {
	b.T.Helper()
	require.EventuallyWithT(b.T, condition, Patience, Interval, event)
}

// CreateTopic creates a topic at Kafka, and waits for its leaders.
func (b *Bed) CreateTopic(name string, spec Topic) {
	b.T.Helper()
	partitions := max(spec.Partitions, 1)
	topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: partitions, ReplicationFactor: -1} // realkafka's default: each broker
	if spec.Replicas != nil {
		topic.NumPartitions, topic.ReplicaAssignment = -1, []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: spec.Replicas}}
	}
	for name, value := range spec.Configs {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	req := kmsg.CreateTopicsRequest{TimeoutMillis: int32(Patience.Milliseconds()), Topics: []kmsg.CreateTopicsRequestTopic{topic}}
	resp, err := req.RequestWith(b.T.Context(), b.Direct)
	require.NoError(b.T, err)
	require.NoError(b.T, kerr.ErrorForCode(resp.Topics[0].ErrorCode))
	b.AwaitPartitions(b.Admin(), name, int(partitions))
}

// DeleteTopic deletes a topic at Kafka, and waits until no broker shows it. A client that learns the old id from a broker that is behind
// refuses a new topic of that name.
func (b *Bed) DeleteTopic(name string) {
	b.T.Helper()
	_, err := b.Admin().DeleteTopic(b.T.Context(), name)
	require.NoError(b.T, err)
	b.Await("no broker shows the topic", func(c *assert.CollectT) {
		cluster, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}).RequestWith(b.T.Context(), b.Direct)
		require.NoError(c, err)
		for _, broker := range cluster.Brokers {
			req := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}}
			resp, err := req.RequestWith(b.T.Context(), b.Direct.Broker(int(broker.NodeID)))
			require.NoError(c, err)
			require.Equal(c, kerr.UnknownTopicOrPartition.Code, resp.Topics[0].ErrorCode)
		}
	})
}

// AwaitPartitions waits until a client sees n partitions of a topic or a view, all with a leader.
func (b *Bed) AwaitPartitions(admin *kadm.Client, topic string, n int) {
	b.T.Helper()
	b.Await("the partitions have leaders", func(c *assert.CollectT) {
		ends, err := admin.ListEndOffsets(b.T.Context(), topic)
		require.NoError(c, err)
		require.NoError(c, ends.Error())
		require.Len(c, ends[topic], n)
	})
}

// Command runs a command of the daemon's binary against the daemons. A failure is reported to t.
func (b *Bed) Command(t require.TestingT, args ...string) {
	b.T.Helper()
	out, err := b.Cmd(args...).CombinedOutput()
	require.NoError(t, err, "%s", out)
}

// Cmd returns the process of [Bed.Command], which is not started.
func (b *Bed) Cmd(args ...string) *exec.Cmd {
	return exec.CommandContext(b.T.Context(), Binary(), slices.Concat(args, b.loginFlags(b.user), []string{"--bootstrap", b.Daemons.Bootstrap()})...)
}

// Get decodes a response of the leader's HTTP port.
func (b *Bed) Get(t require.TestingT, path string, into any) {
	leader, err := b.Daemons.Leader(b.T.Context())
	require.NoError(t, err)
	status, body, err := leader.Get(b.T.Context(), path)
	require.NoError(t, err)
	require.Equal(t, http.StatusOK, status, "%s", body)
	require.NoError(t, json.Unmarshal(body, into))
}

// Produce writes records with a client, and returns them with their offsets.
func (b *Bed) Produce(client *kgo.Client, records []*kgo.Record) []*kgo.Record {
	b.T.Helper()
	ctx, cancel := context.WithTimeout(b.T.Context(), Patience)
	defer cancel()
	require.NoError(b.T, client.ProduceSync(ctx, records...).FirstErr())
	b.End = records[len(records)-1].Offset + 1
	return records
}

// DeleteRecords moves the log start of partition 0, as retention does.
func (b *Bed) DeleteRecords(below int64) {
	b.T.Helper()
	var offsets kadm.Offsets
	offsets.AddOffset(b.Topic, 0, below, -1)
	deleted, err := b.Admin().DeleteRecords(b.T.Context(), offsets)
	require.NoError(b.T, err)
	require.NoError(b.T, deleted.Error())
}

// Metric returns the sum of a metric over the daemons that run.
func (b *Bed) Metric(name string) (sum int64) {
	b.T.Helper()
	for _, n := range b.Daemons.Nodes {
		if n.Running() {
			value, err := n.Metric(b.T.Context(), name)
			require.NoError(b.T, err)
			sum += int64(value)
		}
	}
	return sum
}
