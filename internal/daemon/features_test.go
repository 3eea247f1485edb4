package daemon

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/raftstore"
)

func TestAJoiningNodeWithdrawsNoAPI(t *testing.T) {
	const old, upgraded, unannounced = 1, 2, 3 // node ids
	im := &nodes.Image{Nodes: []nodes.Node{{ID: old}, {ID: upgraded, Settings: new(Config).features()}}}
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
		require.Equal(t, c.want, featureConsumer.supportBy(im, raftstore.Member{ID: upgraded, Voter: true}, c.other).offers(c.last), name)
	}
}

func TestSupportIsThatOfTheLowestMember(t *testing.T) {
	older, current := raftstore.Member{ID: 1}, raftstore.Member{ID: 2, Voter: true}
	newLearner, newVoter := raftstore.Member{ID: 3}, raftstore.Member{ID: 4, Voter: true}
	im := &nodes.Image{Nodes: []nodes.Node{{ID: older.ID}, {ID: current.ID, Settings: new(Config).features()}}}
	require.Equal(t, supported, featureGate.supportBy(im, current), "a node that was removed does not count")
	require.Equal(t, learnerPending, featureGate.supportBy(im, newLearner, current))
	require.Equal(t, voterPending, featureGate.supportBy(im, newVoter, newLearner, current))
	require.Equal(t, voterPending, featureGate.supportBy(im), "the members are not known")
	require.Equal(t, unsupported, featureGate.supportBy(im, newVoter, older, current))

	require.False(t, featureFailover.announcedByAll(im))
	require.True(t, featureFailover.announcedByAll(&nodes.Image{Nodes: im.Nodes[1:]}))
}

// Older releases look for these keys, and for this value.
func TestFeatureKeysDoNotChange(t *testing.T) {
	announced := (&Config{TransactionVersion: 2}).features()
	for _, key := range []string{
		"views", "view-growth", "offset-rest", "summaries", "links", "failover", "share-groups", "consumer-protocol",
		"transaction-gate", "transactions.1", "transactions.2",
	} {
		require.Contains(t, announced, nodes.Setting{Key: "feature." + key, Value: "1"})
	}
}
