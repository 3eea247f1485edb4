package migrate

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/test/bubble"
)

// depose makes a broker other than the coordinator of the group g answer as if it still were, with an offset of its own; -1: none.
func depose(cluster *kfake.Cluster, offset int64) {
	deposed := (cluster.CoordinatorFor("g") + 1) % 3
	cluster.Control(func(req kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		msg := req.ResponseKind()
		switch resp := msg.(type) {
		case *kmsg.FindCoordinatorResponse:
			resp.Coordinators = []kmsg.FindCoordinatorResponseCoordinator{{Key: "g", NodeID: deposed}}
		case *kmsg.DescribeGroupsResponse:
			resp.Groups = []kmsg.DescribeGroupsResponseGroup{{Group: "g", State: "Empty"}}
		case *kmsg.OffsetFetchResponse:
			resp.Groups = []kmsg.OffsetFetchResponseGroup{{Group: "g", Topics: []kmsg.OffsetFetchResponseGroupTopic{{
				Topic: "t", Partitions: []kmsg.OffsetFetchResponseGroupTopicPartition{{Offset: offset}},
			}}}}
		default:
			return nil, nil, false
		}
		return msg, nil, cluster.CurrentNode() == deposed
	})
}

func mirroredAt(offset int64) *image.Link {
	return linkedPartitions{{"t", 0}: {Seen: offset, Sent: offset}}.link("g")
}

func requireLookFinds(t *testing.T, b *Bridge, link *image.Link, offset int64) {
	t.Helper()
	l := &look{Bridge: b, use: coordinator.ToJoin}
	g := l.read(t.Context(), []coordinator.Standing{{Name: "g", Link: link}})["g"]
	require.NoError(t, g.Err)
	require.Equal(t, offset, g.Offsets[Partition{"t", 0}].At)
}

func TestTheOffsetsOfADeposedCoordinatorAreNoReset(t *testing.T) {
	const mirrored = 306
	for name, c := range map[string]struct{ stale, current int64 }{
		"behind": {304, mirrored}, "ahead": {900, mirrored}, "missing": {-1, mirrored}, "beside a real reset": {304, 5},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				b, _, cluster := bridgeToCluster(t, new(bubble.Brake))
				_, err := b.cfg.Directory.RefreshBrokers(t.Context())
				require.NoError(t, err)
				require.NoError(t, b.client().Commit(t.Context(), "g", Offsets{{"t", 0}: {At: c.current}}))
				depose(cluster, c.stale)
				for range 12 { // the lookups go to each broker in turn
					requireLookFinds(t, b, mirroredAt(mirrored), c.current)
				}
			})
		})
	}
}

func TestAResetCountsWhileTheOtherBrokersAreSilent(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		b, _, cluster := bridgeToCluster(t, new(bubble.Brake))
		_, err := b.cfg.Directory.RefreshBrokers(t.Context())
		require.NoError(t, err)
		require.NoError(t, b.client().Commit(t.Context(), "g", Offsets{{"t", 0}: {At: 5}}))
		lookups := 0
		cluster.ControlKey(int16(kmsg.FindCoordinator), func(kmsg.Request) (kmsg.Response, error, bool) {
			cluster.KeepControl()
			lookups++
			return nil, nil, lookups > 1
		})
		requireLookFinds(t, b, mirroredAt(306), 5)
	})
}
