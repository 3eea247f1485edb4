package rollout

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// In these rows something stands in the way of a takeover: a setting of the brokers, or an odd member that reads a topic of its own.

func TestOddMembers(t *testing.T) {
	rows := []row{{story: "producer-left-behind", app: plain(franz, eager), play: producerLeftBehind}}
	for _, library := range libraries {
		for _, protocol := range protocols {
			rows = append(rows, row{story: "slow-neighbour", app: plain(library, protocol), play: slowNeighbour})
		}
	}
	runRows(t, oneBroker, rows)
}

func TestBrokerSettings(t *testing.T) {
	app := plain(franz, eager)
	rows := []row{
		{story: "settings-full-group", app: app, play: fullGroup},
		{story: "settings-initial-delay", app: app, play: guardAfterInitialDelay, args: []string{"--mirror-offsets"}},
		{story: "settings-rolling-restart", app: app, play: changeRetention, daemons: 3},
	}
	for _, h := range []habit{
		{"short-session", 5 * time.Second, 0, "--group.min.session.timeout.ms=6000"},
		{"long-session", 35 * time.Minute, 0, "--group.max.session.timeout.ms=1800000"},
		{"metadata", sessionTimeout, 5000, "--offset.metadata.max.bytes=4096"},
	} {
		rows = append(rows, row{story: "settings-follow-" + h.name, app: app, play: h.isFollowed},
			row{story: "settings-refuse-" + h.name, app: app, play: h.isRefused, args: []string{h.flag}})
	}
	runRows(t, func(t *testing.T) testbed.Options {
		o := kafkaOptions(1)
		maps.Copy(o.Properties, map[string]string{
			"group.min.session.timeout.ms": "1000", "group.max.session.timeout.ms": "3600000", "offset.metadata.max.bytes": "8192",
			"group.max.size": fmt.Sprint(replicas + 2), "group.initial.rebalance.delay.ms": "17000",
		})
		return testbed.Options{Kafka: testbed.StartKafka(t, o)}
	}, rows)
}

func TestHiddenBrokerSettings(t *testing.T) {
	runRows(t, func(t *testing.T) testbed.Options {
		o := kafkaOptions(1)
		maps.Copy(o.Properties, map[string]string{"group.max.session.timeout.ms": "25000", "group.initial.rebalance.delay.ms": "17000"})
		cluster, authority := testbed.StartSecured(t, o, daemonUser, podUser)
		testbed.CreateACLs(t, cluster, kadm.NewACLs().Allow("User:"+daemonUser, "User:"+podUser).Groups("hidden-").Topics("t", "p").Operations(kadm.OpRead))
		return testbed.Options{Kafka: cluster, User: testbed.SuperUser, DaemonUser: daemonUser, Authority: authority}
	}, []row{
		{story: "hidden-session-limit", app: plain(franz, eager), play: thereAndBack},
		{story: "hidden-initial-delay", app: plain(franz, eager), play: guardAfterInitialDelay, args: []string{"--mirror-offsets"}},
	})
}

func (d *deployment) oddTopic() string { return d.Topic + "-odd" }

// beginWithOddMember starts the pods on Kafka, and an odd member that comes through the daemon.
func (d *deployment) beginWithOddMember(options ...kgo.Opt) *kgo.Client {
	d.CreateTopic(d.oddTopic(), testbed.Topic{})
	d.begin(kafka)
	client := d.addOddMember(options...)
	d.awaitWork()
	return client
}

func (d *deployment) addOddMember(options ...kgo.Opt) *kgo.Client {
	options = append(options, kgo.ConsumerGroup(d.group), kgo.ConsumeTopics(d.oddTopic()), kgo.DisableAutoCommit(), kgo.HeartbeatInterval(time.Second),
		kgo.RebalanceTimeout(10*time.Minute))
	if d.app.protocol == eager {
		options = append(options, kgo.Balancers(kgo.RangeBalancer(), kgo.RoundRobinBalancer(), kgo.StickyBalancer()))
	}
	client := testbed.NewClient(d.T, d.Daemons.Bootstrap(), options...)
	d.await("the odd member has joined", func(a *lab.Attempt) {
		_, generation := client.GroupMetadata()
		require.Positive(a, generation)
	})
	return client
}

