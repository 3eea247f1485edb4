package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/internal/view"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/realkafka"
)

// viewStand is a daemon, and its Kafka as a client reaches it directly.
type viewStand struct {
	*node
	t     *testing.T
	kafka string
	args  []string
}

// newViewStand starts a daemon beside a fake Kafka or, with COORDINATORD_KAFKA=1, beside a real Kafka.
func newViewStand(t *testing.T, flags ...string) *viewStand {
	t.Helper()
	s := &viewStand{t: t}
	if besideKafka {
		kafka, err := realkafka.Start(testContext(t), realkafka.Options{Heap: "512m", Dir: t.TempDir()})
		require.NoError(t, err)
		t.Cleanup(func() { _ = kafka.Close() })
		s.kafka = kafka.Bootstrap()
	} else {
		s.kafka = runKafka(t, freePort(t), "kafka-of-views").ListenAddrs()[0]
	}
	s.args = serveBeside(t, s.kafka, flags...)
	s.node = start(t, s.args...)
	return s
}

// views runs one of the commands for views.
func (d *node) views(args ...string) result {
	to := []string{"--bootstrap", d.Bootstrap}
	if args[0] == "list" || args[0] == "describe" {
		to = []string{"--http", d.HTTP}
	}
	return runCommand(d.t, nil, append(append([]string{"views"}, args...), to...)...)
}

// awaitView waits until the daemon's account of a view is as wanted. It makes the daemon ask Kafka nothing.
func (d *node) awaitView(name string, wanted func(httpapi.View) bool) (v httpapi.View) {
	d.t.Helper()
	lab.Await(d.t, func(a *lab.Attempt) {
		var list []httpapi.View
		r := d.views("describe", name, "--output", "json")
		require.NoError(a, json.Unmarshal([]byte(r.stdout), &list), r.stderr)
		v = list[0]
		require.True(a, wanted(v), "%+v", v)
	})
	return v
}

func sized(partitions int32) func(httpapi.View) bool {
	return func(v httpapi.View) bool { return v.Serves && v.Partitions == partitions }
}

func (s *viewStand) must(args ...string) result {
	s.t.Helper()
	r := s.views(args...)
	require.Equal(s.t, exitOK, r.code, r.stdout+r.stderr)
	return r
}

// resize creates a topic at Kafka or lets it grow, and waits until its partitions have leaders.
func (s *viewStand) resize(topic string, partitions int) {
	s.t.Helper()
	resizeTopic(s.t, s.kafka, topic, partitions)
}

func resizeTopic(t *testing.T, kafka, topic string, partitions int) {
	t.Helper()
	admin := kadm.NewClient(kafkaClient(t, kafka, kgo.MetadataMinAge(10*time.Millisecond)))
	defer admin.Close()
	if _, err := admin.CreateTopic(testContext(t), int32(partitions), 1, nil, topic); err != nil {
		grown, err := admin.UpdatePartitions(testContext(t), partitions, topic)
		require.NoError(t, err)
		require.NoError(t, grown.Error())
	}
	lab.Until(t, func() bool {
		ends, err := admin.ListEndOffsets(testContext(t), topic)
		return err == nil && ends.Error() == nil && len(ends[topic]) == partitions
	})
}

// writeValues writes the values from..to-1 to all partitions that a topic has now. They have 50 keys, and every tenth has none.
func writeValues(t *testing.T, kafka, topic string, from, to int) {
	t.Helper()
	client := kafkaClient(t, kafka)
	defer client.Close()
	var records []*kgo.Record
	for i := from; i < to; i++ {
		r := &kgo.Record{Topic: topic, Value: fmt.Append(nil, i)}
		if i%10 != 0 {
			r.Key = fmt.Append(nil, i%50)
		}
		records = append(records, r)
	}
	require.NoError(t, client.ProduceSync(testContext(t), records...).FirstErr())
}

// valueCounts counts how often each value was read, by one reader after another.
type valueCounts struct {
	t *testing.T

	mu     sync.Mutex
	counts map[int]int
	next   map[int32]kgo.Offset // by partition, as a reader with its own offsets keeps them
}

func newValueCounts(t *testing.T) *valueCounts {
	return &valueCounts{t: t, counts: map[int]int{}, next: map[int32]kgo.Offset{}}
}

