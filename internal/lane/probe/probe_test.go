package probe

import (
	"flag"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/lane"
)

var seeds = flag.Uint64("seeds", 30, "how many random clients each test plays")

func (m *model) requireBlame(t *testing.T, bad Culprit) {
	t.Helper()
	m.run(20 * time.Minute)
	require.Equal(t, Parking, m.state, "%v", m)
	require.Equal(t, bad, m.Culprit(), "%v", m)
}

// requireRecovery ends all faults, and awaits the end of any probe.
func (m *model) requireRecovery(t *testing.T) {
	t.Helper()
	m.down, m.starved = nil, false
	m.runUntil(5*time.Minute, func() bool { return !m.Running() })
	require.False(t, m.Running(), "%v", m)
}

func TestEachKindOfClientHasItsBadRecordBlamed(t *testing.T) {
	for seed := range *seeds {
		m := randomModel(seed)
		m.requireBlame(t, m.poison(500, m.dice.IntN(500)))
		require.LessOrEqual(t, m.failuresInside, 5, "seed %d: %v", seed, m)
	}
}

func TestABatchCostsFiveFailuresAtMostWhereverItsBadRecordLies(t *testing.T) {
	for at := range 500 {
		m := newModel(uint64(at), 1, client{fault: leaves})
		m.requireBlame(t, m.poison(500, at))
		require.LessOrEqual(t, m.failuresInside, 5, "%v", m)
		require.Len(t, m.events(Begun), 1)
	}
}

func TestALogThatHasEndedKeepsWitnesses(t *testing.T) {
	m := newModel(1, 1, client{fault: crashes})
	m.rate = 0
	m.requireBlame(t, m.poison(500, 480))
}

func TestALoneRecordAwaitsAWitness(t *testing.T) {
	m := newModel(1, 1, client{fault: crashes})
	m.rate = 0
	bad := m.poison(1, 0)
	m.runUntil(time.Hour, func() bool { return m.state == BackedOff })
	require.Contains(t, m.Note(), "no other lane has a record")
	m.rate = 1
	m.requireBlame(t, bad)
}

func TestOnlyABadRecordIsBlamedAmongMany(t *testing.T) {
	for seed := range *seeds {
		m := randomModel(seed)
		for range 10 {
			m.poison(4, 1)
		}
		m.run(time.Hour)
		require.True(t, m.bad[m.Culprit()], "seed %d: %v", seed, m)
	}
}

func TestAnOutageBlamesNothing(t *testing.T) {
	for seed := range *seeds {
		m := randomModel(seed)
		m.down = func(time.Duration) bool { return true }
		m.run(time.Duration(80+m.dice.IntN(200)) * time.Second)
		m.requireRecovery(t)
	}
}

func TestAFlappingOutageBlamesNothing(t *testing.T) {
	for seed := range *seeds {
		m := randomModel(seed)
		var down bool
		var flipsAt time.Duration
		m.down = func(now time.Duration) bool {
			for now >= flipsAt {
				down = !down
				flipsAt += time.Duration(1+m.dice.IntN(map[bool]int{true: 60, false: 15}[down])) * time.Second
			}
			return down
		}
		m.run(5 * time.Minute)
		assert.NotEqual(t, Parking, m.state, "seed %d: %v", seed, m)
	}
}

func TestHealthyClientsAreNeverProbed(t *testing.T) {
	for name, play := range map[string]func(m *model){
		"idle":        func(m *model) { m.rate = 0 },
		"rare commit": func(m *model) { m.interval = after - time.Second },
		"slow broker": func(m *model) { m.starved = true },
		"commits its last record": func(m *model) {
			m.offByOne = true
			m.run(after)
			m.rate = 0
		},
		"commits its last record under the hold of a merge": func(m *model) {
			m.offByOne = true
			m.run(after)
			m.holdings[0].Held = true
		},
		"busy with another partition": func(m *model) {
			m.batch = 2
			m.poison(2000, -1)
		},
		"killed in a deploy": func(m *model) {
			for range 5 {
				m.kill()
				m.changesAt += time.Minute
				m.run(time.Minute + 2*session)
			}
		},
		"stopped": func(m *model) {
			m.leave()
			m.changesAt += time.Minute
		},
	} {
		m := newModel(1, 3, client{})
		play(m)
		m.run(5 * time.Minute)
		assert.Empty(t, m.told, name)
	}
}

func TestAHealthyLogIsNotRead(t *testing.T) {
	m := newModel(1, 1, client{interval: time.Second})
	m.runUntil(time.Minute, func() bool { return !assert.Zero(t, m.Questions()[0].Most) })
}

