package soak

import (
	"context"
	"flag"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/coordinatord/coordinatord/test/interop/pods"
	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

var (
	seed       = flag.Uint64("seed", 1, "decides the steps of each group, and the faults")
	minutes    = flag.Float64("minutes", 20, "for how long steps and faults begin")
	control    = flag.Bool("control", false, "run on plain Kafka, without daemons")
	onlyFaults = flag.String("faults", "", "a regular expression of the faults to inject")
)

const (
	brokers        = 3
	sessionTimeout = 20 * time.Second
	// interval is the pause between two looks at a condition. Many of them start a process.
	interval = time.Second
)

func TestMain(m *testing.M) { testbed.Main(m, realkafka.Options{}) }

// A run is the servers and the groups of one seed. In the control, Daemons is nil.
type run struct {
	*testbed.Bed
	testbed.Timeline
	dir         string
	proxies     []*testbed.Proxy // all but the test's own clients reach the brokers through these
	daemonAdmin *kadm.Client
	input       *input
	groups      []*group

	startedAt int64   // when all servers were up
	faults    periods // each with its aftermath
	outages   periods // the faults in which no group can work
	// guardLoss is held while an outage may have ended the sessions of guard members, and by a rollback that must not meet that.
	guardLoss sync.Mutex
	// replicas keeps a deletion of records from meeting a stopped broker. In Kafka 4.4, a follower that returns below a log start inside a
	// batch can fail with UnexpectedAppendOffsetException, and stays out of sync.
	replicas sync.Mutex
}

func TestSoak(t *testing.T) {
	r := &run{dir: testbed.LogDir(t)}
	for _, app := range applications {
		r.groups = append(r.groups, newGroup(t, r, app))
	}
	r.startServers(t)
	background := testbed.NewBackground(t)
	r.input = newInput(r.Bed)
	r.awaitCoordinators()
	defer r.report()
	reader := r.newReader()
	background.Go(func(ctx context.Context) { r.read(ctx, reader) })
	stopFeed := r.input.startFeed(r.Bed, background)
	defer stopFeed()
	if !*control {
		background.Go(r.watchFindings)
	}
	r.eachGroup((*group).begin)
	r.play(time.Duration(*minutes * float64(time.Minute)))
	r.announce("the groups come to rest")
	r.eachGroup((*group).settle)
	for _, g := range r.groups {
		g.history.running.end()
	}
	stopFeed()
	r.input.awaitRead(r.Bed)
	r.eachGroup((*group).drain)
	if !*control && !t.Failed() {
		r.awaitNoAlerts()
	}
}

func (r *run) startServers(t *testing.T) {
	session := fmt.Sprint(sessionTimeout.Milliseconds())
	cluster := realkafka.Options{Brokers: brokers, Heap: "512m", Properties: testbed.Properties(map[string]string{
		"log.index.size.max.bytes":              "65536",
		"offsets.topic.num.partitions":          fmt.Sprint(brokers),
		"group.consumer.session.timeout.ms":     session,
		"group.consumer.min.session.timeout.ms": session,
	})}
	for i := range brokers {
		p := testbed.StartProxy(t)
		listener := p.Listener
		listener.Broker = i + 1
		r.proxies = append(r.proxies, p)
		cluster.Listeners = append(cluster.Listeners, listener)
	}
	o := testbed.Options{
		Kafka: testbed.StartKafka(t, cluster), Via: r.bootstrap(kafka), Name: outputTopic, Daemons: 3, Dir: filepath.Join(r.dir, "daemons"),
		Args: []string{
			"--raft-heartbeat-timeout=1500ms", "--group.consumer.session.timeout.ms=" + session, "--coordinate-groups=" + takenPrefix + ".*",
			// With the defaults, the log would first be truncated after about an hour.
			"--raft-snapshot-threshold=2000", "--raft-trailing-logs=2000",
		},
	}
	r.Bed = testbed.New(t, o)
	if !*control {
		r.Bed = r.WithOtherDaemons(o)
		r.daemonAdmin = r.DaemonAdmin()
	}
	r.startedAt = testbed.Now()
}

// awaitCoordinators commits at each broker. Kafka creates its offsets topic for the first group, which on a busy machine outlasts the
// join of a guard member: an outage that no fault accounts for.
func (r *run) awaitCoordinators() {
	var offsets kadm.Offsets
	offsets.AddOffset(addedTopic, 0, 0, -1)
	for i := range brokers { // consecutive names hash to consecutive partitions
		r.Await("Kafka takes a commit", func(c *assert.CollectT) {
			assert.NoError(c, r.Admin().CommitAllOffsets(r.T.Context(), fmt.Sprint("first-", i), offsets))
		})
	}
}

// In the control both sides lead to Kafka.
type side = pods.Side

const (
	kafka  = pods.Kafka
	daemon = pods.Daemon
)

func (r *run) bootstrap(s side) string {
	if s == daemon && !*control {
		return r.Daemons.Bootstrap()
	}
	var addrs []string
	for _, p := range r.proxies {
		addrs = append(addrs, p.Listener.Advertised)
	}
	return strings.Join(addrs, ",")
}

func (r *run) admin(s side) *kadm.Client {
	if s == daemon && !*control {
		return r.daemonAdmin
	}
	return r.Admin()
}

// play lets the groups take steps. The first quarter of the time has no faults.
func (r *run) play(length time.Duration) {
	ctx, cancel := context.WithTimeout(r.T.Context(), length)
	defer cancel()
	r.announce("seed %d: steps for %v", *seed, length)
	var running sync.WaitGroup
	running.Go(func() { r.eachGroup(func(g *group) { g.play(ctx) }) })
	running.Go(func() { r.changeTopics(ctx, length/8) })
	if !*control {
		running.Go(func() { r.watchUsage(ctx, length) })
	}
	lab.Pause(ctx, length/4)
	err := lab.Try(func(a *lab.Attempt) { r.injectFaults(ctx, a) })
	running.Wait()
	assert.NoError(r.T, err)
}

// eachGroup calls f for all groups side by side. A group that fails takes no further step.
func (r *run) eachGroup(f func(*group)) {
	var running sync.WaitGroup
	for _, g := range r.groups {
		if g.failed {
			continue
		}
		running.Go(func() {
			err := lab.Try(func(a *lab.Attempt) {
				g.t = a
				f(g)
			})
			if err != nil {
				g.failed = true
				r.T.Errorf("%s %s: %v", testbed.Clock(testbed.Now()), g.name, err)
			}
		})
	}
	running.Wait()
}

func (r *run) announce(format string, args ...any) {
	r.Note("soak", format, args...)
	r.T.Log(testbed.Clock(testbed.Now()), fmt.Sprintf(format, args...))
}

// newRand returns the random numbers of one actor, so that its choices do not depend on the timing of the others.
func newRand(actor string) *rand.Rand {
	h := fnv.New64a()
	h.Write([]byte(actor))
	return rand.New(rand.NewPCG(*seed, h.Sum64()))
}

// seconds draws a duration; both bounds are inclusive.
func seconds(random *rand.Rand, least, most int) time.Duration {
	return time.Duration(least+random.IntN(most-least+1)) * time.Second
}
