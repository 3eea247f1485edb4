package virtual

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
)

// keysOf draws from 500 keys of one partition. The trial must place them with byPrefix.
func keysOf(partition int) Keys {
	return func(r *rand.Rand) string { return fmt.Sprint(partition, "-", r.IntN(500)) }
}

func byPrefix(key string) int32 { return int32(key[0] - '0') }

// slowKey makes the records of one key take a time.
func slowKey(app App, key string, slow time.Duration) App {
	usual := app.Cost
	app.Cost = func(r *Record) time.Duration {
		if r.Key == key {
			return slow
		}
		return usual(r)
	}
	return app
}

func only(key string) Keys { return func(*rand.Rand) string { return key } }

func (t *Trial) describe() (g httpapi.Group) {
	t.bench.Get("/v1/groups/"+t.Name, &g)
	return g
}

// lanes returns how many lanes the group has.
func (t *Trial) lanes() int {
	if l := t.describe().Lanes; l != nil {
		return l.Lanes
	}
	return 0
}

// Three members have a partition each. One is inside a record of 150 s when another's partition gets a burst.
func TestABurstDoesNotWaitForABusyMember(t *testing.T) {
	const cost = 20 * time.Millisecond
	with := func(app App, change func(*App)) App {
		change(&app)
		return app
	}
	cooperative := func(app *App) { app.Cooperative = true }
	for name, app := range map[string]App{
		"librdkafka":             Librdkafka(cost),
		"librdkafka/cooperative": with(Librdkafka(cost), cooperative),
		"Java":                   Java(cost),
		"Java/cooperative":       with(Java(cost), cooperative),
		"franz-go":               Franz(cost),
		"franz-go/KIP-848":       with(Franz(cost), func(app *App) { app.Options = []kgo.Opt{kgo.ServerSideBalancer()} }),
	} {
		for burst, goal := range map[int]float64{1500: 1.25, 6000: 0.85} {
			if burst == 1500 && name != "librdkafka" {
				continue
			}
			t.Run(fmt.Sprint(name, "/", burst), func(t *testing.T) {
				Run(t, func(b *Bench) {
					trials := []*Trial{b.Lanes(3), b.Control(3)}
					for _, tr := range trials {
						tr.PlaceBy(byPrefix)
						tr.Add(3, slowKey(app, "0-slow", 150*time.Second))
					}
					time.Sleep(20 * time.Second)
					for _, tr := range trials {
						for p := range 3 {
							tr.Write(20, keysOf(p))
						}
					}
					time.Sleep(10 * time.Second)
					for _, tr := range trials {
						tr.Write(1, only("0-slow"))
					}
					time.Sleep(2 * time.Second)
					var took []float64
					from := b.Now()
					for _, tr := range trials {
						tr.Write(burst, keysOf(1))
					}
					for _, tr := range trials {
						tr.Drain()
						calls := slices.DeleteFunc(tr.Calls(), func(c Call) bool { return c.Partition != 1 })
						took = append(took, (calls[len(calls)-1].End - from).Seconds())
					}
					t.Logf("the burst takes %.1f s on lanes, and %.1f s on partitions", took[0], took[1])
					require.LessOrEqual(t, took[0]/took[1], goal)
				})
			})
		}
	}
}

// The long record begins so shortly before the move that nothing shows it. Its member is offered lanes, does not take them, and stays.
func TestAMemberThatHasJustBecomeBusyLosesItsOfferAndStays(t *testing.T) {
	consumerProtocol := Franz(20 * time.Millisecond)
	consumerProtocol.Options = []kgo.Opt{kgo.ServerSideBalancer()}
	for name, app := range map[string]App{
		"librdkafka": Librdkafka(20 * time.Millisecond), "Java": Java(20 * time.Millisecond), "franz-go/KIP-848": consumerProtocol,
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, func(b *Bench) {
				tr := b.Lanes(3)
				tr.PlaceBy(byPrefix)
				tr.Add(3, slowKey(app, "0-slow", 150*time.Second))
				time.Sleep(20 * time.Second)
				for p := range 3 {
					tr.Write(20, keysOf(p))
				}
				time.Sleep(10 * time.Second)
				from := b.Now()
				tr.Write(6000, keysOf(1))
				tr.Write(1, keysOf(0))
				time.Sleep(time.Second)
				tr.Write(1, only("0-slow"))
				tr.Drain()
				calls := slices.DeleteFunc(tr.Calls(), func(c Call) bool { return c.Partition != 1 })
				require.Less(t, calls[len(calls)-1].End-from, 100*time.Second, "one member needs 120 s")
			})
		})
	}
}

