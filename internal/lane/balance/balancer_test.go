package balance

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const recordTime = 30 * time.Millisecond

// play runs a scenario with each habit and some seeds.
func play(t *testing.T, name string, seeds, partitions int, scenario func(t *testing.T, m *model)) {
	t.Helper()
	for _, h := range habits {
		for seed := range seeds {
			t.Run(fmt.Sprint(name, ",", h.name, ",", seed), func(t *testing.T) {
				m := newModel(seed, partitions, h)
				scenario(t, m)
				require.Zero(t, m.undone, "no consumer buffers")
			})
		}
	}
}

func (m *model) report(t *testing.T) (whole, busiest float64) {
	t.Helper()
	whole, busiest = m.drain()
	t.Logf("drain %.2f, busiest %.2f, %d divisions, %d lanes", whole, busiest, m.divisions, len(m.partitions[0].target))
	return whole, busiest
}

func TestMembersThatAreEquallyBehindAreLeftAlone(t *testing.T) {
	play(t, "lanes", 3, 1, func(t *testing.T, m *model) {
		m.write(0, 32_000, m.even)
		m.add(16, recordTime)
		m.report(t)
		require.Zero(t, m.divisions)
	})
	play(t, "overloaded partitions", 1, 4, func(t *testing.T, m *model) {
		for p := range 4 {
			m.produce(p, 50, m.even)
		}
		m.add(4, recordTime)
		m.run(5 * time.Minute)
		require.Zero(t, m.divisions)
	})
}

func TestMembersThatComeOneByOneFinishTogether(t *testing.T) {
	play(t, "16", 3, 1, func(t *testing.T, m *model) {
		m.write(0, 48_000, m.even)
		for range 16 {
			m.add(1, recordTime)
			m.run(4 * time.Second)
		}
		whole, _ := m.report(t)
		require.Less(t, whole, 1.2)
	})
}

func TestABacklogInOnePartitionIsSharedByAll(t *testing.T) {
	for _, row := range []struct {
		members int
		unpaced bool
		speedup float64
	}{{4, false, 3}, {12, false, 8}, {12, true, 8}, {24, false, 14}} {
		play(t, fmt.Sprint(row), 2, 12, func(t *testing.T, m *model) {
			m.unpaced = row.unpaced
			m.write(0, row.members*int(2*time.Minute/recordTime), m.even)
			m.add(row.members, recordTime)
			quiet := len(m.partitions[1].target)
			whole, _ := m.report(t)
			require.Greater(t, float64(row.members)/whole, row.speedup)
			require.Len(t, m.partitions[1].target, quiet)
			require.True(t, m.partitions[0].Hot())
			m.run(minCoolTime + 10*time.Second)
			require.False(t, m.partitions[0].Hot())
			require.Equal(t, Cooled, m.State())
			m.add(1, recordTime)
			require.Equal(t, BySlots, m.State())
		})
	}
}

func TestMembersThatJoinBeforeAnyRateIsKnownGoToTheBacklog(t *testing.T) {
	m := newModel(1, 12, habits[0])
	m.write(0, 96_000, m.even)
	m.add(12, recordTime)
	m.run(10 * time.Second)
	m.add(12, recordTime)
	require.Len(t, m.partitions[1].target, 1, "a quiet partition stays whole")
	require.GreaterOrEqual(t, len(m.partitions[0].target), 24)
}

// One step for 400 members on 300 partitions, a tenth of which have a backlog.
func BenchmarkRedivide(b *testing.B) {
	m := newModel(1, 300, habits[0])
	for p := range 30 {
		m.write(p, 20_000, m.even)
	}
	m.add(400, recordTime)
	for p := range 30 {
		m.partitions[p].Profile = m.partitions[p].sample(0)
	}
	in := m.input()
	for b.Loop() {
		m.state = ByWork
		m.Redivide(in)
	}
}

func TestASlowMemberGetsLess(t *testing.T) {
	for _, cost := range []time.Duration{recordTime * 5 / 2, recordTime * 4} {
		play(t, cost.String(), 3, 1, func(t *testing.T, m *model) {
			m.write(0, 24_000, m.even)
			m.add(16, recordTime)
			m.consumers[5].cost = cost
			_, busiest := m.report(t)
			require.Less(t, busiest, 1.3)
			require.LessOrEqual(t, m.divisions, 3)
		})
	}
}

func TestSkewedKeysAreDividedByTheirRecords(t *testing.T) {
	play(t, "Zipf", 5, 1, func(t *testing.T, m *model) {
		m.write(0, 24_000, m.zipf(50_000, 0.8))
		m.add(16, recordTime)
		_, busiest := m.report(t)
		require.Less(t, busiest, 1.15)
	})
}

func TestAGroupNearItsCapacityCatchesUp(t *testing.T) {
	play(t, "85 %", 10, 1, func(t *testing.T, m *model) {
		keys := inTurn(m.even(), 20+20*m.dice.IntN(5))
		m.write(0, 1100, keys) // at 9 records a second, that takes two minutes
		m.produce(0, 51, keys)
		m.add(3, 50*time.Millisecond)
		m.run(3 * time.Minute)
		t.Log(m.pending, m.divisions)
		require.Less(t, m.pending, 51)
	})
}

