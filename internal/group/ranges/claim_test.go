package ranges_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

func TestClaimAfterAChangeOfLeader(t *testing.T) {
	w := newRangeWorld(t, rangeConfig(), 1)
	two := w.worker("x", "y")
	two.rejoin()
	w.Failover(false)
	other := w.worker("y")
	other.rejoin()
	require.Equal(t, 1, w.noticed(event.WorkerFenced))
	require.Equal(t, image.RebalanceInProgress, two.beat(), "it has lost a worker")
	two.rejoin() // it still declares both, as before the leader changed
	assert.Equal(t, []string{"x"}, two.has.Workers)
	assert.Equal(t, 1, w.noticed(event.WorkerFenced), "the newest claim counts")
}
