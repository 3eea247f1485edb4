package soak

import (
	"context"
	"math/rand/v2"
	"regexp"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

const (
	slowRequest = 1200 * time.Millisecond
	// aftermath is how long a fault counts after its repair. A member may learn only then that its session has expired.
	aftermath = sessionTimeout
)

// An injection is one fault with its random choices.
type injection struct {
	*run
	t      require.TestingT
	victim int // the index of a broker or a daemon
	length time.Duration
}

type fault struct {
	name   string
	inject func(injection) // and repair
}

var faults = []fault{
	{"slow brokers and an election", injection.slowElection},
	{"one slow broker", func(i injection) { i.slow(i.proxies[i.victim:i.victim+1], i.wait) }},
	{"Kafka is away", injection.kafkaAway},
	{"a broker is restarted", func(i injection) { i.restartBroker(false) }},
	{"a broker is killed", func(i injection) { i.restartBroker(true) }},
	{"the daemons are restarted", ofDaemons(func(i injection) { require.NoError(i.t, i.Daemons.Roll(i.T.Context(), nil)) })},
	{"a daemon is killed", ofDaemons(func(i injection) { i.kill(i.length, i.Daemons.Nodes[i.victim]) })},
	{"the leader is killed", ofDaemons(func(i injection) { i.kill(i.length, i.leader()) })},
	{"all daemons are killed", ofDaemons(func(i injection) { i.kill(0, i.Daemons.Nodes...) })},
	{"a daemon is frozen", ofDaemons(injection.freeze)},
}

// injectFaults injects one fault at a time, and each once before any comes again. The first of the table comes first, so that a short run
// has it too.
func (r *run) injectFaults(ctx context.Context, t require.TestingT) {
	selected, err := regexp.Compile(*onlyFaults)
	require.NoError(t, err)
	deck := slices.DeleteFunc(slices.Clone(faults), func(f fault) bool { return !selected.MatchString(f.name) })
	if len(deck) == 0 {
		r.announce("no fault matches %q", *onlyFaults)
		return
	}
	random := newRand("faults")
	shuffle(random, deck[1:])
	defer r.faults.end()
	for n := 0; ctx.Err() == nil; n++ {
		f := deck[n%len(deck)]
		r.announce("fault: %s", f.name)
		r.faults.begin()
		f.inject(injection{r, t, random.IntN(brokers), seconds(random, 10, 45)})
		r.announce("repaired")
		time.Sleep(aftermath)
		r.faults.end()
		lab.Pause(ctx, seconds(random, 10, 40))
	}
}

func shuffle(random *rand.Rand, deck []fault) {
	random.Shuffle(len(deck), func(i, j int) { deck[i], deck[j] = deck[j], deck[i] })
}

// ofDaemons returns a fault for which the control only waits.
func ofDaemons(inject func(injection)) func(injection) {
	return func(i injection) {
		if *control {
			i.wait()
			return
		}
		for _, n := range i.Daemons.Nodes {
			require.True(i.t, n.Running(), "node %d has exited", n.ID)
		}
		inject(i)
	}
}

func (i injection) wait() { time.Sleep(i.length) }

func (i injection) slow(proxies []*testbed.Proxy, meanwhile func()) {
	for _, p := range proxies {
		p.SetDelay(slowRequest)
		defer p.SetDelay(0)
	}
	meanwhile()
}

// slowElection outlasts the session of a guard member.
func (i injection) slowElection() {
	i.slow(i.proxies, func() {
		over := time.After(100 * time.Second)
		time.Sleep(15 * time.Second)
		if !*control {
			i.kill(5*time.Second, i.leader())
		}
		<-over
	})
}

func (i injection) kafkaAway() {
	i.guardLoss.Lock()
	defer time.AfterFunc(aftermath, i.guardLoss.Unlock)
	i.outages.begin()
	defer i.outages.end()
	for _, p := range i.proxies {
		p.SetDown(true)
		defer p.SetDown(false)
	}
	time.Sleep(sessionTimeout + i.length)
}

func (i injection) restartBroker(kill bool) {
	i.replicas.Lock()
	defer i.replicas.Unlock()
	ctx, cancel := context.WithTimeout(i.T.Context(), 2*testbed.Patience)
	defer cancel()
	broker := i.Kafka.Brokers()[i.victim]
	i.Note("soak", "broker %d", broker.ID)
	if kill {
		broker.Kill()
	} else {
		require.NoError(i.t, broker.Stop(ctx))
	}
	i.wait()
	require.NoError(i.t, broker.Start(ctx))
	for !i.inSync(ctx) {
		require.NoError(i.t, ctx.Err(), "the replicas are not in sync")
		time.Sleep(interval)
	}
}

func (i injection) inSync(ctx context.Context) bool {
	topics, err := i.Admin().ListTopicsWithInternal(ctx)
	for _, topic := range topics {
		for _, p := range topic.Partitions {
			if len(p.ISR) < len(p.Replicas) {
				return false
			}
		}
	}
	return err == nil
}

func (i injection) leader() *lab.Node {
	n, err := i.Daemons.Leader(i.T.Context())
	require.NoError(i.t, err)
	return n
}

func (i injection) kill(down time.Duration, nodes ...*lab.Node) {
	for _, n := range nodes {
		i.Note("soak", "kill node %d", n.ID)
		n.Kill()
	}
	time.Sleep(down)
	require.NoError(i.t, i.Daemons.Start(i.T.Context(), nodes...))
}

func (i injection) freeze() {
	n := i.Daemons.Nodes[i.victim]
	i.Note("soak", "freeze node %d", n.ID)
	require.NoError(i.t, n.Hang())
	i.wait()
	require.NoError(i.t, n.Wake())
}
