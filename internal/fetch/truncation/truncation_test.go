package truncation

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/watch"
	"github.com/coordinatord/coordinatord/keyrange"
)

var (
	orders     = fetch.Log{Topic: "orders"}
	one, other = Reader{Number: 100}, Reader{Number: 101}
)

// cluster is two daemons beside a partition.
type cluster struct {
	watch.Kafka
	a, b   *Guard
	watch  *watch.Watch
	stored []keyrange.Position // by the groups

	mu    sync.Mutex
	epoch int32
	high  int64
	ends  map[int32]int64 // by leader epoch; for a missing one the leader cannot be reached
}

func (c *cluster) end(epoch int32, offset int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ends[epoch] = offset
}

func (c *cluster) Leader(fetch.Log) (broker, epoch int32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return 0, c.epoch
}

func (c *cluster) ResponseTime(fetch.Log) time.Duration { return 0 }

func (c *cluster) ListBounds(context.Context, int32, []watch.Request) []watch.Response {
	c.mu.Lock()
	defer c.mu.Unlock()
	return []watch.Response{{Epoch: c.epoch, High: c.high}}
}

func (c *cluster) EpochEnd(_ context.Context, _ fetch.Log, epoch int32) watch.EpochEnd {
	c.mu.Lock()
	defer c.mu.Unlock()
	if end, ok := c.ends[epoch]; ok {
		return watch.EpochEnd{Epoch: c.epoch, BatchEpoch: epoch, End: end}
	}
	return watch.EpochEnd{Code: 6}
}

func run(t *testing.T, test func(*testing.T, *cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{ends: map[int32]int64{}, high: 1000}
		c.watch = watch.New(c)
		defer c.watch.Close()
		cfg := Config{
			Watch: c.watch,
			ServedAnywhere: func(ctx context.Context, log fetch.Log, epoch int32) int64 {
				return c.a.Recall(ctx, log, epoch, max(c.a.Served(log, epoch), c.b.Served(log, epoch)), c.stored)
			},
			Log: zap.NewNop(),
		}
		c.a, c.b = New(cfg), New(cfg)
		defer c.a.Close()
		defer c.b.Close()
		require.True(t, c.admits(c.a, 0, one, 0))
		c.a.Note(orders, 0, 100)
		test(t, c)
	})
}

func (c *cluster) admits(g *Guard, epoch int32, r Reader, offset int64) bool {
	c.mu.Lock()
	c.epoch = epoch
	c.mu.Unlock()
	g.Prepare(orders, epoch, time.Second)
	return g.Admits(orders, epoch, r, offset)
}

func TestACleanElectionWithholdsNothing(t *testing.T) {
	run(t, func(t *testing.T, c *cluster) {
		c.end(0, 100)
		began := time.Now()
		require.True(t, c.admits(c.a, 1, one, 100))
		c.a.Note(orders, 1, 150)
		require.True(t, c.admits(c.b, 1, one, 150), "it has moved to the other daemon")
		require.Zero(t, time.Since(began))
		require.EqualValues(t, 100, c.a.Served(orders, 0))
	})
}

func TestReadersBeyondATruncationWaitAtEveryDaemon(t *testing.T) {
	run(t, func(t *testing.T, c *cluster) {
		c.end(0, 40)
		for _, g := range []*Guard{c.a, c.b} {
			require.False(t, c.admits(g, 1, one, 100))
			require.False(t, c.admits(g, 1, one, 41))
			require.True(t, c.admits(g, 1, one, 40))
			require.True(t, c.admits(g, 1, one, 70), "it has gone back")
			require.False(t, c.admits(g, 1, other, 70))
			require.True(t, c.admits(g, 1, other, 101), "nobody got that far in the old log")
		}
		time.Sleep(WithholdFor)
		require.True(t, c.admits(c.a, 1, other, 70))
	})
}

