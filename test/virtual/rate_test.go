package virtual

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/daemon"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
)

const rateWindow = 10 * time.Second

func limitedTrial(b *Bench, partitions, rate, backlog int) *Trial {
	tr := b.Lanes(partitions)
	tr.Configure(laneconfig.MaxRate, fmt.Sprint(rate))
	writeHistory(tr, backlog, EvenKeys(5000))
	return tr
}

// handledRates returns the least and the most records a second in any rateWindow between two times.
func handledRates(tr *Trial, from, to time.Duration) (least, most float64) {
	least = 1e9
	calls := tr.Calls()
	for begin := from; begin+rateWindow <= to; begin += rateWindow / 20 {
		n := 0.0
		for _, c := range calls {
			if begin <= c.End && c.End < begin+rateWindow {
				n++
			}
		}
		least, most = min(least, n/rateWindow.Seconds()), max(most, n/rateWindow.Seconds())
	}
	return least, most
}

func assignments(members []*Member) (n int) {
	for _, m := range members {
		n += m.Assignments()
	}
	return n
}

func TestALimitedGroupGetsItsRate(t *testing.T) {
	batches := func(cost time.Duration) App {
		app := Java(time.Millisecond)
		app.PollCost = cost
		return app
	}
	for name, c := range map[string]struct {
		partitions, members, rate int
		app                       App
		unpaced                   bool
		// tolerance is for single windows. One may have four or six polls of 2 s, or 20 records of all members.
		tolerance float64
	}{
		"Java on lanes":               {3, 12, 60, Java(30 * time.Millisecond), false, 0.05},
		"librdkafka on lanes":         {3, 12, 60, Librdkafka(30 * time.Millisecond), false, 0.05},
		"franz-go on lanes":           {3, 12, 60, Franz(30 * time.Millisecond), false, 0.05},
		"whole partitions":            {6, 2, 60, Java(time.Millisecond), false, 0.05},
		"without pacing":              {6, 2, 60, Librdkafka(time.Millisecond), true, 0.05},
		"nearly saturated":            {3, 3, 90, Java(30 * time.Millisecond), false, 0.05},
		"a sink that counts":          {6, 2, 60, Sink(time.Millisecond, 300), false, 0.05},
		"a cost for each batch":       {4, 4, 60, batches(2 * time.Second), false, 0.35},
		"a small cost for each batch": {1, 1, 80, batches(time.Second / 2), false, 0.25},
		"fewer than the consumers":    {3, 12, 2, Java(30 * time.Millisecond), false, 0.1},
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, func(b *Bench) {
				tr := limitedTrial(b, c.partitions, c.rate, 15_000)
				began := b.Now()
				members := tr.Add(c.members, c.app)
				time.Sleep(50 * time.Second)
				settled, before, handled := b.Now(), assignments(members), len(tr.Calls())
				time.Sleep(100 * time.Second)

				least, _ := handledRates(tr, settled, b.Now())
				_, most := handledRates(tr, began, b.Now())
				t.Logf("%.1f to %.1f records a second of %d", least, most, c.rate)
				require.InEpsilon(t, c.rate, least, c.tolerance)
				require.InEpsilon(t, c.rate, most, c.tolerance)
				require.InEpsilon(t, c.rate, float64(len(tr.Calls())-handled)/(b.Now()-settled).Seconds(), min(c.tolerance, 0.1), "on average")
				require.Equal(t, before, assignments(members), "the limit is no reason to rebalance")
				require.Zero(t, tr.Tally().Repeated)

				var g httpapi.Group
				b.Get("/v1/groups/"+tr.Name, &g)
				require.Empty(t, g.Stalls)
				require.Empty(t, g.Lanes.Findings)
				require.True(t, g.Lanes.Rate.Reached)
				require.Empty(t, g.Lanes.Rate.SharedClientID)
				var lag httpapi.GroupLag
				b.Get("/v1/groups/"+tr.Name+"/lag?per_consumer=10", &lag)
				require.EqualValues(t, c.members, *lag.WantedConsumers)
			}, func(cfg *daemon.Config) { cfg.LanePacing = !c.unpaced })
		})
	}
}