func TestATrialThatIsNotServedDoesNotFail(t *testing.T) {
	m := newModel(1, 1, client{fault: seeks})
	m.poison(20, 0)
	m.runUntil(time.Minute, m.Running)
	m.starved = true
	m.runUntil(time.Hour, func() bool { return !m.Running() })
	require.Contains(t, m.Note(), "was not served")
	require.Empty(t, m.events(TrialFailed))
}

func TestAMemberThatHangsForEverIsNamed(t *testing.T) {
	m := newModel(1, 1, client{fault: hangs})
	m.poison(20, 10)
	m.runUntil(time.Hour, func() bool { return m.state == BackedOff })
	require.Contains(t, m.Note(), `member "first" fails every trial`)
	require.Len(t, m.events(TrialFailed), maxInRow)
}

func TestRareCommitsMakeProbesBackOff(t *testing.T) {
	m := newModel(1, 1, client{every: 200})
	m.run(time.Hour)
	require.NotEqual(t, Parking, m.state)
	require.NotEmpty(t, m.events(Begun))
	require.Less(t, len(m.events(Begun)), 12)
	require.Greater(t, m.committed(m.cut[0]), int64(len(m.slots[0])-1000))
}

func TestARecordThatFailsOnlyInABatchIsNotBlamed(t *testing.T) {
	m := newModel(1, 1, client{fault: crashes})
	bad := m.poison(500, 300)
	m.runUntil(time.Hour, func() bool {
		m.bad[bad] = m.trial == nil || m.trial.size > 1
		return m.state == BackedOff
	})
	require.Contains(t, m.Note(), "the records of a failed trial have passed")
}

func TestAFilteredRecordIsAcquitted(t *testing.T) {
	for note, slots := range map[string][]uint32{"have passed": {1 << 31, 2}, "holds back no other": {1 << 31, 1 << 31, 1 << 31}} {
		m := newModel(1, 1, client{fault: filters})
		m.rate = 0
		m.run(after)
		m.down = func(time.Duration) bool { return !m.Running() }
		bad := m.write(0)
		bad.Slot, m.slots[0][bad.Offset] = 1, 1
		m.bad[bad] = true
		m.slots[0] = append(m.slots[0], slots[0])
		m.runUntil(time.Minute, func() bool { return m.trial != nil })
		m.slots[0] = append(m.slots[0], slots[1:]...)
		m.runUntil(time.Hour, func() bool { return !m.Running() })
		require.Contains(t, m.Note(), note, "%v", m)
	}
}

func TestMembersThatCommitAsTheyShutDownFrameNoRecord(t *testing.T) {
	for _, shutDown := range []func(*model){(*model).leave, (*model).kill} { // a static member does not leave
		m := newModel(1, 1, client{fault: crashes})
		m.poison(20, 0)
		m.runUntil(time.Hour, func() bool { return m.alone })
		clear(m.bad)
		for range 2 * doubtfulStrikes {
			m.runUntil(time.Minute, func() bool { return m.vouched && !m.dead && m.member != "" })
			shutDown(m)
			m.step()
		}
		require.NotEqual(t, Parking, m.state, "%v", m)
	}
}

func TestARetriedRecordAtTheCommittedOffsetMayBeProcessed(t *testing.T) {
	m := newModel(1, 1, client{offByOne: true})
	m.rate = 0
	m.run(after)
	last := m.committed(m.cut[0])
	slot := m.slots[0][last]
	m.cut[0].Range.Lo, m.cut[0].Range.Hi = slot, slot
	m.holdings = nil
	m.Retried(Culprit{m.cut[0].Log, lane.Record{Offset: -1, Slot: slot}}, last)
	m.run(time.Minute)
	m.leave()
	m.run(time.Minute)
	require.Empty(t, m.told)
}

func TestAMemberThatDiesBeforeItIsServedFailsNoTrial(t *testing.T) {
	for name, due := range map[string]func(*trial) bool{
		"backlog": func(*trial) bool { return true },
		"suspect": func(t *trial) bool { return t.confirms },
	} {
		m := newModel(1, 1, client{fault: crashes})
		bad := m.poison(20, 10)
		m.runUntil(time.Hour, func() bool { return m.trial != nil && due(m.trial) })
		require.NotNil(t, m.trial, name)
		failed := len(m.events(TrialFailed))
		m.kill()
		m.changesAt = m.clock + answerLasts/2
		m.run(answerLasts / 2)
		assert.Len(t, m.events(TrialFailed), failed, name)
		m.requireBlame(t, bad)
	}
}