// A member has a worker for each of two partitions, one of which hangs. Asked to rebalance, sarama would stop the other worker too.
func TestAMemberWithAHangingWorkerIsOfferedNoLane(t *testing.T) {
	for _, live := range [][]int{{1}, {0, 1}} {
		Run(t, func(b *Bench) {
			tr, app := b.Lanes(4), Java(30*time.Millisecond)
			tr.PlaceBy(byPrefix)
			app.HangsAt, app.CommitEvery = "0-bad", time.Second
			members := tr.Add(2, app)
			for p := range 4 {
				tr.Write(20, keysOf(p))
			}
			for _, p := range live {
				tr.Feed(2, time.Hour, keysOf(p))
			}
			time.Sleep(30 * time.Second)
			ownerOf := func(p int32) *Member {
				calls := tr.Calls()
				return members[calls[slices.IndexFunc(calls, func(c Call) bool { return c.Partition == p })].Member]
			}
			require.Same(t, ownerOf(0), ownerOf(1))
			require.NotSame(t, ownerOf(0), ownerOf(2))
			before := ownerOf(0).Assignments()
			tr.Write(1, only("0-bad"))
			time.Sleep(4 * time.Second)
			tr.Write(5000, keysOf(2))
			time.Sleep(time.Minute)
			require.Equal(t, before, ownerOf(0).Assignments(), "live partitions: %v", live)
		})
	}
}

// One offset follows the last commit of two quiet partitions, as a transaction marker does. Their members have nothing else to do.
func TestAnOffsetThatIsNeverCommittedKeepsNoIdleMemberFromABurst(t *testing.T) {
	Run(t, func(b *Bench) {
		tr, app := b.Lanes(3), Java(30*time.Millisecond)
		tr.PlaceBy(byPrefix)
		app.HangsAt = "marker"
		tr.Add(3, app)
		for p := range 3 {
			tr.Write(20, keysOf(p))
		}
		time.Sleep(20 * time.Second)
		tr.PlaceBy(func(string) int32 { return 0 })
		tr.Write(1, only("marker"))
		tr.PlaceBy(func(string) int32 { return 1 })
		tr.Write(1, only("marker"))
		tr.PlaceBy(byPrefix)
		tr.Write(6000, keysOf(2))
		time.Sleep(100 * time.Second)
		require.Less(t, tr.Pending(), 1500, "one member leaves 2,700")
	})
}

// A sink commits after 20 records of a partition, and keeps up easily with 6 records a second. Its tasks start 4 s apart.
func TestASinkThatCommitsByCountKeepsALaneForEachTask(t *testing.T) {
	const file, perSecond = 20, 6
	for name, story := range map[string]struct {
		tasks, backlog int
		settles        time.Duration
	}{
		"3 tasks":         {tasks: 3, settles: 30 * time.Second},
		"5 tasks":         {tasks: 5, settles: 30 * time.Second},
		"after a backlog": {tasks: 3, backlog: 3000, settles: 5 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, func(b *Bench) {
				trials, app := []*Trial{b.Lanes(1), b.Control(story.tasks)}, Sink(20*time.Millisecond, file)
				for _, tr := range trials {
					tr.Write(story.backlog, EvenKeys(5000))
					tr.Feed(perSecond, time.Hour, EvenKeys(5000))
				}
				for range story.tasks {
					for _, tr := range trials {
						tr.Add(1, app)
					}
					time.Sleep(4 * time.Second)
				}
				time.Sleep(10 * time.Second)
				require.Equal(t, story.backlog > 0, trials[0].lanes() > story.tasks, "only a backlog is divided evenly")
				time.Sleep(story.settles)
				var waiting [2]int64 // in proportion to the mean time until a record is committed
				for range 30 {
					time.Sleep(3 * time.Second)
					for i, tr := range trials {
						g := tr.describe()
						require.Empty(t, g.Stalls)
						waiting[i] += *g.LagRecords
					}
				}
				ratio := float64(waiting[0]) / float64(waiting[1])
				t.Logf("%d lanes; records wait %.2f times as long as on partitions", trials[0].lanes(), ratio)
				require.Equal(t, story.tasks, trials[0].lanes())
				require.LessOrEqual(t, ratio, 1.25)
				require.Zero(t, trials[0].Tally().Repeated)
			})
		})
	}
}

