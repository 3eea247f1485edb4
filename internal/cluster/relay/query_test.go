package relay

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/test/bubble"
)

func TestQueryAwaitsALeaderThatWaitsForKafka(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		r := newRig(t, 2, func(c *RouterConfig) { c.Timeout = time.Second })
		r.nodes[0].server.cfg.Query = func(ctx context.Context, target string) (int, []byte) {
			takes, _ := time.ParseDuration(target)
			await.Sleep(ctx, takes)
			return 200, nil
		}
		r.lead(1, 1)
		status, _, err := r.nodes[1].router.Query(t.Context(), "10s")
		require.NoError(t, err)
		require.Equal(t, 200, status)
		_, _, err = r.nodes[1].router.Query(t.Context(), "1m")
		require.EqualError(t, err, "the leader has not responded")
	})
}
