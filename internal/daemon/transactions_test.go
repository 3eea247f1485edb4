package daemon

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/raftstore"
)

func TestCommonTransactionVersion(t *testing.T) {
	const old, first, second, unannounced = 0, 1, 2, 3 // node ids
	im := new(nodes.Image)
	for level := range int32(3) {
		im.Nodes = append(im.Nodes, nodes.Node{ID: uint64(level), Settings: features(level)})
	}
	for name, c := range map[string]struct {
		other      raftstore.Member
		last, want int16
	}{
		"a lower setting":      {raftstore.Member{ID: first, Voter: true}, 2, 1},
		"an older release":     {raftstore.Member{ID: old, Voter: true}, 2, 0},
		"an older learner":     {raftstore.Member{ID: old}, 2, 0},
		"a learner that joins": {raftstore.Member{ID: unannounced}, 0, 2},
		"a voter that joins":   {raftstore.Member{ID: unannounced, Voter: true}, 2, 2},
		"a silent founder":     {raftstore.Member{ID: unannounced, Voter: true}, 0, 0},
	} {
		require.Equal(t, c.want, commonTransactionVersion(im, []raftstore.Member{{ID: second, Voter: true}, c.other}, c.last), name)
	}
}