// logged counts the daemons' lines about the group that contain a text.
func (d *deployment) logged(text string) int {
	return len(slices.DeleteFunc(d.DaemonEvents(d.group), func(e testbed.Event) bool { return !strings.Contains(e.Text, text) }))
}

func (d *deployment) awaitDescription(text string) {
	d.T.Helper()
	d.await("groups describe says: "+text, func(a *lab.Attempt) {
		out, _ := d.Cmd("groups", "describe", d.group, "--verbose").CombinedOutput()
		require.Contains(a, string(out), text)
	})
}

// requireStay requires that no takeover begins, and a reason.
func (d *deployment) requireStay(reason string) {
	d.T.Helper()
	lab.Pause(d.T.Context(), takeoverLimit/2)
	require.Zero(d.T, d.logged("taking-over"), "takeovers")
	d.awaitDescription(reason)
	d.awaitWork()
}

// slowNeighbour has a member that does not revoke until the pods have worked through two attempts.
func slowNeighbour(d *deployment) {
	busy, finish := context.WithCancel(d.T.Context())
	defer finish()
	if d.app.protocol == consumer {
		d.beginWithSlowConsumer(func() bool { return busy.Err() == nil })
	} else {
		d.beginWithOddMember(kgo.OnPartitionsRevoked(func(context.Context, *kgo.Client, map[string][]int32) {
			if busy.Err() == nil && d.logged("taking-over") > 0 {
				<-busy.Done()
			}
		}))
	}
	d.roll(daemon)
	d.await("the takeover is abandoned", func(a *lab.Attempt) { require.Positive(a, d.logged("tried again")) })
	d.awaitWork()
	d.awaitDescription("gives up its partitions first")
	lab.Pause(d.T.Context(), 2*defaultHeartbeat)
	d.awaitWork()
	finish()
	d.awaitHome(daemon)
	d.awaitWork()
	require.Equal(d.T, 1, d.logged("tried again"), "abandoned takeovers")
}

// beginWithSlowConsumer adds a member with the consumer protocol that revokes nothing while it is busy. It sends heartbeats meanwhile,
// as Java does; franz-go would lose its session.
func (d *deployment) beginWithSlowConsumer(isBusy func() bool) {
	d.CreateTopic(d.oddTopic(), testbed.Topic{})
	d.begin(kafka)
	client := testbed.NewClient(d.T, d.Daemons.Bootstrap())
	req := kmsg.ConsumerGroupHeartbeatRequest{
		Group: d.group, MemberID: "slow", RebalanceTimeoutMillis: 600_000, SubscribedTopicNames: []string{d.oddTopic()},
		Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}
	d.background.Go(func(ctx context.Context) {
		for await.Sleep(ctx, time.Second) {
			resp, err := req.RequestWith(d.T.Context(), client)
			if err == nil && resp.ErrorCode == kerr.UnknownMemberID.Code { // the home has changed
				req.MemberEpoch, req.Topics = 0, req.Topics[:0]
			}
			if err != nil || resp.ErrorCode != 0 {
				continue
			}
			req.MemberEpoch = resp.MemberEpoch
			if resp.Assignment == nil || len(req.Topics) > 0 && isBusy() {
				continue
			}
			req.Topics = req.Topics[:0]
			for _, t := range resp.Assignment.Topics {
				req.Topics = append(req.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: t.TopicID, Partitions: t.Partitions})
			}
		}
	})
}

// producerLeftBehind commits in transactions at Kafka's address, and later at the daemon's.
func producerLeftBehind(d *deployment) {
	odd := d.beginWithOddMember()
	var producer atomic.Pointer[kgo.Client]
	var committed atomic.Int64
	moveTo := func(s side) {
		producer.Store(testbed.NewClient(d.T, d.bootstrap(s), kgo.MaxVersions(kversion.V3_0_0())))
	}
	awaitCommit := func() {
		before := committed.Load()
		d.await("transactions commit", func(a *lab.Attempt) { require.Greater(a, committed.Load(), before+1) })
	}
	moveTo(kafka)
	d.background.Go(func(ctx context.Context) {
		for await.Sleep(ctx, 500*time.Millisecond) {
			if err := d.commitInTransaction(producer.Load(), odd, committed.Load()); err != nil {
				d.Note("producer", "%v", err)
			} else {
				committed.Add(1)
			}
		}
	})
	awaitCommit()
	d.roll(daemon)
	d.requireStay("transactional producer")
	awaitCommit()
	moveTo(daemon)
	d.awaitHome(daemon)
	d.awaitWork()
	awaitCommit()
}

