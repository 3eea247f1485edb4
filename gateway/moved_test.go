package gateway

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"go.uber.org/zap"
)

func TestAMismatchOfClustersKeepsItsType(t *testing.T) {
	InBubble(t, func(t *testing.T) {
		c := NewCluster(t, kfake.NumBrokers(1), kfake.ClusterID("other"))
		d := OpenDirectory(t, DirectoryConfig{Seeds: c.ListenAddrs(), Ports: testPorts}, zap.NewNop())
		setBrokers(t, d, 0)
		d.Start(t.Context())
		_, err := d.Cluster(testContext(t))
		want := &ClusterMismatchError{Known: "abc", Found: "other"}
		require.Equal(t, want, err)
		require.Equal(t, want, d.Err())
		require.ErrorContains(t, err, `"other"`)
	})
}

func TestListOffsetsInTheOldTypes(t *testing.T) {
	InBubble(t, func(t *testing.T) {
		c := NewCluster(t, kfake.NumBrokers(1), kfake.SeedTopics(1, "t"))
		d := newDirectory(t, c.ListenAddrs(), nil)
		got := d.ListOffsets(testContext(t), []OffsetAsk{{Topic: "t", At: AtLatest}, {Topic: "t", Partition: 1, At: AtEarliest}})
		require.NoError(t, got[0].Err)
		require.Zero(t, got[0].Offset)
		require.ErrorIs(t, got[1].Err, kerr.UnknownTopicOrPartition)
	})
}
