package lab

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A single daemon, too, refuses a fetch of offsets while Kafka is slow to confirm the topic.
func TestBurstRetriesARefusedFetch(t *testing.T) {
	broker := kfake.MustCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "t"))
	defer broker.Close()
	broker.ControlKey(int16(kmsg.OffsetFetch), func(req kmsg.Request) (kmsg.Response, error, bool) {
		resp := req.ResponseKind().(*kmsg.OffsetFetchResponse)
		resp.ErrorCode = kerr.CoordinatorLoadInProgress.Code
		return resp, nil, true
	})
	burst := NewBurst(broker.ListenAddrs(), "t", 1)
	_, err := burst.Served(t.Context())
	require.NoError(t, err)
	require.NoError(t, burst.Stop())
}