// One partition has the whole backlog. Its owner alone can take the rate at first, and no longer once that is raised.
func TestOnlyAGroupBelowItsRateIsBalanced(t *testing.T) {
	Run(t, func(b *Bench) {
		tr := b.Lanes(3)
		tr.Configure(laneconfig.MaxRate, "20")
		members := tr.Add(3, Java(30*time.Millisecond))
		tr.Write(30, EvenKeys(5000))
		time.Sleep(time.Minute)
		before := assignments(members)
		tr.PlaceBy(func(string) int32 { return 0 })
		writeHistory(tr, 15_000, EvenKeys(5000))
		time.Sleep(2 * time.Minute)
		require.Equal(t, before, assignments(members))

		tr.Configure(laneconfig.MaxRate, "80")
		time.Sleep(90 * time.Second)
		least, most := handledRates(tr, b.Now()-30*time.Second, b.Now())
		require.InEpsilon(t, 80, least, 0.05)
		require.InEpsilon(t, 80, most, 0.05)
	})
}

// A record waits minutes for its turn, which is neither a stall nor a stuck key.
func TestAWaitForTheRateIsNoStall(t *testing.T) {
	Run(t, func(b *Bench) {
		tr := limitedTrial(b, 100, 1, 3000)
		tr.Configure(laneconfig.ParkAfter, "20000")
		members := tr.Add(2, Java(time.Millisecond))
		time.Sleep(30 * time.Second)
		before := assignments(members)
		for range 12 {
			time.Sleep(20 * time.Second)
			var g httpapi.Group
			b.Get("/v1/groups/"+tr.Name, &g)
			require.Empty(t, g.Stalls)
			require.Nil(t, g.Lanes.Probe)
		}
		require.Equal(t, before, assignments(members))
	})
}

// One of three librdkafka consumers hangs for a minute, while its library goes on fetching.
func TestAMemberThatHangsSavesUpLittle(t *testing.T) {
	Run(t, func(b *Bench) {
		const rate = 60
		tr := limitedTrial(b, 3, rate, 15_000)
		var hang atomic.Bool
		app := Librdkafka(0)
		app.Cost = func(*Record) time.Duration {
			if hang.Swap(false) {
				return time.Minute
			}
			return time.Millisecond
		}
		tr.Add(3, app)
		time.Sleep(40 * time.Second)
		hang.Store(true)
		hung := b.Now()
		time.Sleep(100 * time.Second)
		least, _ := handledRates(tr, hung+15*time.Second, hung+time.Minute)
		_, most := handledRates(tr, hung, b.Now())
		t.Logf("%.1f to %.1f records a second", least, most)
		require.Greater(t, least, 0.95*rate, "the others get its part")
		require.Less(t, most, 1.4*rate, "a minute of its part would be three times the rate")
	})
}

// Another reader has the client id and the host of the only member.
func TestAReaderWithAMembersClientID(t *testing.T) {
	Run(t, func(b *Bench) {
		tr := limitedTrial(b, 2, 20, 9000)
		members := tr.Add(2, Java(time.Millisecond))
		time.Sleep(30 * time.Second)
		read := func(partitions ...int32) (n int) {
			from := make(map[int32]kgo.Offset)
			for _, p := range partitions {
				from[p] = kgo.NewOffset().AtStart()
			}
			client := b.Client(kgo.ClientID(members[0].clientID()), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{tr.Name: from}))
			defer client.Close()
			ctx, cancel := context.WithTimeout(b.T.Context(), rateWindow)
			defer cancel()
			for ctx.Err() == nil {
				n += client.PollFetches(ctx).NumRecords()
			}
			return n
		}
		shared := func() string {
			var g httpapi.Group
			b.Get("/v1/groups/"+tr.Name, &g)
			return g.Lanes.Rate.SharedClientID
		}
		require.Equal(t, 9000, read(0, 1), "the member does not hold both")
		require.Empty(t, shared())
		var held int32
		for _, c := range tr.Calls() {
			if c.Member == 0 {
				held = c.Number
			}
		}
		require.Less(t, read(held), 200)
		require.Equal(t, members[0].clientID(), shared())
	})
}

func TestTheLimitBeginsAndEndsWhileTheGroupRuns(t *testing.T) {
	Run(t, func(b *Bench) {
		tr := b.Lanes(2)
		tr.Add(1, Franz(time.Millisecond))
		tr.Write(30, EvenKeys(5000))
		time.Sleep(30 * time.Second)
		tr.Configure(laneconfig.MaxRate, "50")
		time.Sleep(rateWindow) // for the fetch that waits at the broker
		began := b.Now()
		writeHistory(tr, 9000, EvenKeys(5000))
		time.Sleep(30 * time.Second)
		least, most := handledRates(tr, began, b.Now())
		require.InEpsilon(t, 50, least, 0.05)
		require.InEpsilon(t, 50, most, 0.05)
		tr.Configure(laneconfig.Mode, "off")
		began = b.Now()
		require.Less(t, tr.Drain()-began, 20*time.Second)
	})
}
