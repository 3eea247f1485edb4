package relay

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/bubble"
)

func TestIsolatedNodeRefusesAtOnceUntilThereIsALeader(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		r := newRig(t, 2, func(c *RouterConfig) { c.Timeout = time.Hour })
		c := r.nodes[1].client(t)
		defer c.ended()
		waiting := c.commit(1)
		waiting.none(t)
		r.nodes[1].router.Isolate(true)
		require.EqualValues(t, 16, codeOf(t, get(t, waiting)))
		require.EqualValues(t, 16, codeOf(t, get(t, c.heartbeat(1))))

		r.lead(2, 1)
		commit := c.commit(2)
		call := r.nodes[1].calls.take(t)
		require.EqualValues(t, 2, offset(t, call), "the refused commit has no effect")
		accept(call)
		require.Zero(t, codeOf(t, get(t, commit)))
	})
}
