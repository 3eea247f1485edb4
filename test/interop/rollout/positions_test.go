package rollout

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// The group of these rows resets to the log end. Partition 1 begins with old records, and has no commit.
const (
	oldRecords = 20
	newRecords = 50
)

func TestPositions(t *testing.T) {
	o := testbed.Options{Topic: testbed.Topic{Partitions: 2}, Producer: []kgo.Opt{kgo.RecordPartitioner(kgo.ManualPartitioner())}}
	var shared *testbed.Bed
	for _, c := range []struct {
		story, protocol string
		play            func(*quietGroup)
	}{
		{"namesake", eager, takeoverBesideANamesake},
		{"namesake", consumer, takeoverBesideANamesake},
		{"namesake-in-doubt", cooperative, takeoverInDoubt},
		{"live-feed", eager, liveFeedRestarts},
		{"live-feed-returns", cooperative, liveFeedReturns},
		{"live-feed-returns", consumer, liveFeedReturns},
		{"return-after-restart", cooperative, returnAfterRestart},
		{"return-with-a-daemon-down", cooperative, returnWithADaemonDown},
		{"park-after-restart", eager, parkAfterRestart},
		{"resumes-after", cooperative, resumesAfterInHandOvers},
		{"paused", eager, pausedBesideANamesake},
		{"first-commit", eager, firstCommitMeetsEndOfPin},
	} {
		r := row{story: c.story, app: plain(franz, c.protocol), quick: c.story == "namesake" || c.story == "live-feed"}
		if !r.selected() {
			continue
		}
		if shared == nil {
			shared = testbed.Start(t, o)
		}
		t.Run(r.name(), func(t *testing.T) {
			t.Parallel()
			g := &quietGroup{name: r.name(), protocol: c.protocol}
			switch c.story {
			case "return-after-restart", "park-after-restart":
				g.Bed = testbed.Start(t, o)
			case "return-with-a-daemon-down":
				cluster := o
				cluster.Daemons = 3
				g.Bed = testbed.Start(t, cluster)
			default:
				g.Bed = shared.WithOtherTopic(t, o)
			}
			g.write(oldRecords)
			c.play(g)
		})
	}
}

// A quietGroup has members that never commit.
type quietGroup struct {
	*testbed.Bed
	name, protocol string
	options        []kgo.Opt         // override those of the members
	onClient       func(*kgo.Client) // sees each new client; may be nil

	mu       sync.Mutex
	end      int64   // of partition 1
	handled  []int64 // its offsets, in the order of their delivery
	owned    bool    // a member has begun it
	onRevoke func()  // runs once, when a member next gives it up
}

func (g *quietGroup) locked(f func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	f()
}

func (g *quietGroup) write(n int) {
	records := make([]*kgo.Record, n)
	for i := range records {
		records[i] = &kgo.Record{Partition: 1, Key: fmt.Append(nil, i)}
	}
	g.Produce(g.Direct, records)
	g.locked(func() { g.end += int64(n) })
}

// start adds a member, and returns the function that stops it.
func (g *quietGroup) start(bootstrap string) (stop func()) {
	follow := func(owned bool) func(context.Context, *kgo.Client, map[string][]int32) {
		return func(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
			if slices.Contains(partitions[g.Topic], 1) {
				g.setOwned(owned)
			}
		}
	}
	options := []kgo.Opt{
		kgo.SeedBrokers(bootstrap), kgo.ConsumerGroup(g.name), kgo.ConsumeTopics(g.Topic), kgo.DisableAutoCommit(),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()), kgo.HeartbeatInterval(time.Second), kgo.FetchMaxWait(500 * time.Millisecond),
		kgo.OnPartitionsAssigned(follow(true)), kgo.OnPartitionsRevoked(follow(false)),
	}
	switch g.protocol {
	case eager:
		options = append(options, kgo.Balancers(kgo.RangeBalancer()))
	case consumer:
		options = append(options, kgo.ServerSideBalancer())
	}
	return g.consume(append(options, g.options...), func(r *kgo.Record) {
		if r.Partition == 1 {
			g.locked(func() { g.handled = append(g.handled, r.Offset) })
		}
	})
}

