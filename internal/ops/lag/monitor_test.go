package lag

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

const interval = 5 * time.Second

// startMonitor runs a monitor, and returns a function that lets rounds pass. The test may change the model between its calls.
func startMonitor(t *testing.T, m *model, groups func(context.Context) ([]Group, error)) (*Monitor, func(rounds int)) {
	monitor := &Monitor{Meter: m.meter(t), Interval: interval}
	var turn sync.Mutex // orders the test's changes before the next round, for the race detector
	monitor.Groups = func(ctx context.Context) ([]Group, error) {
		turn.Lock()
		turn.Unlock() //nolint:staticcheck // see turn
		return groups(ctx)
	}
	turn.Lock()
	t.Cleanup(turn.Unlock)
	go monitor.Run(t.Context())
	return monitor, func(rounds int) {
		turn.Unlock()
		time.Sleep(time.Duration(rounds) * interval)
		synctest.Wait()
		turn.Lock()
	}
}

func TestHistory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newModel()
		var notLeading error
		monitor, pass := startMonitor(t, m, func(context.Context) ([]Group, error) { return []Group{readerAt("view", 0).group()}, notLeading })
		require.Nil(t, monitor.Last().Group("view"))
		began := time.Now()
		pass(1)
		m.write(100, 10, evenKeys)
		pass(1)
		m.listErr = errors.New("connection refused")
		pass(1)
		require.Equal(t, []Point{{began.Add(interval), 0, 0}, {began.Add(2 * interval), 100, interval}, {began.Add(3 * interval), -1, -1}},
			monitor.Last().History("view"))
		pass(200)
		require.Len(t, monitor.Last().History("view"), int(HistoryLength/interval)+1)

		notLeading = errors.New("not the leader")
		pass(1)
		require.Empty(t, monitor.Last().Ranked)
		pass(int(unusedFor/interval) + 1)
		require.Empty(t, monitor.Meter.logs)
	})
}

func TestAnOldRoundIsNotServed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stalled := false
		monitor, pass := startMonitor(t, newModel(), func(ctx context.Context) ([]Group, error) {
			if stalled {
				<-ctx.Done()
			}
			return []Group{readerAt("topic", 0).group()}, ctx.Err()
		})
		pass(1)
		stalled = true
		pass(2)
		require.NotNil(t, monitor.Last().Group("topic"))
		pass(int(maxDelay / interval))
		require.Nil(t, monitor.Last().Group("topic"))
	})
}

func TestActiveGroupsAndOldRecordsRankFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newModel()
		m.write(8, 8, oneKey)
		time.Sleep(time.Minute)
		m.write(100, 10, evenKeys)
		stuck := readerAt("ranges", m.end)
		stuck.offsets[stuck.share(modelRecord{key: oneKey(0)})] = 0
		var groups []Group
		add := func(name string, r reader, members int, active time.Time) {
			groups = append(groups, Group{Name: name, Members: members, Active: active, Topics: r.group().Topics})
		}
		add("abandoned", readerAt("topic", 0), 0, time.Time{})
		add("at rest", readerAt("topic", m.end), 1, time.Time{})
		add("busy", readerAt("view", 8), 1, time.Time{})
		add("less busy", readerAt("view", 50), 1, time.Time{})
		add("stuck", stuck, 0, time.Now())
		groups = append(groups, Group{Name: "connect", Members: 1})
		monitor, pass := startMonitor(t, m, func(context.Context) ([]Group, error) { return groups, nil })
		ranked := func() (names []string) {
			for _, p := range monitor.Last().Ranked {
				names = append(names, p.Group.Name)
			}
			return names
		}
		pass(1)
		require.Equal(t, []string{"stuck", "busy", "less busy", "at rest", "abandoned"}, ranked())
		pass(int(activeFor / interval))
		require.Equal(t, []string{"busy", "less busy", "at rest", "abandoned", "stuck"}, ranked())
	})
}
