package daemon

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/cluster/feature"
	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/raftstore"
)

func TestAJoiningNodeWithdrawsNoAPI(t *testing.T) {
	const old, upgraded, unannounced = 1, 2, 3 // node ids
	im := &nodes.Image{Nodes: []nodes.Node{{ID: old}, {ID: upgraded, Settings: features(0)}}}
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
		require.Equal(t, c.want, feature.Consumer.SupportBy(im, raftstore.Member{ID: upgraded, Voter: true}, c.other).Offers(c.last), name)
	}
}

func TestSupportIsThatOfTheLowestMember(t *testing.T) {
	older, current := raftstore.Member{ID: 1}, raftstore.Member{ID: 2, Voter: true}
	newLearner, newVoter := raftstore.Member{ID: 3}, raftstore.Member{ID: 4, Voter: true}
	im := &nodes.Image{Nodes: []nodes.Node{{ID: older.ID}, {ID: current.ID, Settings: features(0)}}}
	require.Equal(t, feature.Supported, feature.Gate.SupportBy(im, current), "a node that was removed does not count")
	require.Equal(t, feature.LearnerPending, feature.Gate.SupportBy(im, newLearner, current))
	require.Equal(t, feature.VoterPending, feature.Gate.SupportBy(im, newVoter, newLearner, current))
	require.Equal(t, feature.VoterPending, feature.Gate.SupportBy(im), "the members are not known")
	require.Equal(t, feature.Unsupported, feature.Gate.SupportBy(im, newVoter, older, current))

	require.False(t, feature.Failover.AnnouncedByAll(im))
	require.True(t, feature.Failover.AnnouncedByAll(&nodes.Image{Nodes: im.Nodes[1:]}))
}

// Older releases look for these keys, and for this value.
func TestFeatureKeysDoNotChange(t *testing.T) {
	announced := features(2)
	for _, key := range []string{
		"views", "view-growth", "offset-rest", "summaries", "links", "failover", "share-groups", "consumer-protocol",
		"transaction-gate", "transactions.1", "transactions.2",
	} {
		require.Contains(t, announced, nodes.Setting{Key: "feature." + key, Value: "1"})
	}
}