func (g *quietGroup) setOwned(owned bool) {
	var hook func()
	g.locked(func() {
		g.owned = owned
		if !owned {
			hook, g.onRevoke = g.onRevoke, nil
		}
	})
	if hook != nil && g.T.Context().Err() == nil {
		hook()
	}
}

func (g *quietGroup) consume(options []kgo.Opt, handle func(*kgo.Record)) (stop func()) {
	client, err := kgo.NewClient(options...)
	require.NoError(g.T, err)
	if g.onClient != nil {
		g.onClient(client)
	}
	var polling sync.WaitGroup
	polling.Go(func() {
		for closed := false; !closed; {
			fetches := client.PollFetches(context.Background())
			fetches.EachRecord(handle)
			closed = fetches.IsClientClosed()
		}
	})
	stop = sync.OnceFunc(func() {
		client.Close()
		polling.Wait()
	})
	g.T.Cleanup(stop)
	return stop
}

// startNamesake starts another group with the same client id.
func (g *quietGroup) startNamesake(from kgo.Offset) {
	g.consume([]kgo.Opt{kgo.SeedBrokers(g.Daemons.Bootstrap()), kgo.ConsumerGroup(g.name + "-other"), kgo.ConsumeTopics(g.Topic), kgo.ConsumeResetOffset(from)},
		func(*kgo.Record) {})
	g.awaitDescribed(g.name+"-other", "Stable")
}

func (g *quietGroup) awaitDescribed(group, pattern string) {
	g.Await("the group shows "+pattern, func(c *assert.CollectT) {
		var described map[string]any
		g.Get(c, "/v1/groups/"+group, &described)
		require.Regexp(c, pattern, fmt.Sprint(described))
	})
}

func (g *quietGroup) awaitOwner() {
	g.Await("the partition has an owner", func(c *assert.CollectT) { g.locked(func() { require.True(c, g.owned) }) })
}

// commitFirst gives Kafka's group a commit of partition 0.
func (g *quietGroup) commitFirst() {
	var offsets kadm.Offsets
	offsets.AddOffset(g.Topic, 0, 0, -1)
	g.Await("the group has an offset", func(c *assert.CollectT) {
		require.NoError(c, g.Admin().CommitAllOffsets(g.T.Context(), g.name, offsets))
	})
}

// roll replaces a member on Kafka by one that comes through the daemon, and returns before the takeover.
func (g *quietGroup) roll() (stop func()) {
	stopOld := g.start(g.Kafka.Bootstrap())
	g.awaitOwner()
	stop = g.start(g.Daemons.Bootstrap())
	g.awaitDescribed(g.name, "1 of its 2 members")
	stopOld()
	g.awaitDescribed(g.name, "the takeover waits")
	g.Await("Kafka's group is stable", func(c *assert.CollectT) {
		listed, err := g.Admin().ListGroups(g.T.Context(), "Stable")
		require.NoError(c, err)
		require.Contains(c, listed, g.name)
	})
	g.awaitOwner()
	return stop
}

// firstHandled writes records until one is delivered, and returns the offset of the first delivery since the last call.
func (g *quietGroup) firstHandled() (offset int64) {
	g.Await("a record is delivered", func(c *assert.CollectT) {
		g.write(1)
		g.locked(func() { require.NotEmpty(c, g.handled) })
	})
	g.Await("the last record is delivered", func(c *assert.CollectT) { g.locked(func() { require.Contains(c, g.handled, g.end-1) }) })
	g.locked(func() { offset, g.handled = g.handled[0], nil })
	return offset
}

// resumptionAfter returns where the partition goes on after the revocation that an action causes, during which records arrive.
func (g *quietGroup) resumptionAfter(action func()) int64 {
	var written atomic.Bool
	g.locked(func() {
		g.onRevoke = func() {
			g.write(newRecords)
			g.locked(func() { g.handled = nil })
			written.Store(true)
		}
	})
	action()
	g.Await("the partition is revoked", func(c *assert.CollectT) { require.True(c, written.Load()) })
	return g.firstHandled()
}

// requireStartAtEnd starts a stopped group, behind some records.
func (g *quietGroup) requireStartAtEnd(bootstrap string) {
	g.write(newRecords)
	var end int64
	g.locked(func() { end, g.handled = g.end, nil })
	defer g.start(bootstrap)()
	require.GreaterOrEqual(g.T, g.firstHandled(), end, "the start replays records")
}

