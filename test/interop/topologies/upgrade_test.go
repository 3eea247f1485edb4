package topologies

import (
	"math/rand/v2"
	"testing"

	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// The daemon and the command of v0.4.0 scale an application. The daemon is upgraded under it, and it is scaled again: as it is, and as
// a release with operators that v0.4.0 has refused.
func TestScaledByAnEarlierRelease(t *testing.T) {
	old, err := lab.WithHomes.Build(t.Context(), t.TempDir())
	require.NoError(t, err)
	host := startHost(t)
	for _, s := range []setup{
		{protocol: "streams", guarantee: "exactly_once_v2", encoding: "string", stores: "InMemory", partitions: 2, daemon: old},
		{protocol: "classic", guarantee: "at_least_once", encoding: "long", stores: "RocksDB", partitions: 1, daemon: old},
	} {
		t.Run(s.protocol, func(t *testing.T) {
			t.Parallel()
			r := newRun(t, host, "upgraded-"+s.protocol, upgradedScenario(s))
			r.begin()
			doubled := plan{flags: []string{"--assume-plain-topology", "--repartition=node3=resize", r.declaration("node3")}, tasks: tasks{}}
			for _, store := range []string{"node2", "node5", "node6"} {
				doubled.flags = append(doubled.flags, r.declaration(store))
			}
			for topic, n := range r.tasks {
				doubled.tasks[topic] = 2 * n
			}
			r.execute(scaling{factor: 2}, doubled)

			daemon := r.Daemons.Nodes[0]
			require.NoError(t, daemon.Stop())
			daemon.Bin = testbed.Binary()
			require.NoError(t, daemon.Start(t.Context()))
			r.resume("after the upgrade")

			require.True(t, r.scale(scaling{factor: 4, killed: scale.Cut}))
			r.deploy()
			require.True(t, r.scale(scaling{factor: 8, stopped: true}))
			r.subject.replaceDisk()
			r.restartWithBacklog(7)
			r.compare("after the restore")
			r.finish()
		})
	}
}

// upgradedScenario has a store of each kind that v0.4.0 divides, and a repartition topic.
func upgradedScenario(s setup) *scenario {
	g := generator{Rand: rand.New(rand.NewPCG(1, 0)), scenario: &scenario{setup: s}}
	input := g.source("stream", flow{Keys: inputKeys})
	g.apply(input, "aggregate", "regroup", "to")
	g.apply(input, "tumbling")
	g.apply(input, "session")
	for id := range g.nodes {
		g.nodes[id].Named = true
	}
	g.releases[0] = g.nodes
	g.apply(input, "suppress")
	g.releases[1] = g.nodes
	return g.scenario
}