// read reads in the background until stop is called. A member of a group commits what it has counted.
func (c *valueCounts) read(bootstrap string, opts ...kgo.Opt) (stop func()) {
	client := kafkaClient(c.t, bootstrap, append(opts, kgo.MetadataMinAge(50*time.Millisecond), kgo.MetadataMaxAge(200*time.Millisecond),
		kgo.FetchMaxWait(200*time.Millisecond))...)
	ctx, cancel := context.WithCancel(c.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for ctx.Err() == nil {
			fetches := client.PollFetches(ctx)
			// After an error of its group the client rejoins by itself.
			if _, rejoins := errors.AsType[*kgo.ErrGroupSession](fetches.Err()); !rejoins && !fetches.IsClientClosed() && ctx.Err() == nil {
				assert.NoError(c.t, fetches.Err())
			}
			if client.OptValue(kgo.ConsumerGroup) != "" {
				_ = client.CommitRecords(c.t.Context(), fetches.Records()...) // a rebalance refuses it, and the records come again
			}
			c.mu.Lock()
			fetches.EachRecord(func(r *kgo.Record) {
				value, _ := strconv.Atoi(string(r.Value))
				c.counts[value]++
				c.next[r.Partition] = kgo.NewOffset().At(r.Offset + 1)
			})
			c.mu.Unlock()
		}
	})
	stop = sync.OnceFunc(func() { cancel(); running.Wait(); client.Close() })
	c.t.Cleanup(stop)
	return stop
}

// await waits until the values from..to-1 have been read, and returns how many records were read beyond these.
func (c *valueCounts) await(from, to int) (beyond int) {
	c.t.Helper()
	lab.Await(c.t, func(a *lab.Attempt) {
		c.mu.Lock()
		defer c.mu.Unlock()
		missing := 0
		for i := from; i < to; i++ {
			if c.counts[i] == 0 {
				missing++
			}
		}
		beyond = from - to
		for _, n := range c.counts {
			beyond += n
		}
		assert.Zero(a, missing, "records of %d are missing", to-from)
	})
	return beyond
}

// latest makes a member that would skip the records of a partition in which its group has no offset.
func latest(group, topic string, opts ...kgo.Opt) []kgo.Opt {
	return append(opts, kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit(), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()),
		kgo.HeartbeatInterval(100*time.Millisecond))
}

// TestATopicGrowsUnderItsView: nobody stops, no command is given, and nothing is lost.
func TestATopicGrowsUnderItsView(t *testing.T) {
	t.Parallel()
	s := newViewStand(t)
	for _, size := range [][2]int{{1, 2}, {3, 5}} {
		const factor = 8
		topic := fmt.Sprint("orders", size[0])
		name := topic + ".x8"
		s.resize(topic, size[0])
		s.must("create", name, "--of", topic, "--factor", fmt.Sprint(factor))
		id := s.awaitView(name, sized(int32(size[0]*factor))).ID
		for _, group := range []string{"classic", "consumer", "stopped"} {
			sideAt(t, s.Bootstrap).commit(group+topic, name, make([]int64, size[0]*factor)...)
		}
		classic, consumer, stopped, own, resumed := newValueCounts(t), newValueCounts(t), newValueCounts(t), newValueCounts(t), newValueCounts(t)
		classic.read(s.Bootstrap, latest("classic"+topic, name)...)
		consumer.read(s.Bootstrap, latest("consumer"+topic, name, kgo.ServerSideBalancer())...)
		own.read(s.Bootstrap, kgo.ConsumeTopics(name))
		stops := []func(){stopped.read(s.Bootstrap, latest("stopped"+topic, name)...), resumed.read(s.Bootstrap, kgo.ConsumeTopics(name))}
		all := []*valueCounts{classic, consumer, stopped, own, resumed}
		writeValues(t, s.kafka, topic, 0, 1000)
		for _, c := range all {
			c.await(0, 1000)
		}
		for _, stop := range stops {
			stop()
		}

		s.resize(topic, size[1])
		writeValues(t, s.kafka, topic, 1000, 5000)
		require.Equal(t, id, s.awaitView(name, sized(int32(size[1]*factor))).ID)
		stopped.read(s.Bootstrap, latest("stopped"+topic, name)...)
		checkpoint := map[int32]kgo.Offset{}
		for p := range int32(size[1] * factor) {
			checkpoint[p] = kgo.NewOffset().AtStart()
			if at, ok := resumed.next[p]; ok {
				checkpoint[p] = at
			}
		}
		resumed.read(s.Bootstrap, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{name: checkpoint}))
		for _, c := range all {
			c.await(0, 5000)
		}
		for _, c := range []*valueCounts{stopped, own, resumed} {
			require.Zero(t, c.await(0, 5000), "records were repeated")
		}

		require.Equal(t, fmt.Sprintf("%s has %d partitions.\n", name, size[1]*factor), s.must("update", name).stdout, "there is nothing to do")
		require.Equal(t, id, s.awaitView(name, sized(int32(size[1]*factor))).ID)
		require.Contains(t, s.must("describe", name).stdout, fmt.Sprintf("at each step: %dx8,%dx8): %s", size[0], size[1], view.GrowthCost))
		s.logged(`a view has grown with its topic: its partitions have uneven shares.*` + name)
	}
}

