package daemon

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/raftstore"
)

func TestAllAnnounce(t *testing.T) {
	const old, upgraded, unannounced = 1, 2, 3 // node ids
	im := &nodes.Image{Nodes: []nodes.Node{{ID: old}, {ID: upgraded, Settings: []nodes.Setting{featureConsumer}}}}
	for name, c := range map[string]struct {
		other      raftstore.Member
		last, want bool
	}{
		"an older release":     {raftstore.Member{ID: old, Voter: true}, true, false},
		"an older learner":     {raftstore.Member{ID: old}, true, false},
		"a learner that joins": {raftstore.Member{ID: unannounced}, false, true},
		"a voter that joins":   {raftstore.Member{ID: unannounced, Voter: true}, true, true},
		"a silent founder":     {raftstore.Member{ID: unannounced, Voter: true}, false, false},
	} {
		require.Equal(t, c.want, allAnnounce(featureConsumer, im, []raftstore.Member{{ID: upgraded, Voter: true}, c.other}, c.last), name)
	}
}
