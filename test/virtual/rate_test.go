package virtual

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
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

// Neither a long interval between commits nor commits by count hold a librdkafka consumer back.
func TestAConsumerGetsItsRateHoweverItCommits(t *testing.T) {
	const rate = 100
	for name, begin := range map[string]func(*Trial){
		"a backlog shortly before a rare commit": func(tr *Trial) {
			app := Librdkafka(0)
			app.CommitEvery = 30 * time.Second
			tr.Add(1, app)
			time.Sleep(28 * time.Second)
		},
		"by count, after a lull": func(tr *Trial) {
			sink := tr.Add(1, Sink(0, 500))[0]
			tr.Write(40, EvenKeys(5000))
			time.Sleep(15 * time.Second)
			second := tr.Add(1, Sink(0, 500))[0] // at whose join the first commits a few records
			time.Sleep(15 * time.Second)
			second.Stop()
			time.Sleep(15 * time.Second)
			tr.Write(6, EvenKeys(5000))
			time.Sleep(2 * time.Minute)
			require.Greater(tr.bench.T, sink.Assignments(), 1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, func(b *Bench) {
				tr := limitedTrial(b, 2, rate, 0)
				begin(tr)
				writeHistory(tr, 12_000, EvenKeys(5000))
				began := b.Now()
				time.Sleep(100 * time.Second)
				least, _ := handledRates(tr, began+2*time.Second, b.Now())
				require.InEpsilon(t, rate, least, 0.05)
			})
		})
	}
}

// Each start of the static member has another client id, as each pod has another address.
func TestAStaticMemberStaysLimitedAfterARestart(t *testing.T) {
	for name, limitsFirst := range map[string]bool{"under the limit": true, "before the limit": false} {
		t.Run(name, func(t *testing.T) {
			Run(t, func(b *Bench) {
				tr, app := b.Control(2), Franz(time.Millisecond)
				app.Options = []kgo.Opt{kgo.InstanceID("a")}
				limit := func() {
					tr.Configure(laneconfig.Mode, "on")
					tr.Configure(laneconfig.MaxRate, "20")
				}
				if limitsFirst {
					limit()
				}
				first := tr.Add(1, app)[0]
				time.Sleep(20 * time.Second)
				first.Stop()
				time.Sleep(5 * time.Second)
				second := tr.Add(1, app)[0]
				time.Sleep(20 * time.Second)
				if !limitsFirst {
					limit()
				}
				time.Sleep(20 * time.Second)
				began, before := b.Now(), second.Assignments()
				writeHistory(tr, 5000, EvenKeys(5000))
				time.Sleep(30 * time.Second)
				_, most := handledRates(tr, began, b.Now())
				require.InEpsilon(t, 20, most, 0.05)
				tr.Configure(laneconfig.MaxRate, "30")
				time.Sleep(20 * time.Second)
				require.Equal(t, before, second.Assignments())
			})
		})
	}
}

// addNeighbour starts the only member of another group, with the client id and host of a trial's first member. It counts its records.
func addNeighbour(tr *Trial, group string) *atomic.Int64 {
	handled := new(atomic.Int64)
	client := tr.bench.Client(kgo.ClientID(tr.members[0].clientID()), kgo.ConsumerGroup(group), kgo.ConsumeTopics(tr.Name))
	tr.running.Go(func() {
		for tr.life.Err() == nil {
			handled.Add(int64(client.PollFetches(tr.life).NumRecords()))
		}
	})
	return handled
}

