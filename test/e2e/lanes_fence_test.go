package e2e

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/lab"
)

// sharedID is the client id of all consumers of these tests, which also share their host.
const sharedID = "shared"

// fencedTopic is the topic "fenced", of one partition.
type fencedTopic struct {
	t        *testing.T
	d        *node // serves the commands
	seeds    []string
	producer *kgo.Client
	id       [16]byte
	end      int64
}

func newFencedTopic(t *testing.T, kafka string, nodes ...*node) *fencedTopic {
	t.Helper()
	f := &fencedTopic{t: t, d: nodes[0], producer: kafkaClient(t, kafka)}
	for _, n := range nodes {
		f.seeds = append(f.seeds, n.Bootstrap)
	}
	created, err := kadm.NewClient(f.producer).CreateTopic(testContext(t), 1, 1, nil, "fenced")
	require.NoError(t, err)
	f.id = created.ID
	f.write(10)
	return f
}

func (f *fencedTopic) write(n int) {
	f.t.Helper()
	var records []*kgo.Record
	for range n {
		records = append(records, &kgo.Record{Topic: "fenced", Key: fmt.Append(nil, f.end)})
		f.end++
	}
	require.NoError(f.t, f.producer.ProduceSync(testContext(f.t), records...).FirstErr())
}

// fetch reports whether a reader gets any records of a lane.
func (f *fencedTopic) fetch(reader *kgo.Client, number int32, offset int64) bool {
	f.t.Helper()
	p, req := kmsg.NewFetchRequestTopicPartition(), kmsg.NewPtrFetchRequest()
	p.Partition, p.FetchOffset = number, offset
	p.PartitionMaxBytes = 1 << 20
	req.MinBytes, req.MaxWaitMillis = 1, 100
	req.Topics = []kmsg.FetchRequestTopic{{Topic: "fenced", TopicID: f.id, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	resp, err := req.RequestWith(testContext(f.t), seed{reader})
	require.NoError(f.t, err)
	return len(resp.Topics[0].Partitions[0].RecordBatches) > 0
}

// fencedGroup is two members on lanes.
type fencedGroup struct {
	*fencedTopic
	name    string
	members []*kgo.Client
	commits atomic.Bool // the members commit what they have polled

	mu      sync.Mutex
	polled  map[int64]int // how often, by offset
	lanes   [2]int32      // of each member's last record
	revoked int
}

func (f *fencedTopic) newGroup(name string) *fencedGroup {
	t := f.t
	t.Helper()
	g := &fencedGroup{fencedTopic: f, name: name, polled: make(map[int64]int)}
	g.commits.Store(true)
	require.Equal(t, exitOK, f.d.run("lanes", "enable", name).code)
	var running sync.WaitGroup
	for i := range 2 {
		member := kafkaClient(t, f.seeds[0], kgo.SeedBrokers(f.seeds...), kgo.ClientID(sharedID), kgo.ConsumerGroup(name), kgo.ConsumeTopics("fenced"),
			kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(), kgo.HeartbeatInterval(100*time.Millisecond),
			kgo.FetchMaxPartitionBytes(1), // a member prefetches little of a backlog
			kgo.OnPartitionsRevoked(func(_ context.Context, _ *kgo.Client, numbers map[string][]int32) {
				g.mu.Lock()
				defer g.mu.Unlock()
				g.revoked += len(numbers["fenced"])
			}))
		g.members = append(g.members, member)
		running.Go(func() { g.consume(i, member) })
	}
	t.Cleanup(running.Wait)
	lab.Await(t, func(a *lab.Attempt) {
		f.write(2) // the members fetch one record at a time, and on a busy machine more would leave them a backlog of minutes
		g.mu.Lock()
		defer g.mu.Unlock()
		require.True(a, g.lanes[0] > 0 && g.lanes[1] > 0, "both members read lanes")
	})
	return g
}

func (g *fencedGroup) consume(i int, member *kgo.Client) {
	for life := g.t.Context(); life.Err() == nil; member.AllowRebalance() {
		ctx, cancel := context.WithTimeout(life, 100*time.Millisecond)
		records := member.PollFetches(ctx).Records()
		cancel()
		g.mu.Lock()
		for _, r := range records {
			g.polled[r.Offset]++
			g.lanes[i] = r.Partition
		}
		g.mu.Unlock()
		if g.commits.Load() {
			_ = member.CommitUncommittedOffsets(life) // the next round repeats it
		}
	}
}

// awaitPolled waits until the members have had each record.
func (g *fencedGroup) awaitPolled() {
	g.t.Helper()
	lab.Await(g.t, func(a *lab.Attempt) {
		g.mu.Lock()
		defer g.mu.Unlock()
		require.Len(a, g.polled, int(g.end))
	})
}

// awaitCommitted waits until they have committed each record too.
func (g *fencedGroup) awaitCommitted() {
	g.t.Helper()
	g.commits.Store(true)
	g.awaitPolled()
	admin := kadm.NewClient(kafkaClient(g.t, g.seeds[0], kgo.SeedBrokers(g.seeds...)))
	lab.Await(g.t, func(a *lab.Attempt) {
		offsets, err := admin.FetchOffsets(testContext(g.t), g.name)
		require.NoError(a, err)
		require.Equal(a, g.end, offsets["fenced"][0].At)
	})
}

// runAhead has the members process records without a commit. It returns a function that counts the revocations and the repeats since.
func (g *fencedGroup) runAhead() (disturbed func() (revoked, repeated int)) {
	g.t.Helper()
	g.awaitCommitted()
	g.commits.Store(false)
	total := func() (revoked, repeated int) {
		g.mu.Lock()
		defer g.mu.Unlock()
		for _, n := range g.polled {
			repeated += n - 1
		}
		return g.revoked, repeated
	}
	revokedBefore, repeatedBefore := total()
	g.write(aheadRecords)
	g.awaitPolled()
	return func() (revoked, repeated int) {
		revoked, repeated = total()
		return revoked - revokedBefore, repeated - repeatedBefore
	}
}

const aheadRecords = 100

// requireLanes requires that the group is split, without a finding.
func (g *fencedGroup) requireLanes() {
	g.t.Helper()
	g.d.awaitOutput("lanes list", `^`+g.name+` +on +command +2 +1 +\d+ +-$`)
}

func TestAGracefulRestartKeepsTheMarksOfLanes(t *testing.T) {
	t.Parallel()
	kafka := runBrokers(t, freePorts(t, 1).brokers, "fenced").ListenAddrs()[0]
	d := start(t, serveBeside(t, kafka)...)
	g := newFencedTopic(t, kafka, d).newGroup("g")
	disturbed := g.runAhead()
	require.Zero(t, d.terminate())
	d.launch().serving()
	g.write(20)
	g.awaitCommitted()
	revoked, repeated := disturbed()
	require.Zero(t, revoked+repeated, "%d revoked, %d repeated", revoked, repeated)
	g.requireLanes()
}

func TestACrashGrantsLanesAgainAtTheirCommits(t *testing.T) {
	t.Parallel()
	kafka := runBrokers(t, freePorts(t, 1).brokers, "fenced").ListenAddrs()[0]
	d := start(t, serveBeside(t, kafka)...)
	g := newFencedTopic(t, kafka, d).newGroup("g")
	disturbed := g.runAhead()
	d.Kill()
	d.launch().serving()
	g.write(20)
	g.awaitCommitted()
	_, repeated := disturbed()
	require.NotZero(t, repeated)
	require.LessOrEqual(t, repeated, aheadRecords)
	d.logged(`lane granted again at its commit`)
	g.requireLanes()
}

func TestElectionsAndARollKeepTheMarksOfLanes(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 3)
	c.start(1, 2, 3)
	g := newFencedTopic(t, c.kafka.ListenAddrs()[0], c.nodes...).newGroup("g")
	for id := 1; id <= 3; id++ {
		disturbed := g.runAhead()
		c.transfer(id, id)
		require.Zero(t, c.node(id).terminate())
		c.start(id)
		g.write(20)
		g.awaitCommitted()
		revoked, repeated := disturbed()
		require.Zero(t, revoked+repeated, "node %d: %d revoked, %d repeated", id, revoked, repeated)
	}
	g.requireLanes()
}

// fallBehind pauses the members, and writes a backlog. It returns a lane of the first, and an offset near its end that it was not served.
func (g *fencedGroup) fallBehind() (number int32, ahead int64) {
	g.t.Helper()
	g.awaitCommitted()
	for _, member := range g.members {
		member.PauseFetchTopics("fenced")
	}
	for range 20 {
		g.write(20)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.lanes[0], g.end - 40
}

func (g *fencedGroup) resume() {
	for _, member := range g.members {
		member.ResumeFetchTopics("fenced")
	}
}

// A fetch names no group. The group that is behind must not be blamed for the fetches of the other, nor lose records by them.
func TestGroupsWithOneClientIDKeepTheirLanes(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 3)
	c.start(1, 2, 3)
	topic := newFencedTopic(t, c.kafka.ListenAddrs()[0], c.nodes...)
	groups := []*fencedGroup{topic.newGroup("a"), topic.newGroup("b")}
	for i, behind := range groups {
		behind.fallBehind()
		groups[1-i].awaitCommitted()
		behind.resume()
		behind.awaitCommitted()
	}
	for _, g := range groups {
		g.requireLanes()
	}
}

func TestAReaderWithoutAGroupEndsNoLanes(t *testing.T) {
	t.Parallel()
	d := startDev(t)
	g := newFencedTopic(t, upstreamOf(d), d).newGroup("g")
	number, ahead := g.fallBehind()
	reader := kafkaClient(t, d.Bootstrap, kgo.ClientID(sharedID))
	for began := time.Now(); time.Since(began) < 4*time.Second; { // a member's own fetch would have ended the lanes by then
		require.False(t, g.fetch(reader, number, ahead))
	}
	g.resume()
	g.awaitCommitted()
	lab.Await(t, func(a *lab.Attempt) {
		require.True(a, g.fetch(reader, number, ahead), "it is served once the member has been")
	})
	g.requireLanes()
}

func TestAFetchBeyondTheMarkEndsLanesInACluster(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 3)
	c.start(1, 2, 3)
	topic := newFencedTopic(t, c.kafka.ListenAddrs()[0], c.nodes...)
	groups := 0
	c.withoutElection(func(a *lab.Attempt) {
		groups++
		g := topic.newGroup(fmt.Sprint("g", groups))
		number, ahead := g.fallBehind()
		g.commits.Store(false)
		g.members[0].SetOffsets(map[string]map[int32]kgo.EpochOffset{"fenced": {number: {Epoch: -1, Offset: ahead}}})
		g.resume()
		g.awaitPolled()
		require.Regexp(a, `fetched lane \d+ of topic fenced at offset \d+, but was served it only up to`, g.d.run("lanes", "list").stdout)
		g.awaitCommitted()
	})
}
