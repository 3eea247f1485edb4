package ranges_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// The rebalance that follows the end of sharing must not be lost with the leader that began it.
func TestLeaderChangeAfterTheLastRangeMemberHasLeft(t *testing.T) {
	w := newRangeWorld(t, rangeConfig(), 1)
	a, p := w.worker("a"), w.plainClient("p", "range")
	a.rejoin()
	p.rejoin()
	require.Zero(t, p.slots(0))
	a.leave()
	require.False(t, w.image().IsRange())
	w.Failover(false)
	require.Equal(t, image.RebalanceInProgress, p.beat(), "else it would never get what is free")
	j := p.joinEvent()
	w.do(j)
	r := w.replies[j.Req].(event.JoinResult)
	require.Equal(t, image.None, r.Code)
	p.generation, p.protocol = r.Generation, *r.ProtocolName
	classicSync(t, w, []*client{p})
	w.Failover(false)
	assert.Equal(t, image.None, p.beat(), "a generation has begun since")
	w.pass(time.Second)
	assert.Equal(t, image.None, p.beat())
}
