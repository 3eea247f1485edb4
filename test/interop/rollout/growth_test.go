package rollout

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// In these rows a group gets partitions that a member at Kafka has, or could get. The drivers read one topic of a fixed size, so the members
// run in this process. They reset to the log's end, and each record must be handled exactly once.
func TestNewPartitions(t *testing.T) {
	var rows []row
	add := func(story string, play func(*growth), protocols ...string) {
		for _, protocol := range protocols {
			rows = append(rows, row{story: story, app: plain(franz, protocol), daemons: 1, play: func(d *deployment) { play(newGrowth(d)) }})
		}
	}
	add("grown-parked", func(g *growth) { g.park(); g.growAndStay(nil) }, cooperative, consumer)
	add("grown-viewing", func(g *growth) {
		g.readAView() // Kafka asks the guard member to revoke, and gives it nothing new meanwhile
		g.growAndStay(func(p place) bool { return p.partition == 0 || g.atKafka[p] })
	}, eager, consumer)
	add("grown-and-returned", (*growth).growAndReturn, consumer)
	add("created-viewing", (*growth).createAndStay, consumer)
	add("visitor-moves-in", (*growth).moveIn, eager, consumer)
	add("visitor-moves-into-lanes", func(g *growth) { g.park(); g.moveIn() }, cooperative)
	runRows(t, oneBroker, rows)
}

// place is a partition of a topic.
type place struct {
	topic     string
	partition int32
}

// growth is a group whose first topic begins with one partition.
type growth struct {
	*deployment
	first, second string
	topics        []string // of its members
	earliest      string   // a topic in which they reset to the start
	stopDaemons   func()   // ends its member on the daemon

	lock     sync.Mutex
	written  map[place]int
	handled  map[place]map[string]int // how often, by value
	atKafka  map[place]bool           // Kafka has ever assigned it to a member
	sequence int
}

func newGrowth(d *deployment) *growth {
	g := &growth{
		deployment: d, first: d.Topic + "-first", second: d.Topic + "-second", stopDaemons: func() {},
		written: map[place]int{}, handled: map[place]map[string]int{}, atKafka: map[place]bool{},
	}
	g.topics = []string{g.first}
	d.CreateTopic(g.first, testbed.Topic{})
	return g
}

// member starts one that commits each poll before it may rebalance. Its first partitions begin at their start, if they have no commit.
func (g *growth) member(s side, protocol string, topics ...string) (stop func()) {
	first := true
	options := []kgo.Opt{
		kgo.ConsumerGroup(g.group), kgo.ConsumeTopics(topics...), kgo.BlockRebalanceOnPoll(), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()),
		kgo.HeartbeatInterval(time.Second), kgo.FetchMaxWait(time.Second), kgo.MetadataMinAge(time.Second), kgo.MetadataMaxAge(time.Second),
		kgo.AdjustFetchOffsetsFn(func(_ context.Context, offsets map[string]map[int32]kgo.Offset) (map[string]map[int32]kgo.Offset, error) {
			g.lock.Lock()
			defer g.lock.Unlock()
			for topic, partitions := range offsets {
				for p, o := range partitions {
					g.atKafka[place{topic, p}] = g.atKafka[place{topic, p}] || s == kafka
					if o.EpochOffset().Offset < 0 && (topic == g.earliest || first && (s == kafka || topic == g.first && p == 0)) {
						partitions[p] = kgo.NewOffset().AtStart()
					}
				}
			}
			first = first && len(offsets) == 0
			return offsets, nil
		}),
	}
	switch protocol {
	case eager:
		options = append(options, kgo.Balancers(kgo.RangeBalancer()))
	case consumer:
		options = append(options, kgo.ServerSideBalancer())
	}
	client := testbed.NewClient(g.T, g.bootstrap(s), options...)
	ctx, cancel := context.WithCancel(g.T.Context())
	var polling sync.WaitGroup
	polling.Go(func() {
		for ctx.Err() == nil {
			records := client.PollFetches(ctx).Records()
			if err := client.CommitRecords(g.T.Context(), records...); err != nil {
				g.Note("member", "commit: %v", err)
			}
			g.handle(records)
			client.AllowRebalance()
		}
	})
	stop = sync.OnceFunc(func() {
		cancel()
		polling.Wait()
		client.Close()
	})
	g.T.Cleanup(stop)
	return stop
}

// handle takes the real partition from a record's value, since a lane has another number.
func (g *growth) handle(records []*kgo.Record) {
	g.lock.Lock()
	defer g.lock.Unlock()
	for _, r := range records {
		p := place{topic: r.Topic}
		_, _ = fmt.Sscan(string(r.Value), &p.partition)
		if g.handled[p] == nil {
			g.handled[p] = map[string]int{}
		}
		g.handled[p][string(r.Value)]++
	}
}

// write gives some records to each of the first partitions of a topic.
func (g *growth) write(topic string, partitions int32) {
	var records []*kgo.Record
	g.lock.Lock()
	for p := range partitions {
		for key := range 50 {
			g.sequence++
			g.written[place{topic, p}]++
			records = append(records, &kgo.Record{Topic: topic, Partition: p, Key: fmt.Append(nil, key), Value: fmt.Append(nil, p, " ", g.sequence)})
		}
	}
	g.lock.Unlock()
	g.Produce(g.Producer(kgo.RecordPartitioner(kgo.ManualPartitioner())), records)
}

