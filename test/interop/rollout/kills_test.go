package rollout

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/dev/oracle"
	"github.com/coordinatord/coordinatord/internal/home"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

var shift = flag.Int("shift", 0, "pairs the kills with other applications")

// A moment is a point of a hand-over.
type moment string

const (
	atStart   moment = "start"   // members begin to revoke
	atRevoked moment = "revoked" // the offsets are on their way
	atEnd     moment = "end"     // the new home is replicated, and members rejoin
)

// A victim prepares a kill, so that the kill itself takes no time. repair is called once the group works again.
type victim func(*deployment) (kill, repair func())

func TestKills(t *testing.T) {
	apps, next := applications(), 8+*shift
	rowsOf := func(name string, v victim, daemons int) (rows []row) {
		for _, m := range []moment{atStart, atRevoked, atEnd} {
			rows = append(rows, row{story: fmt.Sprintf("kill-%s-at-%s", name, m), app: apps[next%len(apps)], daemons: daemons, play: tourWithKills(v, m)})
			next += 4 // mixes libraries and protocols, and reaches each application
		}
		return rows
	}
	brokers := rowsOf("coordinator", kafkaCoordinator, 0)
	others := slices.Concat(rowsOf("pod", oldestPod, 0), rowsOf("leader", raftLeader, 3), rowsOf("gateway", followingGateway, 3), rowsOf("daemons", allDaemons, 1))
	t.Run("beside Kafka", func(t *testing.T) { runRows(t, threeOfEach, others) })
	if !testing.Short() { // which has only one broker
		t.Run("of Kafka", func(t *testing.T) { runRows(t, threeOfEach, brokers) })
	}
}

// tourWithKills kills once in a takeover, and once in a return from lanes.
func tourWithKills(v victim, m moment) func(*deployment) {
	takeover, back := home.TakingOver, home.Returning
	if m == atEnd {
		takeover, back = home.Guarded, home.OnKafka
	}
	return func(d *deployment) {
		handOver := func(to side, phase home.Phase, trigger func()) {
			kill, repair := v(d)
			defer repair()
			ctx, cancel := context.WithTimeout(d.T.Context(), *patience)
			defer cancel()
			entered := d.watchPhase(ctx, phase)
			trigger()
			require.NoError(d.T, <-entered, "stalled before the phase")
			for m == atRevoked && len(d.held()) > 0 {
				require.True(d.T, await.Sleep(ctx, 5*time.Millisecond), "stalled before the revocation")
			}
			defer d.outage("the moment has come")()
			kill()
			d.awaitHome(to)
			d.awaitAssigned()
			d.awaitProgress()
		}
		d.begin(kafka)
		d.replace(daemon)
		handOver(daemon, takeover, func() {
			d.stop(d.pods.Running[0])
			d.pods.Start(daemon)
		})
		d.split()
		defer d.excuseReported(testbed.Now())
		handOver(kafka, back, d.startRollback)
	}
}

// watchPhase yields nil as soon as a daemon logs that the group enters a phase.
func (d *deployment) watchPhase(ctx context.Context, phase home.Phase) <-chan error {
	entered := make(chan error, len(d.Daemons.Nodes))
	for _, n := range d.Daemons.Nodes {
		from := len(n.Log.String())
		d.background.Go(func(context.Context) {
			entered <- n.Log.Await(ctx, from, fmt.Sprintf(`"group": %q, "phase": %q`, d.group, phase))
		})
	}
	return entered
}

// oldestPod is replaced at once, as by a ReplicaSet.
func oldestPod(d *deployment) (kill, repair func()) {
	return func() {
		p := d.pods.Running[0]
		d.kill(p)
		if d.app.static && d.app.protocol == consumer {
			time.Sleep(sessionTimeout + 5*time.Second) // until then the instance id is refused, by Kafka too
		}
		d.pods.Start(p.Side)
	}, func() {}
}

func (d *deployment) killNode(n *lab.Node) {
	d.Step("kill node %d", n.ID)
	n.Kill()
}

func (d *deployment) restartNodes() {
	var down []*lab.Node
	for _, n := range d.Daemons.Nodes {
		if !n.Running() {
			down = append(down, n)
		}
	}
	if len(down) > 0 {
		require.NoError(d.T, d.Daemons.Start(d.T.Context(), down...))
	}
}

func raftLeader(d *deployment) (kill, repair func()) {
	return func() { d.killNode(d.leader()) }, d.restartNodes
}

// followingGateway is the daemon through which pods reach Kafka's coordinator.
func followingGateway(d *deployment) (kill, repair func()) {
	n, err := d.Daemons.Follower(d.T.Context(), d.coordinator())
	require.NoError(d.T, err)
	return func() { d.killNode(n) }, d.restartNodes
}

func allDaemons(d *deployment) (kill, repair func()) {
	return func() {
		d.Step("kill all nodes")
		d.Daemons.Kill()
		d.restartNodes()
	}, func() {}
}

func (d *deployment) coordinator() (broker int32) {
	d.await("Kafka names its coordinator", func(a *lab.Attempt) {
		found := d.Admin().FindGroupCoordinators(d.T.Context(), d.group)[d.group]
		require.NoError(a, found.Err)
		broker = found.NodeID
	})
	return broker
}

// brokerKills admits one kill of a broker at a time, so that Kafka keeps its quorum.
var brokerKills sync.Mutex

func kafkaCoordinator(d *deployment) (kill, repair func()) {
	d.outages = append(d.outages, oracle.Span{To: open}) // other rows kill brokers at any time
	brokerKills.Lock()
	kill = func() {
		broker := d.Kafka.Broker(int(d.coordinator()))
		d.Step("kill broker %d", broker.ID)
		broker.Kill()
		require.NoError(d.T, broker.Start(d.T.Context()))
		d.await("all replicas are in sync", func(a *lab.Attempt) {
			topics, err := d.Admin().ListTopicsWithInternal(d.T.Context())
			require.NoError(a, err)
			for _, topic := range topics {
				for _, p := range topic.Partitions {
					require.Len(a, p.ISR, len(p.Replicas))
				}
			}
		})
	}
	return kill, brokerKills.Unlock
}