func (g *quietGroup) awaitNoOffsetAtKafka() {
	g.Await("Kafka has no offset of the partition", func(c *assert.CollectT) {
		offsets, err := g.Admin().FetchOffsets(g.T.Context(), g.name)
		require.NoError(c, err)
		if o, ok := offsets.Lookup(g.Topic, 1); ok {
			require.Negative(c, o.At)
		}
	})
}

func takeoverBesideANamesake(g *quietGroup) {
	g.commitFirst()
	g.startNamesake(kgo.NewOffset().AtEnd())
	g.roll()
	require.EqualValues(g.T, oldRecords, g.resumptionAfter(func() { g.awaitDescribed(g.name, "phase:guarded") }))
}

func takeoverInDoubt(g *quietGroup) {
	g.commitFirst()
	g.startNamesake(kgo.NewOffset().AtStart())
	g.roll()
	g.awaitDescribed(g.name, "the takeover waits for a commit of "+g.Topic+"-1.*same client id")
	require.EqualValues(g.T, oldRecords, g.firstHandled())
}

func liveFeedRestarts(g *quietGroup) {
	stop := g.roll()
	require.EqualValues(g.T, oldRecords, g.resumptionAfter(func() { g.awaitDescribed(g.name, "phase:guarded") }))
	stop()
	g.requireStartAtEnd(g.Daemons.Bootstrap())
	g.requireStartAtEnd(g.Kafka.Bootstrap())
}

func liveFeedReturns(g *quietGroup) {
	stopOld := g.roll()
	require.EqualValues(g.T, oldRecords, g.resumptionAfter(func() { g.awaitDescribed(g.name, "phase:guarded") }))
	var stop func()
	var read int64
	g.locked(func() { read = g.end })
	require.GreaterOrEqual(g.T, g.resumptionAfter(func() { stop = g.start(g.Kafka.Bootstrap()) }), read, "the return replays the feed")
	stopOld()
	g.awaitNoOffsetAtKafka()
	stop()
	g.requireStartAtEnd(g.Kafka.Bootstrap())
}

// runAcrossRestart starts a member, and returns its start once a daemon leads that has not seen its first fetch.
func (g *quietGroup) runAcrossRestart() (began int64) {
	g.commitFirst()
	g.start(g.Daemons.Bootstrap())
	began = g.firstHandled()
	lab.Pause(g.T.Context(), 5*time.Second) // several inspections; nothing shows them
	g.Daemons.Kill()
	require.NoError(g.T, g.Daemons.Start(g.T.Context()))
	g.firstHandled()
	return began
}

func returnAfterRestart(g *quietGroup) {
	began := g.runAcrossRestart()
	require.Equal(g.T, began, g.resumptionAfter(func() { g.start(g.Kafka.Bootstrap()) }))
}

// returnWithADaemonDown has a member begin after one of three daemons has died, which thus cannot have had its first fetch.
func returnWithADaemonDown(g *quietGroup) {
	g.commitFirst()
	leader, err := g.Daemons.Leader(g.T.Context())
	require.NoError(g.T, err)
	g.Daemons.Kill(g.Daemons.Others(leader)[0])
	g.Await("a running daemon is advertised", func(c *assert.CollectT) {
		advertised, err := g.Daemons.Advertised(g.T.Context(), 1)
		require.NoError(c, err)
		require.True(c, advertised.Running())
	})
	g.start(g.Daemons.Addrs()[leader.ID-1])
	began := g.firstHandled()
	lab.Pause(g.T.Context(), 5*time.Second) // several inspections; nothing shows them
	require.Equal(g.T, began, g.resumptionAfter(func() { g.start(g.Kafka.Bootstrap()) }))
}

func parkAfterRestart(g *quietGroup) {
	g.Produce(g.Direct, []*kgo.Record{{Key: []byte("bad")}})
	began := g.runAcrossRestart()
	require.Equal(g.T, began, g.resumptionAfter(func() {
		g.Command(g.T, "lanes", "enable", g.name, testbed.OrderByKey)
		g.Command(g.T, "keys", "park", "--group", g.name, "--topic", g.Topic, "--partition", "0", "--offset", "0")
	}))
}