func (d *deployment) commitInTransaction(producer, member *kgo.Client, offset int64) error {
	ctx := d.T.Context()
	id, err := (&kmsg.InitProducerIDRequest{TransactionalID: &d.group, TransactionTimeoutMillis: 10_000, ProducerID: -1, ProducerEpoch: -1}).RequestWith(ctx, producer)
	if err != nil {
		return err
	}
	add := kmsg.AddOffsetsToTxnRequest{TransactionalID: d.group, ProducerID: id.ProducerID, ProducerEpoch: id.ProducerEpoch, Group: d.group}
	if _, err := add.RequestWith(ctx, producer); err != nil {
		return err
	}
	stage := kmsg.TxnOffsetCommitRequest{
		TransactionalID: d.group, Group: d.group, ProducerID: id.ProducerID, ProducerEpoch: id.ProducerEpoch,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: d.oddTopic(), Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}}}},
	}
	stage.MemberID, stage.Generation = member.GroupMetadata()
	staged, err := stage.RequestWith(ctx, producer)
	if err != nil {
		return err
	}
	ended, err := (&kmsg.EndTxnRequest{TransactionalID: d.group, ProducerID: id.ProducerID, ProducerEpoch: id.ProducerEpoch, Commit: true}).RequestWith(ctx, producer)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(cmp.Or(id.ErrorCode, staged.Topics[0].Partitions[0].ErrorCode, ended.ErrorCode))
}

// A habit is one that the brokers allow, and a flag with Kafka's default forbids.
type habit struct {
	name     string
	session  time.Duration
	metadata int
	flag     string
}

// roll returns a function that waits for a commit of the odd member.
func (h habit) roll(d *deployment) (awaitCommit func()) {
	odd := d.beginWithOddMember(kgo.SessionTimeout(h.session))
	committer := testbed.NewClient(d.T, d.Daemons.Bootstrap(), kgo.MaxVersions(kversion.V3_0_0()))
	awaitCommit = func() {
		d.await("the odd member commits", func(a *lab.Attempt) {
			req := kmsg.OffsetCommitRequest{Group: d.group, Topics: []kmsg.OffsetCommitRequestTopic{{
				Topic: d.oddTopic(), Partitions: []kmsg.OffsetCommitRequestTopicPartition{{LeaderEpoch: -1, Metadata: new(strings.Repeat("m", h.metadata))}},
			}}}
			req.MemberID, req.Generation = odd.GroupMetadata()
			resp, err := req.RequestWith(d.T.Context(), committer)
			require.NoError(a, err)
			require.NoError(a, kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode))
		})
	}
	awaitCommit()
	d.roll(daemon)
	return awaitCommit
}

func (h habit) isFollowed(d *deployment) {
	awaitCommit := h.roll(d)
	d.awaitTakeover()
	awaitCommit()
}

func (h habit) isRefused(d *deployment) {
	awaitCommit := h.roll(d)
	flag, _, _ := strings.Cut(h.flag, "=")
	d.requireStay(flag)
	awaitCommit()
}

// fullGroup has as many members as the brokers allow when the takeover begins.
func fullGroup(d *deployment) {
	d.beginWithOddMember()
	d.replace(daemon)
	d.scale(daemon, replicas+1)
	d.stop(d.pods.Running[0])
	d.addOddMember()
	d.awaitTakeover()
	require.Equal(d.T, 1, d.logged("taking-over"), "takeovers")
}

// guardAfterInitialDelay needs a guard member in a group that is empty on Kafka.
func guardAfterInitialDelay(d *deployment) {
	d.begin(daemon)
	d.awaitDescription("daemon, guarded")
	d.roll(kafka)
	d.awaitHome(kafka)
}

// changeRetention restarts the daemons in turn with another setting, while the pods commit.
func changeRetention(d *deployment) {
	d.begin(daemon)
	require.NoError(d.T, d.Daemons.Roll(d.T.Context(), func(n *lab.Node) { n.Args = append(slices.Clone(n.Args), "--offsets.retention.minutes=43200") }))
	d.awaitWork()
}