// Two further groups have the client id and the host of the limited one. One has a higher limit, and one has no lanes.
func TestCommitsTellGroupsWithOneClientApart(t *testing.T) {
	const backlog = 21_000
	for name, c := range map[string]struct{ ahead, behind int }{"level": {}, "behind": {behind: 3000}, "ahead": {ahead: 3000}} {
		for seconds := range 3 { // the phase of the commits
			t.Run(fmt.Sprint(name, seconds), func(t *testing.T) {
				Run(t, func(b *Bench) {
					tr := b.Lanes(2)
					tr.Configure(laneconfig.MaxRate, "10")
					(&Trial{Name: "lanes-faster", bench: b, life: tr.life}).Configure(laneconfig.MaxRate, "100")
					writeHistory(tr, c.ahead+c.behind, EvenKeys(5000))
					if c.behind > 0 {
						commitEnds(tr, tr.Name)
					} else if c.ahead > 0 {
						commitEnds(tr, "lanes-faster")
						commitEnds(tr, "free")
					}
					tr.Add(1, Librdkafka(0))
					time.Sleep(time.Duration(seconds) * 1370 * time.Millisecond)
					faster, free := addNeighbour(tr, "lanes-faster"), addNeighbour(tr, "free")
					time.Sleep(10 * time.Second)
					began := b.Now()
					writeHistory(tr, backlog, EvenKeys(5000))
					time.Sleep(70 * time.Second)
					require.EqualValues(t, backlog+c.behind, free.Load())

					settled, before := b.Now(), faster.Load()
					time.Sleep(30 * time.Second)
					require.InEpsilon(t, 30*100, faster.Load()-before, 0.05)
					least, _ := handledRates(tr, settled, b.Now())
					_, most := handledRates(tr, began, b.Now())
					require.InEpsilon(t, 10, least, 0.05)
					require.InEpsilon(t, 10, most, 0.05)
					var g httpapi.Group
					b.Get("/v1/groups/"+tr.Name, &g)
					require.Empty(t, g.Lanes.Rate.SharedClientID)
				})
			})
		}
	}
}

// commitEnds has a stopped group skip the records that a trial's topic has.
func commitEnds(tr *Trial, group string) {
	admin := kadm.NewClient(tr.bench.Client())
	ends, err := admin.ListEndOffsets(tr.life, tr.Name)
	require.NoError(tr.bench.T, err)
	require.NoError(tr.bench.T, admin.CommitAllOffsets(tr.life, group, ends.Offsets()))
}

// The limited group commits nothing, so nothing tells its member from the others.
func TestEachGroupThatSharesALimitSaysSo(t *testing.T) {
	Run(t, func(b *Bench) {
		tr := limitedTrial(b, 2, 10, 5000)
		(&Trial{Name: "lanes-faster", bench: b, life: tr.life}).Configure(laneconfig.MaxRate, "100")
		tr.Add(1, Sink(0, 5000))
		time.Sleep(10 * time.Second)
		addNeighbour(tr, "lanes-faster")
		addNeighbour(tr, "free")
		time.Sleep(40 * time.Second)
		describe := func(group string) (g httpapi.Group) {
			b.Get("/v1/groups/"+group, &g)
			require.NotNil(t, g.Lanes)
			return g
		}
		require.Contains(t, fmt.Sprint(describe(tr.Name).Lanes.Notes), "so the two share --max-rate")
		for _, group := range []string{"lanes-faster", "free"} {
			require.Contains(t, fmt.Sprint(describe(group).Lanes.Notes), `shares the --max-rate of the group "`+tr.Name+`", 10 records a second`)
		}
		require.Equal(t, 1, describe("lanes-faster").Lanes.UsefulConsumers)
	})
}

// Another reader has the client id and the host of a member, whose commits are too rare to tell the two apart.
func TestAReaderWithAMembersClientID(t *testing.T) {
	Run(t, func(b *Bench) {
		tr := limitedTrial(b, 2, 20, 9000)
		members := tr.Add(2, Sink(time.Millisecond, 9000))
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

// librdkafka fetches ahead at the whole rate, while its application takes a quarter of that.
func TestAGroupThatOnlyFetchesAtItsRateWantsMoreConsumers(t *testing.T) {
	Run(t, func(b *Bench) {
		tr := limitedTrial(b, 1, 100, 30000)
		tr.Add(1, Librdkafka(40*time.Millisecond))
		time.Sleep(70 * time.Second)

		var g httpapi.Group
		b.Get("/v1/groups/"+tr.Name, &g)
		require.InEpsilon(t, 100, g.Lanes.Rate.Served, 0.1)
		require.False(t, g.Lanes.Rate.Reached)
		require.InEpsilon(t, 25, g.Lanes.Rate.Committed, 0.25)
		var lag httpapi.GroupLag
		b.Get("/v1/groups/"+tr.Name+"/lag?per_consumer=10", &lag)
		require.InDelta(t, 4, *lag.WantedConsumers, 1)
	})
}
