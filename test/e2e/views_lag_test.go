package e2e

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/lab"
)

// TestLagOfAViewComesToRest: the consumer has committed the offset behind the last record of each virtual partition, others' records lie
// behind that, and it has gone.
func TestLagOfAViewComesToRest(t *testing.T) {
	t.Parallel()
	t.Run("alone", func(t *testing.T) {
		t.Parallel()
		d := startDev(t)
		lagComesToRest(t, d.Bootstrap, d.Bootstrap)
	})
	t.Run("read through a follower", func(t *testing.T) {
		t.Parallel()
		c := newCluster(t, 3, 1)
		c.start(1, 2, 3)
		leader := c.leader(1, 2, 3)
		lagComesToRest(t, c.node(leader%3+1).Bootstrap, c.node(leader).Bootstrap)
	})
}

func lagComesToRest(t *testing.T, through, other string) {
	produce(t, other, "orders", 0, 60)
	r := runCommand(t, nil, "views", "create", "orders.x4", "--of", "orders", "--factor", "4", "--bootstrap", other)
	require.Equal(t, exitOK, r.code, r.stderr)
	consumeGroup(t, through, "g", "orders.x4", 60)
	admin := adminClient(t, other)
	behind := func(a *lab.Attempt) (lag int64) {
		lags, err := admin.Lag(testContext(t), "g")
		require.NoError(a, err)
		require.NoError(a, lags.Error())
		committed := 0
		for _, l := range lags["g"].Lag.Sorted() {
			if l.Commit.At >= 0 {
				require.NoError(a, l.Err)
				lag, committed = lag+l.Lag, committed+1
			}
		}
		require.Positive(a, committed)
		return lag
	}
	lab.Await(t, func(a *lab.Attempt) { require.Zero(a, behind(a)) })
	// A key that was read before: its virtual partition has an offset, which the daemon must not advance past the record.
	late := &kgo.Record{Topic: "orders", Key: []byte("0"), Value: []byte("late")}
	require.NoError(t, kafkaClient(t, other).ProduceSync(testContext(t), late).FirstErr())
	lab.Await(t, func(a *lab.Attempt) { require.Positive(a, behind(a)) })
	require.Equal(t, []string{"late"}, consumeGroup(t, through, "g", "orders.x4", 1), "what comes later is read, and nothing twice")
}
