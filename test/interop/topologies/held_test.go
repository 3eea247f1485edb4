package topologies

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// One application has each operator that holds results back. Some wait at each step, and must be emitted once: through two scalings,
// a restore, and the move back to one task for each partition.
func TestHeldResults(t *testing.T) {
	host := startHost(t)
	for row, s := range []*scenario{
		{protocol: "streams", guarantee: "exactly_once_v2", encoding: "string", stores: "InMemory", partitions: 2, cached: true, librdkafka: true},
		{protocol: "classic", guarantee: "at_least_once", encoding: "long", stores: "RocksDB", partitions: 1},
	} {
		t.Run(s.protocol, func(t *testing.T) {
			t.Parallel()
			for id, op := range []string{"stream", "to", "suppress", "suppressSessions", "suppressTable", "leftJoinHalves", "outerJoinHalves"} {
				s.nodes = append(s.nodes, node{ID: id, Op: op, Named: id%2 == row, Grace: shortGrace, Keys: inputKeys, librdkafka: s.librdkafka})
			}
			s.releases[0] = s.nodes
			r := newRun(t, host, "held-"+s.protocol, s)
			r.begin()
			require.True(t, r.scale(scaling{factor: 2}))
			require.True(t, r.scale(scaling{factor: 4, stopped: true}))
			r.subject.replaceDisk()
			r.restartWithBacklog(7)
			r.compare("after the restore")
			results := strings.Join(slices.Collect(maps.Keys(r.due(r.subject))), "\n")
			for _, n := range r.release[1:] {
				require.Contains(t, results, fmt.Sprintf("node %d:", n.ID))
			}
			r.moveBack()
			r.restartWithBacklog(7)
			r.compare("after the move")
			r.finish()
		})
	}
}

// moveBack gives the subject a new id, without a factor.
func (r *run) moveBack() {
	r.subject.stop()
	if r.librdkafka {
		out, err := r.Try("streams", "export", r.subject.id, "--to", r.Kafka.Bootstrap())
		require.Error(r.T, err)
		require.Contains(r.T, out, "another partitioner")
	}
	id := r.prefix + "moved"
	r.Must("views", "move", "--streams", "--group", r.subject.id, "--to", r.input(r.nodes[0]), "--application-id", id)
	r.subject.id, r.subject.settings["application.id"] = id, id
	r.tasks = tasks{r.input(r.nodes[0]): r.partitions}
}
