package ranges_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
)

// newWideLookWorld is like wideWorld, with inspections and without members.
func newWideLookWorld(t *testing.T, app application) *lookWorld {
	t.Helper()
	w := newLookWorld(t, app)
	w.topic("t", 1, 12)
	for p := range int32(12) {
		w.logOf("t", p)[1] = 0
	}
	w.rate, w.batchTime = 1, time.Second
	w.spreads = true
	return w
}

func TestMembersThatCommitInTransactionsShareAHotPartition(t *testing.T) {
	w := newWideLookWorld(t, application{transacts: true})
	w.grow(4, w.app)
	w.burst(10_000)
	w.run(30 * time.Second)
	require.Equal(t, 4, w.atWork(3*time.Second), w.picture())
}

func TestAMemberWithoutReadKeepsNoHotPartitionWhole(t *testing.T) {
	w := newWideLookWorld(t, application{})
	w.guarded = true
	w.grow(3, w.app)
	w.grow(1, &application{stranger: true})
	w.burst(10_000)
	w.run(30 * time.Second)
	require.Equal(t, 3, w.atWork(3*time.Second), w.picture())
}

func TestAnOpenTransactionIsNoBacklog(t *testing.T) {
	w := wideWorld(t)
	w.rate = 0
	w.search = func(b *event.Backlog) {
		w.findBacklog(b)
		if b.Partition == 0 && !b.WantsIsolation {
			b.Limit += 10_000
		}
	}
	w.run(30 * time.Second)
	require.False(t, w.image().IsRange())
}

func TestNoLaneMovesWhileGatewaysWithholdATruncatedLog(t *testing.T) {
	w := wideWorld(t)
	w.burst(40_000)
	w.run(25 * time.Second)
	w.epochs["t-0"] = 1
	w.epochEnd, w.served = int64(len(w.keys))-20, int64(len(w.keys))
	w.run(5 * time.Second)
	require.Equal(t, 1, w.noticed(event.LogTruncated))
	joins := w.joins
	w.slowKey = 7
	w.run(50 * time.Second)
	require.Equal(t, joins, w.joins)
	w.run(40 * time.Second)
	require.Greater(t, w.joins, joins)
}
