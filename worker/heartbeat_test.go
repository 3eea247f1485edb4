package worker

import (
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// wire/krframe/PROTOCOL.md, 6.2.
func TestAHeartbeatThatAJoinOvertookIsIgnored(t *testing.T) {
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1))
	require.NoError(t, err)
	defer cluster.Close()
	cl, err := kgo.NewClient(kgo.SeedBrokers(cluster.ListenAddrs()...))
	require.NoError(t, err)
	defer cl.Close()
	for _, overtaken := range []bool{true, false} {
		h := newHeartbeater(&Client{cfg: Config{Group: "g", SessionTimeout: 3 * time.Minute}}, cl, nil, slog.New(slog.DiscardHandler))
		h.joinedAs("m", 1)
		h.joinedAs("m", 2)
		cluster.ControlKey(kmsg.Heartbeat.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
			if overtaken {
				h.joinedAs("m", 3)
			}
			resp := req.ResponseKind().(*kmsg.HeartbeatResponse)
			resp.ErrorCode = kerr.IllegalGeneration.Code
			return resp, nil, true
		})
		require.True(t, h.heartbeat(t.Context()))
		require.Equal(t, overtaken, len(h.events) == 0)
	}
}