// One key has 40 % of a backlog in three partitions. Twelve members on lanes run beside three on partitions.
func TestAGiantKeyGetsAMemberToItself(t *testing.T) {
	const cost, during = 50 * time.Millisecond, 150 * time.Second
	for name, app := range map[string]App{"librdkafka": Librdkafka(cost), "Java": Java(cost)} {
		t.Run(name, func(t *testing.T) {
			Run(t, func(b *Bench) {
				lanes, control := b.Lanes(3), b.Control(3)
				for tr, members := range map[*Trial]int{lanes: 12, control: 3} {
					tr.Write(60_000, EvenKeys(5000).With("giant", 0.4))
					tr.Add(members, app)
				}
				time.Sleep(during)
				giant := func(tr *Trial) []Call {
					return slices.DeleteFunc(tr.Calls(), func(c Call) bool { return c.Key != "giant" })
				}
				ours := giant(lanes)
				late := slices.DeleteFunc(slices.Clone(ours), func(c Call) bool { return c.Begin < b.Now()-time.Minute })
				share, ratio := float64(len(late))*cost.Seconds()/60, float64(len(ours))/float64(len(giant(control)))
				t.Logf("the key has %.2f of a member in the last minute, and gets %.2f times the records", share, ratio)
				require.Greater(t, share, 0.95)
				require.GreaterOrEqual(t, ratio, 1.4, "a member of its own from the start gives 1.56")
			})
		})
	}
}

func TestOtherKeysGetConsumersBesideAGiantOne(t *testing.T) {
	Run(t, func(b *Bench) {
		tr := b.Lanes(3)
		tr.Write(50_000, EvenKeys(2000).With("giant", 0.6))
		tr.Add(6, Librdkafka(50*time.Millisecond))
		time.Sleep(30 * time.Second)
		for range 6 {
			time.Sleep(10 * time.Second)
			others := 20_000
			for _, c := range tr.Calls() {
				if c.Key != "giant" {
					others--
				}
			}
			var lag httpapi.GroupLag
			b.Get("/v1/groups/"+tr.Name+"/lag?per_consumer=1000", &lag)
			require.Equal(t, 2, lag.UsefulConsumers)
			require.InDelta(t, 1+float64(others)/1000, *lag.WantedConsumers, 3)
		}
	})
}

// The first rates on lanes cover the members' start. They must not keep the group from being balanced until its end.
func TestSkewedKeysEndTogether(t *testing.T) {
	for _, headStart := range headStarts[:2] {
		for name, app := range map[string]App{"Java": Java(cost), "librdkafka": Librdkafka(cost)} {
			t.Run(fmt.Sprint(name, "/", headStart), func(t *testing.T) {
				Run(t, func(b *Bench) {
					tr := b.Lanes(1)
					tr.Write(backlog, ZipfKeys(50_000, 0.8))
					tr.Add(1, app)
					time.Sleep(headStart)
					tr.Add(members-1, app)
					tail := tr.Drain() - tr.Calls()[backlog*9/10].End
					t.Logf("the last tenth takes %.1f s", tail.Seconds())
					require.Less(t, tail, backlog/4*cost/members, "2.5 times the ideal")
				})
			})
		}
	}
}

// Each poll takes 3 s whatever its size, as for a bulk insert.
func TestMembersThatPayForEachBatchAreNotRebalanced(t *testing.T) {
	app := Java(0)
	app.PollCost, app.CommitEvery = 3*time.Second, 0
	Run(t, func(b *Bench) {
		tr := b.Lanes(1)
		tr.Feed(40, 4*time.Minute, ZipfKeys(100, 1))
		all := tr.Add(4, app)
		assignments := func() (n int) {
			for _, m := range all {
				n += m.Assignments()
			}
			return n
		}
		time.Sleep(time.Minute)
		before := assignments()
		time.Sleep(3 * time.Minute)
		require.Equal(t, before, assignments())
	})
}

// Each further lane could cost such members another batch.
func TestANewGroupThatPaysForEachBatchGetsALaneForEachMember(t *testing.T) {
	app := Java(0)
	app.PollCost, app.CommitEvery, app.PollRecords = 3*time.Second, 0, 10_000
	Run(t, func(b *Bench) {
		tr := b.Lanes(1)
		tr.Write(120_000, EvenKeys(50_000))
		tr.Add(3, app)
		tr.Drain()
		numbers := make(map[int32]bool)
		for _, c := range tr.Calls() {
			numbers[c.Number] = true
		}
		delete(numbers, 0)
		require.Len(t, numbers, 3)
	})
}
