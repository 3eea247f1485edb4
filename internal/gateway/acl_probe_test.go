package gateway_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/gateway"
	"github.com/coordinatord/coordinatord/test/bubble"
)

// renewalDue is an age at which a cached permission is still valid, and is probed again in the background.
const renewalDue = testCache * 3 / 4

func TestProbeTimeoutIsRetriable(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		g := newGuard(t)
		c := dialRaw(t, newGuardedStand(t, g, true, gateway.RightsKafka).port(0)).login(1)
		g.hush()
		start := time.Now()
		require.Equal(t, int16(16), c.beat(3), "NOT_COORDINATOR, never a denial")
		require.Equal(t, 5*time.Second, time.Since(start))
		g.say(25)
		require.Zero(t, c.beat(4), "the late response is consumed, and the connection goes on")
	})
}

func TestAnonymousPermissionsAreRenewedInTheBackground(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		g := newGuard(t)
		c := dialRaw(t, newGuardedStand(t, g, false, gateway.RightsKafka).port(0))
		require.Zero(t, c.beat(1))
		g.hush()
		bubble.Advance(renewalDue)
		start := time.Now()
		require.Zero(t, c.beat(2))
		require.Zero(t, time.Since(start), "the heartbeat waited for the probe")
		synctest.Wait()
		require.Equal(t, 2, g.questions())
		g.say(30)
		synctest.Wait()
		require.Equal(t, int16(30), c.beat(3))
	})
}

func TestBrokerDiesWithAProbeInFlight(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		g := newGuard(t)
		c := dialRaw(t, newGuardedStand(t, g, true, gateway.RightsKafka).port(0)).login(1)
		require.Zero(t, c.beat(3))
		g.hush()
		bubble.Advance(renewalDue)
		require.Zero(t, c.beat(4))
		synctest.Wait()
		require.Equal(t, 2, g.questions())
		g.close()
		for i := range int32(3) {
			require.Zero(t, c.beat(5+i), "the cached permission counts while Kafka is down")
			bubble.Advance(testCache)
		}
	})
}
