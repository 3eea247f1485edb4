package load

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestRetryRepeatsOnlyBusyCodes(t *testing.T) {
	kafka := kfake.MustCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "t"))
	defer kafka.Close()
	c, err := Dial(kafka.ListenAddrs()[0])
	require.NoError(t, err)
	defer c.Close()
	c.Retry = true
	for _, code := range []*kerr.Error{kerr.NotCoordinator, kerr.UnknownTopicOrPartition} {
		kafka.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.OffsetCommit}, Topic: "t", Err: code, Count: 2})
	}
	resp, err := c.Request(CommitRequest("g", "t", 1, 1))
	require.NoError(t, err)
	require.ErrorIs(t, CheckCommit(resp), kerr.UnknownTopicOrPartition)
}
