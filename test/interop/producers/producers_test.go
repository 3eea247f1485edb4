package producers

import (
	"context"
	"flag"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

var libraryNames = flag.String("libraries", "", "a regular expression for the libraries that produce besides franz-go and kafka-go")

func TestMain(m *testing.M) {
	testbed.Main(m, realkafka.Options{Properties: map[string]string{"transaction.state.log.num.partitions": "1"}})
}

// The client ids of members and producers.
const (
	early = "early" // its producers begin before the split, and some cannot be told from consumers
	late  = "late"  // these begin after it, and are shown lanes because a member produces too
	apart = "apart" // these are of the libraries whose producers can be told from consumers
)

const (
	partitions = 3
	burst      = 20 // records
	burstPause = time.Second
	maxAhead   = 10 * burst // records of a producer that are not stored yet
)

// A rig is one broker, three daemons behind a balancer, and the producers.
type rig struct {
	*testbed.Bed
	balancer  *balancer
	producers []*producer
	stop      chan struct{} // closed to end the input of the producers

	mu     sync.Mutex
	stored map[string][]*kgo.Record // by producer
}

type producer struct {
	name, control string // see checkStored
	done          chan struct{}
	sent          int   // valid once done is closed
	err           error // likewise
}

func (p *producer) ended() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

func startRig(t *testing.T) *rig {
	t.Helper()
	r := &rig{stop: make(chan struct{}), stored: map[string][]*kgo.Record{}}
	r.Bed = testbed.Start(t, testbed.Options{
		Name: topic, Topic: testbed.Topic{Partitions: partitions}, Daemons: 3, Prepare: shareAddress(), Args: []string{"--lanes-groups=" + groupName},
	})
	r.balancer = startBalancer(t, r.Daemons)
	reader := testbed.NewClient(t, r.Kafka.Bootstrap(), kgo.ConsumeTopics(topic), kgo.KeepControlRecords(), kgo.FetchMinBytes(1<<20), kgo.FetchMaxWait(250*time.Millisecond))
	go func() {
		for t.Context().Err() == nil {
			records := reader.PollFetches(t.Context()).Records()
			r.mu.Lock()
			for _, record := range records {
				name, _ := parseValue(record.Value)
				r.stored[name] = append(r.stored[name], record)
			}
			r.mu.Unlock()
		}
	}()
	return r
}

func (r *rig) storedOf(producer string) []*kgo.Record {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.stored[producer]
}

// start runs a library in each of its modes.
func (r *rig) start(l library, clientID string) {
	for _, mode := range l.modes {
		p := &producer{name: l.name + "/" + mode + "/" + clientID, done: make(chan struct{})}
		p.control = strings.TrimSuffix(l.name, memberSuffix) + "/" + mode + "/" + early
		r.producers = append(r.producers, p)
		lines, input := io.Pipe()
		go func() {
			defer close(p.done)
			var feeding sync.WaitGroup
			feeding.Go(func() { p.sent = r.feed(p.name, input) })
			p.err = l.produce(r.T.Context(), &job{bootstrap: r.balancer.bootstrap, clientID: clientID, mode: mode, lines: lines})
			_ = lines.Close()
			feeding.Wait()
		}()
	}
}

// feed writes records in bursts, so that requests have several numbers of one partition. It returns how many.
func (r *rig) feed(producer string, input io.WriteCloser) (sent int) {
	defer input.Close()
	for pace := time.Tick(burstPause); ; {
		var lines []byte
		for end := min(sent+burst, len(r.storedOf(producer))+maxAhead); sent < end; sent++ {
			key, value := recordOf(producer, sent)
			lines = fmt.Appendf(lines, "%s:%s\n", key, value)
		}
		if _, err := input.Write(lines); err != nil {
			return sent
		}
		select {
		case <-pace:
		case <-r.stop:
			return sent
		case <-r.T.Context().Done():
			return sent
		}
	}
}

// awaitProgress waits until each producer has stored a further record of each key, and has failed so often.
func (r *rig) awaitProgress(failures int) {
	r.T.Helper()
	before := map[*producer]int{}
	for _, p := range r.producers {
		before[p] = len(r.storedOf(p.name))
	}
	lab.Await(r.T, func(a *lab.Attempt) {
		for _, p := range r.producers {
			if p.ended() {
				require.FailNow(r.T, "a producer has ended", "%s: %v", p.name, p.err)
			}
			assert.GreaterOrEqual(a, len(r.storedOf(p.name)), before[p]+keys, p.name)
			assert.Equal(a, failures, r.balancer.failed(p.name), p.name)
		}
	})
}

// memberSuffix ends the name of a library whose producer is the client of a member.
const memberSuffix = "-member"

func TestProducersWithTheClientIDOfAMember(t *testing.T) {
	selected := regexp.MustCompile(*libraryNames)
	libraries := slices.DeleteFunc(installLibraries(t), func(l library) bool {
		return !selected.MatchString(l.name) && l.name != "franz-go" && l.name != "kafka-go"
	})
	r := startRig(t)
	g, begunAt := newGroup(t, r.Daemons, r.balancer.bootstrap), time.Now()
	resize := func(size int) {
		t.Helper()
		g.resize(size, late)
		lab.Await(t, func(a *lab.Attempt) {
			lanes := g.lanes(a)
			require.Equal(a, size, lanes.Members)
			require.Equal(a, size > partitions, lanes.Split > 0, "%+v", lanes)
			require.Equal(a, size, g.working(), "%+v", lanes)
		})
		t.Logf("after %v: %+v", time.Since(begunAt).Round(time.Second), g.lanes(t))
	}

	for _, l := range libraries {
		r.start(l, early)
		if slices.Contains([]string{"kcat", "confluent-kafka", "kafkajs", "franz-go", "sarama"}, l.name) {
			r.start(l, apart)
		}
	}
	r.awaitProgress(0)
	g.resize(1, early)
	g.resize(2, late)
	g.resize(4, apart)
	resize(5)
	require.Contains(t, strings.Join(g.lanes(t).Notes, "\n"), "client.id", "the reason why one member has no lane")

	consumer := g.members[1].Client
	r.start(library{"franz-go" + memberSuffix, []string{idempotent}, func(ctx context.Context, j *job) error { return produceWith(ctx, consumer, j) }}, late)
	var shown []int
	lab.Await(t, func(a *lab.Attempt) {
		shown = shownBy(t, r.Daemons, late)
		require.Greater(a, slices.Min(shown), 100)
		require.Contains(a, strings.Join(g.lanes(a).Notes, "\n"), `"late" on host`)
	})
	for _, l := range libraries {
		r.start(l, late)
	}
	r.awaitProgress(0)

	sizes := []int{9, 2, 6, 3}
	if testing.Short() {
		sizes = []int{6}
	}
	for round, size := range sizes {
		for _, p := range r.producers {
			r.balancer.failNext(p.name)
		}
		if round == 2 {
			leader, err := r.Daemons.Leader(t.Context())
			require.NoError(t, err)
			require.NoError(t, r.Daemons.Transfer(t.Context(), r.Daemons.Others(leader)[0]))
		}
		resize(size)
		r.awaitProgress(round + 1)
		require.Equal(t, slices.Repeat(shown[:1], 3), shownBy(t, r.Daemons, late))
		require.Equal(t, slices.Repeat([]int{partitions}, 3), shownBy(t, r.Daemons, early, anyLibrary))
	}
	r.commitTransactions(libraries)

	close(r.stop)
	for _, p := range r.producers {
		lab.Until(t, p.ended, p.name+" ends")
	}
	r.awaitLogEnds()
	total := 0
	for _, p := range r.producers {
		total += p.sent
		stored := r.balancer.withoutResent(r.storedOf(p.name))
		ids := map[int64]bool{}
		for _, record := range stored {
			ids[record.ProducerID] = true
		}
		t.Logf("%-36s %5d records, %d forced retries, %2d producer ids, %d resent by the client",
			p.name, len(stored), r.balancer.failed(p.name), len(ids), len(r.storedOf(p.name))-len(stored))
		assert.NoError(t, p.err, p.name)
		assert.NoError(t, checkStored(stored, r.storedOf(p.control), p.sent), p.name)
		if !strings.HasSuffix(p.name, late) {
			require.NoError(t, inOrderOfSending(stored), p.name)
		}
		highest := slices.Max(slices.Collect(maps.Keys(ids)))
		assert.Equal(t, !strings.Contains(p.name, plain), highest >= 0, "%s is idempotent", p.name)
		assert.Equal(t, strings.HasSuffix(p.name, idempotent+"/"+late), highest >= 1<<62, "%s has written to lane numbers", p.name)
	}
	lab.Await(t, func(a *lab.Attempt) { require.Equal(a, total, g.distinctRead(), "records that the group has read") })
	for _, n := range r.Daemons.Nodes {
		assert.Contains(t, n.Log.String(), "a producer is shown the lanes of a topic", "each daemon has translated requests")
	}
}

// commitTransactions lets the producers that are shown lanes write one transaction each, with many numbers of each partition.
func (r *rig) commitTransactions(libraries []library) {
	ctx, cancel := context.WithTimeout(r.T.Context(), lab.Timeout)
	defer cancel()
	for _, l := range libraries {
		if !strings.HasPrefix(l.name, "java") && l.name != "franz-go" {
			continue
		}
		p := &producer{name: l.name + "/" + transactional + "/" + late, control: l.name + "/" + idempotent + "/" + early, done: make(chan struct{})}
		var lines strings.Builder
		for ; p.sent < 3*keys; p.sent++ {
			key, value := recordOf(p.name, p.sent)
			fmt.Fprintf(&lines, "%s:%s\n", key, value)
		}
		p.err = l.produce(ctx, &job{bootstrap: r.balancer.bootstrap, clientID: late, mode: transactional, lines: strings.NewReader(lines.String())})
		require.NoError(r.T, p.err, p.name)
		close(p.done)
		r.producers = append(r.producers, p)
	}
}

// awaitLogEnds waits until all records of the topic are in stored.
func (r *rig) awaitLogEnds() {
	total := 0
	ends, err := r.Admin().ListEndOffsets(r.T.Context(), topic)
	require.NoError(r.T, err)
	require.NoError(r.T, ends.Error())
	ends.Each(func(o kadm.ListedOffset) { total += int(o.Offset) })
	lab.Await(r.T, func(a *lab.Attempt) {
		read := 0
		r.mu.Lock()
		defer r.mu.Unlock()
		for _, records := range r.stored { // markers of transactions included
			read += len(records)
		}
		require.GreaterOrEqual(a, read, total)
	})
}
