package daemon

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/raftstore"
)

func TestSurveySkipsDaemonsThatAreDown(t *testing.T) {
	im := &nodes.Image{Nodes: []nodes.Node{{ID: 1}, {ID: 2}, {ID: 3}, {ID: 4, Gone: true}, {ID: 5, Gone: true}}}
	members := []raftstore.Member{{ID: 1, Alive: true}, {ID: 2, Alive: true}, {ID: 3}, {ID: 4}, {ID: 5, Alive: true}, {ID: 6}}
	require.Equal(t, []uint64{2, 3, 5}, livePeers(1, im, members))
}