// TestGrowthOutlivesTheLeader: no client asks for the view, and the leader dies as the topic grows.
func TestGrowthOutlivesTheLeader(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 1)
	c.start(1, 2, 3)
	leader, kafka := c.leader(1, 2, 3), c.kafka.ListenAddrs()[0]
	survivor := c.node(leader%3 + 1)
	resizeTopic(t, kafka, "orders", 1)
	require.Equal(t, result{stdout: "v shows orders with 2 partitions.\n"}, survivor.views("create", "v", "--of", "orders", "--factor", "2"))
	survivor.awaitView("v", sized(2))
	side := sideAt(t, survivor.Bootstrap)
	side.commit("g", "v", 0, 0)
	side.Close()
	resizeTopic(t, kafka, "orders", 3)
	c.node(leader).Kill()
	writeValues(t, kafka, "orders", 0, 300)
	survivor.awaitView("v", sized(6))
	c.start(leader)
	require.Equal(t, "1x2,3x2", c.node(leader).awaitView("v", sized(6)).Layout)
	counts := newValueCounts(t)
	counts.read(c.node(leader).Bootstrap, latest("g", "v")...)
	counts.await(0, 300)
}

// TestAViewThatHasGrownTwice: its offsets are moved, mirrored, exported and renumbered by real partition.
func TestAViewThatHasGrownTwice(t *testing.T) {
	t.Parallel()
	s := newViewStand(t, "--mirror-offsets", "--mirror-interval", "50ms")
	s.resize("t", 1)
	s.must("create", "v", "--of", "t", "--factor", "2")
	for _, partitions := range []int{3, 4} {
		s.resize("t", partitions)
		s.must("update", "v") // so as not to wait for the next check
	}
	require.Equal(t, "1x2,3x2,4x2", s.awaitView("v", sized(8)).Layout)
	s.must("create", "fresh", "--of", "t", "--factor", "2")
	s.resize("v", 2) // a stray topic, which must not get the view's offsets
	// The daemon would advance an offset past records of other virtual partitions, but not one beyond the log's end.
	committed, least := []int64{11, 10, 20, 31, 21, 30, 40, 41}, []int64{10, 20, 30, 40}
	daemon, kafka := sideAt(t, s.Bootstrap), sideAt(t, s.kafka)
	offsets := func(side groupSide, group string) map[string][]int64 {
		fetched, _ := side.FetchOffsets(testContext(t), group)
		all := map[string][]int64{}
		for _, o := range fetched.Sorted() {
			all[o.Topic] = append(all[o.Topic], o.At)
		}
		return all
	}

	daemon.commit("mirrored", "v", committed...)
	lab.Await(t, func(a *lab.Attempt) {
		assert.Equal(a, map[string][]int64{"t": least}, offsets(kafka, "mirrored"))
	})
	s.terminate()
	s.args = s.args[:len(s.args)-3]
	s.node = start(t, s.args...)
	daemon = sideAt(t, s.Bootstrap)
	for _, group := range []string{"exported", "back", "over", "renumbered"} {
		daemon.commit(group, "v", committed...)
	}
	r := runCommand(t, nil, "groups", "export", "--group", "exported", "--to", s.kafka, "--bootstrap", s.Bootstrap, "--execute", "--force")
	require.Equal(t, exitOK, r.code, r.stdout+r.stderr)
	require.Equal(t, map[string][]int64{"t": least}, offsets(kafka, "exported"))

	s.must("move", "--group", "back", "--to", "t", "--force")
	require.Equal(t, map[string][]int64{"t": least}, offsets(daemon, "back"))
	s.must("move", "--group", "back", "--to", "v")
	require.Equal(t, map[string][]int64{"v": {10, 10, 20, 30, 20, 30, 40, 40}}, offsets(daemon, "back"))
	renumbered := []int64{10, 20, 30, 40, 10, 20, 30, 41} // the last real partition has the same rule as before
	s.must("move", "--group", "over", "--to", "fresh", "--force")
	require.Equal(t, map[string][]int64{"fresh": renumbered}, offsets(daemon, "over"))

	before := s.awaitView("v", sized(8))
	s.must("update", "v", "--renumber", "--force")
	for range 2 { // the second time from the log
		now := s.awaitView("v", sized(8))
		require.NotEqual(t, before.ID, now.ID)
		require.Equal(t, "4x2", now.Layout)
		require.Equal(t, map[string][]int64{"v": renumbered}, offsets(sideAt(t, s.Bootstrap), "renumbered"))
		s.Kill()
		s.node = start(t, s.args...)
	}
}

