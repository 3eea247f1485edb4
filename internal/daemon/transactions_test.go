package daemon

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/raftstore"
)

func TestCommonTransactionVersion(t *testing.T) {
	const off, first, second, unannounced = 0, 1, 2, 3 // node ids
	im := new(nodes.Image)
	for level := range int16(3) {
		im.Nodes = append(im.Nodes, nodes.Node{ID: uint64(level), Settings: nodes.VersionSettings(level)})
	}
	for name, c := range map[string]struct {
		other      raftstore.Member
		last, want int16
	}{
		"a lower setting":        {raftstore.Member{ID: first, Voter: true}, 2, 1},
		"a voter without them":   {raftstore.Member{ID: off, Voter: true}, 2, 0},
		"a learner without them": {raftstore.Member{ID: off}, 2, 0},
		"a learner that joins":   {raftstore.Member{ID: unannounced}, 0, 2},
		"a voter that joins":     {raftstore.Member{ID: unannounced, Voter: true}, 2, 2},
		"and raises nothing":     {raftstore.Member{ID: unannounced, Voter: true}, 1, 1},
		"a silent founder":       {raftstore.Member{ID: unannounced, Voter: true}, 0, 0},
	} {
		require.Equal(t, c.want, commonTransactionVersion(im, []raftstore.Member{{ID: second, Voter: true}, c.other}, c.last), name)
	}
}
