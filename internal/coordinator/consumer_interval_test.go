package coordinator

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/bubble"
)

func TestTheHeartbeatIntervalCoversAnOffsetFetchAtASlowKafka(t *testing.T) {
	for _, c := range []struct{ measured, session, want time.Duration }{
		{100 * time.Millisecond, 45 * time.Second, time.Second},
		{1200 * time.Millisecond, 45 * time.Second, 5 * time.Second},
		{1200 * time.Millisecond, 6 * time.Second, 2 * time.Second},
	} {
		bubble.Run(t, func(t *testing.T) {
			w := newWorld(t, func(cfg *Config) {
				(&slowKafka{measured: c.measured}).install(cfg)
				cfg.Group.Consumer.SessionTimeout = c.session
				cfg.Group.Consumer.HeartbeatInterval = time.Second
			}).lead()
			joined := get[*kmsg.ConsumerGroupHeartbeatResponse](t, w.consumerBeat(0, "orders"))
			require.EqualValues(t, c.want.Milliseconds(), joined.HeartbeatIntervalMillis)
		})
	}
}