func TestEachOfSixSlowKeysIsIsolated(t *testing.T) {
	for _, members := range []int{4, 6} {
		play(t, fmt.Sprint(members), 3, 1, func(t *testing.T, m *model) {
			m.produce(0, 200, inTurn(0, 200))
			m.add(members, time.Millisecond)
			m.run(30 * time.Second)
			for i := range 6 {
				m.slowSlot = slotOf(m.dice.IntN(200))
				m.run(50 * time.Second)
				m.punctual = 0
				m.run(30 * time.Second)
				require.Greater(t, float64(m.punctual)/(30*200), 0.9, "key %d", i)
			}
			m.run(2 * time.Minute)
			require.Equal(t, Slow, m.Use().Limit)
			m.requireSteady(t, 2*time.Minute)
			t.Log(m.divisions, len(m.partitions[0].target))
		})
	}
}

func (m *model) requireSteady(t *testing.T, d time.Duration) {
	t.Helper()
	before := m.divisions
	m.run(d)
	require.Equal(t, before, m.divisions, "divisions")
}

func TestASteadySkewedLoadCausesNoRebalance(t *testing.T) {
	for _, partitions := range []int{1, 12} {
		play(t, fmt.Sprint(partitions), 3, partitions, func(t *testing.T, m *model) {
			m.produce(0, 200, m.zipf(1000, 0.8))
			m.add(8, recordTime)
			m.run(4 * time.Minute)
			m.requireSteady(t, 10*time.Minute)
			require.Less(t, m.pending, 200)
			require.NotEqual(t, Cooled, m.State())
		})
	}
}

func TestAPartitionCoolsWhenItsMembersAreFastAgain(t *testing.T) {
	play(t, "outage", 1, 12, func(t *testing.T, m *model) {
		m.produce(0, 150, m.even)
		m.add(4, time.Millisecond)
		for _, cost := range []time.Duration{time.Millisecond, recordTime, time.Millisecond} {
			for _, c := range m.consumers {
				c.cost = cost
			}
			m.run(2 * time.Minute)
			require.Equal(t, cost == recordTime, m.partitions[0].Hot())
		}
	})
}

func TestMembersThatPayForEachBatchAreNotBehind(t *testing.T) {
	for _, rate := range []float64{1, 10, 200} {
		play(t, fmt.Sprint(rate), 2, 1, func(t *testing.T, m *model) {
			m.batchTime = 3 * time.Second
			m.produce(0, rate, m.zipf(100, 1))
			m.add(4, time.Microsecond)
			m.requireSteady(t, 5*time.Minute)
		})
	}
}

func TestUseNamesTheLimit(t *testing.T) {
	for _, row := range []struct {
		keys, members int
		limit         Limit
	}{{1, 1, HeavyKey}, {5, 5, HeavyKey}, {5000, 32, Owners}} {
		play(t, fmt.Sprint(row), 1, 40, func(t *testing.T, m *model) {
			m.write(0, 60_000, inTurn(0, row.keys))
			m.add(40, recordTime)
			m.run(time.Minute)
			require.Equal(t, row.limit, m.Use().Limit)
			require.Equal(t, row.members, m.Use().Members)
			busy := 0
			for _, c := range m.consumers {
				if c.freeAt >= m.now {
					busy++
				}
			}
			require.Equal(t, row.members, busy)
		})
	}
}

// An autoscaler would answer each gap with more members, and so cause the next.
func TestUseOutlastsARebalance(t *testing.T) {
	play(t, "five keys", 1, 1, func(t *testing.T, m *model) {
		m.write(0, 60_000, inTurn(0, 5))
		m.add(2, recordTime)
		m.run(time.Minute)
		m.add(3, recordTime)
		for range 30 {
			m.run(time.Second)
			require.Equal(t, 5, m.Use().Members)
		}
		m.drain()
		m.run(10 * time.Second)
		require.Equal(t, NoBacklog, m.Use().Limit)
	})
}

// A shared database makes all members slow, by a factor that keeps changing, so no two measure the same rate.
func TestACommonSlowdownCausesFewRebalances(t *testing.T) {
	const seeds = 4
	divisions := 0
	play(t, "database", seeds, 1, func(t *testing.T, m *model) {
		m.produce(0, 185, m.zipf(1000, 0.8))
		m.add(8, recordTime)
		m.run(3 * time.Minute)
		before, searched := m.divisions, false
		for range 60 {
			factor := 1 + m.dice.Float64()
			for _, c := range m.consumers {
				c.cost = time.Duration(float64(recordTime) * factor * (0.85 + 0.3*m.dice.Float64()))
			}
			m.run(5 * time.Second)
			searched = searched || m.Searching()
		}
		require.False(t, searched, "no key is slow")
		divisions += m.divisions - before
	})
	require.LessOrEqual(t, divisions, 6*seeds*len(habits), "about one a minute: at the limit of their capacity, some members do fall behind")
}

func TestTheEndOfAPauseIsNotTakenForALargerBatch(t *testing.T) {
	play(t, "half of the members", 1, 1, func(t *testing.T, m *model) {
		const pause = 2 * time.Minute
		m.write(0, 60_000, m.even)
		m.add(8, recordTime)
		m.run(20 * time.Second)
		for i, c := range m.consumers[:4] {
			c.freeAt = m.now + pause + time.Duration(i)*time.Second
		}
		m.run(pause + 8*time.Second)
		whole, _ := m.report(t)
		require.Less(t, whole, 1.15)
	})
}
