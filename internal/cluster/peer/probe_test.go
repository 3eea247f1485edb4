package peer

import (
	"context"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/bubble"
)

func probeOf(t *testing.T, other testPort) *Probe {
	probe := port(t, 1, nil).Probe(2, func() []string { return []string{other.Addr().String()} })
	var running sync.WaitGroup
	running.Go(func() { probe.Run(t.Context()) })
	t.Cleanup(running.Wait)
	return probe
}

func TestAProbeSeesAnEndAndAReturnAtTheNextCall(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		other := port(t, 2, nil)
		probe := probeOf(t, other)
		require.Zero(t, probe.Refused(t.Context()), "a node that is not ready has not ended")
		other.Handle(Ping, Echo)
		require.Zero(t, probe.Refused(t.Context()))

		require.NoError(t, other.Close())
		since := probe.Refused(t.Context())
		require.NotZero(t, since)
		require.Equal(t, since, probe.Refused(t.Context()))

		port(t, 2, func(c *Config) { c.Listen = other.Addr().String() }).Handle(Ping, Echo)
		require.Zero(t, probe.Refused(t.Context()))
	})
}

func TestASilentNodeIsWaitedForOnce(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		probe := port(t, 1, nil).Probe(2, nil) // without Run no ping ends
		over, cancel := context.WithCancel(t.Context())
		cancel()
		require.Zero(t, probe.Refused(over))

		ctx, cancel := context.WithTimeout(t.Context(), bubble.Timeout)
		defer cancel()
		require.Zero(t, probe.Refused(ctx))
		require.NoError(t, ctx.Err())
	})
}