func TestANextOwnerIsAdmittedOnceTheCoordinatorVouches(t *testing.T) {
	run(t, func(t *testing.T, c *cluster) {
		c.end(0, 40)
		claims, verdicts := make(chan Claim, 100), make(chan bool)
		c.a.cfg.Vouches = func(ctx context.Context, claim *Claim) (vouched bool) {
			claims <- *claim
			select {
			case vouched = <-verdicts:
			case <-ctx.Done():
			}
			return vouched
		}
		require.False(t, c.admits(c.a, 1, one, 70))
		verdicts <- false
		synctest.Wait()
		require.False(t, c.admits(c.a, 1, one, 70))
		synctest.Wait()
		require.Equal(t, Claim{Log: orders, Epoch: 1, Reader: one, Offset: 70}, <-claims)
		require.Empty(t, claims, "not each fetch asks")

		time.Sleep(claimPause)
		synctest.Wait()
		require.False(t, c.admits(c.a, 1, one, 70))
		require.Equal(t, claimPause, (<-claims).Age)
		verdicts <- true
		synctest.Wait()
		require.True(t, c.admits(c.a, 1, one, 70))
		require.True(t, c.admits(c.a, 1, one, 90))
		require.False(t, c.admits(c.a, 1, other, 70))
		synctest.Wait()

		c.end(1, 20)
		require.False(t, c.admits(c.a, 2, one, 90), "the log was truncated again")
		verdicts <- true // to the older claim
		synctest.Wait()
		require.False(t, c.admits(c.a, 2, other, 70), "its claim was about the former log")
	})
}

func TestATruncationThatOnlyAFailedDaemonWouldReport(t *testing.T) {
	for _, truncated := range []bool{false, true} {
		run(t, func(t *testing.T, c *cluster) {
			c.stored = []keyrange.Position{{Offset: 800}}
			c.end(0, 900)
			if truncated {
				c.end(0, 500)
			}
			for _, g := range []*Guard{c.a, c.b} {
				require.Equal(t, !truncated, c.admits(g, 1, one, 800))
				require.Equal(t, !truncated, c.admits(g, 1, one, 850), "it has read beyond the stored end")
				require.True(t, c.admits(g, 1, one, 500))
				c.stored = []keyrange.Position{{Offset: 1000, LeaderEpoch: 1}} // the group has gone back
			}
		})
	}
}

func TestNothingIsAdmittedBeforeTheCheck(t *testing.T) {
	run(t, func(t *testing.T, c *cluster) {
		require.False(t, c.admits(c.a, 1, one, 0))
		c.end(0, 100)
		time.Sleep(retryPause)
		require.True(t, c.admits(c.a, 1, one, 0))
	})
}

func TestATruncationSomeEpochsAgo(t *testing.T) {
	run(t, func(t *testing.T, c *cluster) {
		c.end(0, 40)
		c.end(2, 500)
		require.False(t, c.admits(c.a, 3, one, 100))
	})
}

func TestASecondTruncation(t *testing.T) {
	run(t, func(t *testing.T, c *cluster) {
		c.end(0, 40)
		require.True(t, c.admits(c.a, 1, one, 40))
		c.a.Note(orders, 1, 90)
		c.end(1, 60)
		require.False(t, c.admits(c.a, 2, one, 90))
		require.False(t, c.admits(c.a, 2, other, 50), "it has not gone back after the first")
	})
}

func TestServedOffsetsOutlastAnOutageButNotTheirCheck(t *testing.T) {
	run(t, func(t *testing.T, c *cluster) {
		time.Sleep(2 * servedKept)
		require.EqualValues(t, 100, c.a.Served(orders, 0))
		time.Sleep(servedKept)
		require.Zero(t, c.a.Served(orders, 0))
	})
}

func TestAShrinkCountsOnce(t *testing.T) {
	run(t, func(t *testing.T, c *cluster) {
		for _, c.high = range []int64{20, 200} {
			time.Sleep(time.Second)
			c.watch.Bounds(t.Context(), orders, watch.Fresh())
		}
		require.False(t, c.a.Admits(orders, 0, one, 100), "a fetch that has waited meanwhile")
		require.False(t, c.admits(c.a, 0, one, 100))
		require.True(t, c.admits(c.a, 0, one, 0))
		c.a.Note(orders, 0, 50)
		c.end(0, 60)
		require.True(t, c.admits(c.a, 1, one, 50), "a clean election")
	})
}
