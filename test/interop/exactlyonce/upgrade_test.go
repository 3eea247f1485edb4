package exactlyonce

import (
	"context"
	"regexp"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// The applications start on v0.5.0, which offers transaction.version 1, and are never restarted. No daemon has the setting.
func TestUpgradeToTheBrokersVersionStopsNoApplication(t *testing.T) {
	old, err := lab.WithPositions.Build(t.Context(), t.TempDir())
	require.NoError(t, err)
	drivers := libraries(t)
	g := startRig(t, 3, func(o *testbed.Options) { o.Prepare = func(n *lab.Node) { n.Bin = old } })
	ctx, fail := context.WithCancelCause(t.Context())
	defer fail(nil)
	g.fail = fail
	rows := g.rows(drivers, regexp.MustCompile("-on-"+topic))
	var (
		feeder sync.WaitGroup
		done   atomic.Bool
	)
	g.spawn(&feeder, "input", func() error {
		_, err := g.feed(ctx, rows, &done)
		return err
	})
	for _, r := range rows {
		g.spawn(&g.background, r.name, func() error { return r.read(ctx) })
		r.members[0], err = r.start("dynamic")
		require.NoError(t, err)
		defer r.stop()
	}
	transact := func() {
		var all sync.WaitGroup
		for _, r := range rows {
			g.spawn(&all, r.name, func() error { return r.awaitTransactions(ctx, 3) })
		}
		all.Wait()
		require.NoError(t, context.Cause(ctx))
	}
	offers := func(want int16) {
		for _, addr := range g.Daemons.Addrs() {
			g.Await("the version", func(c *assert.CollectT) { require.Equal(c, want, transactionVersion(t, addr)) })
		}
	}
	transact()
	for _, n := range g.Daemons.Nodes {
		offers(1)
		require.NoError(t, n.Stop())
		n.Bin = testbed.Binary()
		require.NoError(t, n.Start(ctx))
		transact()
	}
	offers(2)
	// Each producer now gets a new connection beside older ones, whichever daemons it uses.
	for _, n := range g.Daemons.Nodes {
		require.NoError(t, n.Stop())
		require.NoError(t, n.Start(ctx))
		transact()
	}
	for _, r := range rows {
		txn, err := r.hold(ctx, r.members[0].offers, anySpan)
		require.NoError(t, err)
		staged, err := r.staged(ctx, r.name)
		txn.release()
		require.NoError(t, err)
		t.Logf("%s: epoch %d, %d errors", r.name, staged[0].ProducerEpoch, r.failures.Load())
		if r.name == "java-on-"+topic || r.name == "franz-go-on-"+topic {
			require.GreaterOrEqual(t, staged[0].ProducerEpoch, int16(3), "%s: version 2 raises the epoch with each transaction", r.name)
		}
	}
	done.Store(true)
	feeder.Wait()
	for _, r := range rows {
		g.spawn(&g.background, r.name, func() error { return r.finish(ctx) })
	}
	g.background.Wait()
	require.NoError(t, context.Cause(ctx))
	for _, r := range rows {
		require.Zero(t, r.failures.Load(), "%s had to start over", r.name)
	}
}

// awaitTransactions waits until the row's first member has staged offsets in n more transactions.
func (r *row) awaitTransactions(ctx context.Context, n int) error {
	for range n {
		txn, err := r.hold(ctx, r.members[0].offers, anySpan)
		if err != nil {
			return err
		}
		txn.release()
	}
	return nil
}
