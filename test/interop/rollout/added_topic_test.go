package rollout

import (
	"context"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// A release adds a topic on which only the application has rights. The drivers read one topic, so its members run in this process.
func TestHiddenAddedTopic(t *testing.T) {
	var rows []row
	add := func(story string, play func(*release), protocols ...string) {
		for _, protocol := range protocols {
			rows = append(rows, row{story: "added-" + story, app: plain(franz, protocol), daemons: 1, play: func(d *deployment) { play(newRelease(d)) }})
		}
	}
	add("rolling", (*release).rolling, protocols...)
	add("lanes", (*release).withLanes, cooperative)
	add("recreate", (*release).recreate, eager, consumer)
	add("at-kafka", (*release).atKafka, eager, consumer)
	add("unreadable", (*release).visitedAcrossARestart, eager)
	runRows(t, func(t *testing.T) testbed.Options {
		cluster := testbed.StartWithACLs(t, kafkaOptions(1), daemonUser)
		testbed.CreateACLs(t, cluster, kadm.NewACLs().Allow("User:"+daemonUser).Groups("added-").Topics("t", "p").Operations(kadm.OpRead))
		return testbed.Options{Kafka: cluster, User: testbed.SuperUser, DaemonUser: daemonUser}
	}, rows)
}

// release has two topics of one partition.
type release struct {
	*deployment
	first, added string
	stopFirst    func() // ends the member of the former release

	lock          sync.Mutex
	written, read map[string][]int64 // offsets by topic
}

func newRelease(d *deployment) *release {
	r := &release{deployment: d, first: d.Topic + "-first", added: "added-" + d.Topic, written: map[string][]int64{}, read: map[string][]int64{}}
	d.CreateTopic(r.first, testbed.Topic{})
	d.CreateTopic(r.added, testbed.Topic{})
	r.write(r.added)
	r.stopFirst = r.member(daemon, r.first)
	r.flows(r.first)
	d.awaitHome(daemon)
	return r
}

// member starts one that commits each poll before it may rebalance.
func (r *release) member(s side, topics ...string) (stop func()) {
	options := []kgo.Opt{
		testbed.Login(testbed.SuperUser), kgo.ConsumerGroup(r.group), kgo.ConsumeTopics(topics...), kgo.BlockRebalanceOnPoll(),
		kgo.HeartbeatInterval(time.Second), kgo.FetchMaxWait(time.Second),
	}
	switch r.app.protocol {
	case eager: // like most clients, it names the topics of its offsets
		options = append(options, kgo.Balancers(kgo.RangeBalancer()), kgo.MaxVersions(kversion.V3_7_0()))
	case consumer:
		options = append(options, kgo.ServerSideBalancer())
	}
	client := testbed.NewClient(r.T, r.bootstrap(s), options...)
	ctx, cancel := context.WithCancel(r.T.Context())
	var polling sync.WaitGroup
	polling.Go(func() {
		for ctx.Err() == nil {
			records := client.PollFetches(ctx).Records()
			if err := client.CommitRecords(ctx, records...); err != nil {
				r.Note("member", "commit: %v", err)
			}
			r.keep(r.read, records)
			client.AllowRebalance()
		}
	})
	stop = sync.OnceFunc(func() {
		cancel()
		polling.Wait()
		client.Close()
	})
	r.T.Cleanup(stop)
	return stop
}

func (r *release) keep(offsets map[string][]int64, records []*kgo.Record) {
	r.lock.Lock()
	defer r.lock.Unlock()
	for _, record := range records {
		offsets[record.Topic] = append(offsets[record.Topic], record.Offset)
	}
}

func (r *release) write(topic string) {
	var records []*kgo.Record
	for key := range keys {
		records = append(records, &kgo.Record{Topic: topic, Key: []byte(strconv.Itoa(key))})
	}
	r.keep(r.written, r.Produce(r.Direct, records))
}

// flows writes to topics, and waits until each of their records was read exactly once.
func (r *release) flows(topics ...string) {
	r.T.Helper()
	for _, topic := range topics {
		r.write(topic)
		r.await(topic+" is read", func(a *lab.Attempt) {
			r.lock.Lock()
			defer r.lock.Unlock()
			require.Equal(a, r.written[topic], slices.Sorted(slices.Values(r.read[topic])))
		})
	}
}

// runsOnKafka expects the group at Kafka until the daemon's user may read the added topic.
func (r *release) runsOnKafka() {
	r.flows(r.added, r.first)
	r.awaitDescription("the daemon's user lacks")
	r.awaitHome(kafka)
	testbed.Allow(r.T, r.Kafka, daemonUser, kmsg.ACLOperationRead, kmsg.ACLResourceTypeTopic, r.added)
	r.awaitHome(daemon)
	r.flows(r.added, r.first)
}

func (r *release) rolling() {
	r.member(daemon, r.first, r.added)
	r.runsOnKafka()
}

func (r *release) withLanes() {
	r.Command(r.T, "lanes", "enable", r.group, testbed.OrderByKey)
	r.member(daemon, r.first)
	r.await("the partition is split", func(a *lab.Attempt) { require.Positive(a, r.Metric("coordinatord_lanes")) })
	r.flows(r.first)
	r.rolling()
}

func (r *release) stopAll() {
	r.stopFirst()
	r.awaitHome(kafka) // the guard member has left
}

func (r *release) recreate() {
	r.stopAll()
	r.rolling()
}

func (r *release) atKafka() {
	r.member(kafka, r.first, r.added)
	r.awaitHome(kafka)
	r.stopFirst()
	r.flows(r.added, r.first)
}

// visitedAcrossARestart has a consumer at Kafka that finds no offset of the added topic, and commits one that the group has not reached.
func (r *release) visitedAcrossARestart() {
	testbed.Allow(r.T, r.Kafka, daemonUser, kmsg.ACLOperationDescribe, kmsg.ACLResourceTypeTopic, r.added)
	r.stopAll()
	r.member(daemon, r.first, r.added)
	r.flows(r.added, r.first)
	visitor := r.Producer(kgo.ConsumerGroup(r.group), kgo.ConsumeTopics(r.added), kgo.DisableAutoCommit())
	require.NoError(r.T, visitor.PollFetches(r.T.Context()).Err())
	require.NoError(r.T, visitor.CommitRecords(r.T.Context(), &kgo.Record{Topic: r.added, Offset: 2*keys + 3, LeaderEpoch: -1}))
	r.awaitDescription("both-sides")
	r.killNode(r.Daemons.Nodes[0])
	r.restartNodes()
	r.awaitDescription("both-sides")
	require.Zero(r.T, r.logged("it has members on Kafka too"), "returns")
	visitor.Close()
	r.flows(r.added, r.first)
}
