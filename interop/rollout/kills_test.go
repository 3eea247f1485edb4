package rollout

import (
	"flag"
	"fmt"
	"regexp"
	"sync"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/internal/home"
	"github.com/coordinatord/coordinatord/internal/test/lab"
	"github.com/stretchr/testify/require"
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
	victims := []struct {
		name string
		victim
	}{{"coordinator", kafkaCoordinator}, {"pod", oldestPod}, {"leader", raftLeader}, {"gateway", followingGateway}, {"daemons", allDaemons}}
	if testing.Short() {
		victims = victims[1:] // there is only one broker
	}
	apps := applications()
	var rows []row
	for _, v := range victims {
		for _, m := range []moment{atStart, atRevoked, atEnd} {
			// The stride mixes libraries and protocols, and reaches each application.
			app := apps[(4*len(rows)+8+*shift)%len(apps)]
			rows = append(rows, row{story: fmt.Sprintf("kill-%s-at-%s", v.name, m), app: app, daemons: 3, play: tourWithKills(v.victim, m)})
		}
	}
	runRows(t, threeOfEach, rows)
}

// tourWithKills kills once in a takeover, and once in a return from lanes.
func tourWithKills(v victim, m moment) func(*deployment) {
	takeover, back := home.TakingOver, home.Returning
	if m == atEnd {
		takeover, back = home.Guarded, home.OnKafka
	}
	return func(d *deployment) {
		d.outage("other rows kill brokers at any time")
		handOver := func(to side, phase home.Phase, trigger func()) {
			kill, repair := v(d)
			defer repair()
			await := d.watchPhases()
			trigger()
			await(phase, func() bool { return m != atRevoked || len(d.held()) == 0 })
			kill()
			d.awaitHome(to)
			d.awaitProgress()
		}
		d.begin(kafka)
		d.replace(daemon)
		handOver(daemon, takeover, func() {
			d.stop(d.pods[0])
			d.start(daemon)
		})
		d.split()
		handOver(kafka, back, d.startRollback)
	}
}

// watchPhases returns a function that waits until a daemon has logged a phase since this call, and a condition holds.
func (d *deployment) watchPhases() func(home.Phase, func() bool) {
	read := map[*lab.Node]int{}
	for _, n := range d.Daemons.Nodes {
		read[n] = len(n.Log.String())
	}
	return func(phase home.Phase, condition func() bool) {
		line := regexp.MustCompile(fmt.Sprintf(`"phase": ?"%s"`, phase))
		logged := false
		for deadline := time.Now().Add(*patience); !logged || !condition(); time.Sleep(10 * time.Millisecond) {
			require.True(d.T, time.Now().Before(deadline), "stalled before the kill in the phase %s", phase)
			for n, from := range read {
				logged = logged || line.MatchString(n.Log.String()[from:])
			}
		}
	}
}

// oldestPod is replaced at once, as by a ReplicaSet.
func oldestPod(d *deployment) (kill, repair func()) {
	return func() {
		p := d.pods[0]
		d.kill(p)
		if d.app.static && d.app.protocol == consumer {
			time.Sleep(sessionTimeout + 5*time.Second) // until then the instance id is refused, by Kafka too
		}
		d.start(p.side)
	}, func() {}
}

func (d *deployment) killNode(n *lab.Node) {
	d.step("kill node %d", n.ID)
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
		d.step("kill all nodes")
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
	brokerKills.Lock()
	kill = func() {
		broker := d.Kafka.Broker(int(d.coordinator()))
		d.step("kill broker %d", broker.ID)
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