// awaitHandled waits for all records of the partitions that due selects; nil: of all.
func (g *growth) awaitHandled(due func(place) bool) {
	g.T.Helper()
	g.await("the records are handled", func(a *lab.Attempt) {
		g.lock.Lock()
		defer g.lock.Unlock()
		for p, n := range g.written {
			if due == nil || due(p) {
				require.Equal(a, n, len(g.handled[p]), "records of %v", p) //nolint:testifylint // Len would print them all.
			}
		}
	})
}

// finish gives each partition further records, which an owner on the other side would have had to pass too.
func (g *growth) finish(topic string, partitions int32) {
	g.T.Helper()
	g.write(topic, partitions)
	g.awaitHandled(nil)
	g.lock.Lock()
	defer g.lock.Unlock()
	twice := 0
	for _, values := range g.handled {
		twice += len(slices.DeleteFunc(slices.Collect(maps.Values(values)), func(n int) bool { return n == 1 }))
	}
	assert.Zero(g.T, twice, "records that were handled twice")
	assert.Zero(g.T, g.logged("the mirror of a running group has stopped"))
}

func (g *growth) start() {
	g.stopDaemons()
	g.write(g.first, 1)
	g.stopDaemons = g.member(daemon, g.app.protocol, g.topics...)
	g.awaitHandled(nil)
	g.awaitGuardedNow()
}

// park makes a range group that cannot return. No record has the key.
func (g *growth) park() {
	g.Command(g.T, "lanes", "enable", g.group, testbed.OrderByKey)
	g.start()
	g.await("a key is parked", func(a *lab.Attempt) {
		g.Command(a, "keys", "park", "--group", g.group, "--topic", g.first, "--partition", "0", "--key", "none")
	})
}

// readAView makes a classic group or a consumer group that cannot return.
func (g *growth) readAView() {
	view := g.Topic + ".x2"
	g.await("the view exists", func(a *lab.Attempt) { g.Command(a, "views", "create", view, "--of", g.Topic, "--factor", "2") })
	g.topics = append(g.topics, view)
	g.start()
}

func (g *growth) addReader(topics ...string) (stop func()) {
	stop = g.member(kafka, consumer, topics...)
	g.awaitReason("waits at Kafka")
	return stop
}

func (g *growth) grow(partitions int32) {
	grown, err := g.Admin().UpdatePartitions(g.T.Context(), int(partitions), g.first)
	require.NoError(g.T, err)
	require.NoError(g.T, grown.Error())
	g.AwaitPartitions(g.Admin(), g.first, int(partitions))
}

// awaitReadAtKafka waits until the reader has partitions, and has handled their records.
func (g *growth) awaitReadAtKafka() {
	g.T.Helper()
	g.await("the reader has new partitions", func(a *lab.Attempt) {
		g.lock.Lock()
		defer g.lock.Unlock()
		require.Contains(a, slices.Collect(maps.Values(g.atKafka)), true)
	})
	g.awaitHandled(func(p place) bool { return g.atKafka[p] })
}

// growAndStay has a restart of the daemon while the reader waits. That then leaves, and the daemon's member goes on at its commits. read
// selects the partitions that have an owner before that; nil: all.
func (g *growth) growAndStay(read func(place) bool) {
	stopReader := g.addReader(g.first)
	g.grow(4)
	g.write(g.first, 4)
	g.awaitReadAtKafka()
	g.awaitHandled(read)
	require.NoError(g.T, g.Daemons.Nodes[0].Stop())
	g.restartNodes()
	g.awaitReason("waits at Kafka")
	g.write(g.first, 4)
	g.awaitHandled(read)
	stopReader()
	g.finish(g.first, 4)
}

// growAndReturn has a guard member that is asked to revoke, so Kafka gives it nothing new. Nobody reads its share until the return.
func (g *growth) growAndReturn() {
	g.grow(2)
	g.readAView()
	g.addReader(g.first)
	g.grow(6)
	g.write(g.first, 6)
	g.awaitReadAtKafka()
	g.awaitDescription("does not hold 4 new partitions")
	g.awaitHandled(func(p place) bool { return p.partition < 2 })
	g.stopDaemons()
	g.awaitHome(kafka)
	g.finish(g.first, 6)
}

// createAndStay has members that subscribe to a topic only once it exists, so the daemon cannot tell that all its records are new.
func (g *growth) createAndStay() {
	g.earliest = g.second
	g.topics = append(g.topics, g.second)
	g.readAView()
	stopReader := g.addReader(g.first, g.second)
	g.CreateTopic(g.second, testbed.Topic{Partitions: 4})
	g.write(g.second, 4)
	g.awaitReadAtKafka()
	stopReader()
	g.finish(g.second, 4)
}

// moveIn stops the second application at Kafka, and starts it on the daemon, which has adopted older offsets of its topic.
func (g *growth) moveIn() {
	g.CreateTopic(g.second, testbed.Topic{Partitions: 2})
	visit := func() {
		stop := g.member(kafka, g.app.protocol, g.second)
		g.finish(g.second, 2)
		g.finish(g.first, 1)
		stop()
	}
	g.start()
	visit()
	g.stopDaemons()
	g.await("the guard member has left", func(a *lab.Attempt) { require.NotContains(a, []string{"guarded", "returning"}, g.describe(a).Phase) })
	g.start()
	assertStayed := g.awaitGuardedNow()
	visit()
	g.write(g.second, 2)
	g.member(daemon, g.app.protocol, g.second)
	g.finish(g.second, 2)
	g.finish(g.first, 1)
	assertStayed()
}