// TestAFullView: new partitions get fewer numbers, then the view stops, and its groups can still move.
func TestAFullView(t *testing.T) {
	t.Parallel()
	s := newViewStand(t)
	s.resize("t", 1)
	s.must("create", "v", "--of", "t", "--factor", "9998")
	s.resize("t", 3)
	s.must("update", "v")
	require.Equal(t, "1x9998,3x1", s.awaitView("v", sized(view.MaxPartitions)).Layout)
	writeValues(t, s.kafka, "t", 0, 100)
	ends, err := sideAt(t, s.kafka).ListEndOffsets(testContext(t), "t")
	require.NoError(t, err)
	last := kafkaClient(t, s.Bootstrap, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"v": {9999: kgo.NewOffset().AtStart()}}))
	for next := int64(0); next < ends["t"][2].Offset; next++ {
		fetches := last.PollRecords(testContext(t), 1)
		require.NoError(t, fetches.Err())
		require.Equal(t, next, fetches.Records()[0].Offset, "one virtual partition has all of the real one")
	}
	// The offset of a virtual partition without records would advance by itself, and then the move would need --force.
	unread := kadm.OffsetsList{{Topic: "v", Partition: 9999, LeaderEpoch: -1}}
	require.NoError(t, sideAt(t, s.Bootstrap).CommitAllOffsets(testContext(t), "g", unread.Offsets()))

	s.resize("t", 4)
	r := s.views("update", "v")
	require.Equal(t, exitFailed, r.code)
	require.Contains(t, r.stderr, "the view has no room for the new partitions of its topic")
	s.logged(`a view is stopped.*no room`)
	_, metrics := s.get("/metrics")
	require.Contains(t, metrics, "\ncoordinatord_views_stopped 1\n")
	s.must("create", "small", "--of", "t", "--factor", "2")
	require.Contains(t, s.must("move", "--group", "g", "--to", "small").stdout, "v does not show its records: from the start")
	require.Contains(t, s.views("move", "--group", "g", "--to", "v").stderr, "v shows 3 of the 4 partitions of t")
}

// TestAStrayTopic: a request at Kafka for a view's name does not stop the view; records there do, until the topic is deleted.
func TestAStrayTopic(t *testing.T) {
	t.Parallel()
	s := newViewStand(t)
	s.resize("orders", 1)
	created := s.must("create", "orders.x8", "--of", "orders", "--factor", "8")
	if besideKafka { // the fake Kafka does not tell the setting
		require.Contains(t, created.stderr, "Warning: Kafka has auto.create.topics.enable=true")
		checked := runCommand(t, nil, append([]string{"check"}, s.args[1:]...)...)
		require.Contains(t, checked.stdout, "note  Kafka has auto.create.topics.enable=true", checked.stderr)
	}
	gauges := func(stopped, warned int) {
		t.Helper()
		lab.Await(t, func(a *lab.Attempt) {
			_, metrics := s.get("/metrics")
			require.Contains(a, metrics, fmt.Sprintf("\ncoordinatord_views_stopped %d\n", stopped))
			require.Contains(a, metrics, fmt.Sprintf("\ncoordinatord_views_warned %d\n", warned))
		})
	}
	gauges(0, 0)
	kafkaClient(t, s.kafka, kgo.AllowAutoTopicCreation(), kgo.ConsumeTopics("orders.x8"))
	s.logged(`a view has a stray topic`)
	require.Contains(t, s.must("describe", "orders.x8").stdout, "serves\n  warning: Kafka has an empty topic orders.x8")
	gauges(0, 1)
	writeValues(t, s.kafka, "orders", 0, 100)
	counts := newValueCounts(t)
	counts.read(s.Bootstrap, kgo.ConsumeTopics("orders.x8"))
	counts.await(0, 100)

	writeValues(t, s.kafka, "orders.x8", 0, 1)
	s.logged(`a view is stopped.*has records`)
	gauges(1, 0)
}

// TestViewsOfAnEarlierRelease opens a data directory of dev as v0.2.0 has left it. Each topic has a view NAME.x4, of which the group NAME has
// read the values below 100, and 100 more have followed. "updated" had grown and was updated before all that; "grown" has grown between
// the two, which stopped its view; "anew" was deleted and created anew in the end.
func TestViewsOfAnEarlierRelease(t *testing.T) {
	t.Parallel()
	dir := goldenDirectory(t, "views-v0.2.0")
	d := start(t, append([]string{"dev", "--data-dir", dir, "--offsets.retention.minutes", "50000000"}, freePorts(t, 1).args()...)...)
	for topic, layout := range map[string]string{"plain": "3x4", "updated": "2x4", "grown": "1x4,2x4"} {
		d.awaitView(topic+".x4", func(v httpapi.View) bool { return v.Serves && v.Layout == layout })
		counts := newValueCounts(t)
		counts.read(d.Bootstrap, latest(topic, topic+".x4")...)
		require.Zero(t, counts.await(100, 200), "%s: records were repeated", topic)
	}
	d.awaitView("anew.x4", func(v httpapi.View) bool { return !v.Serves && strings.Contains(v.Problem, "created anew") })
}
