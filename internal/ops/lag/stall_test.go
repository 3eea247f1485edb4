package lag

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/ops/lag/stall"
	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/test/bubble"
)

func TestStalls(t *testing.T) {
	at := func(offset int64, members int) Group {
		g := readerAt("topic", offset).group()
		g.Members, g.Active = members, time.Now()
		g.Topics[0].Whole = members > 0
		return g
	}
	for name, tc := range map[string]struct {
		group func(round int) Group
		want  []stall.Stall
	}{
		"a hang":       {func(int) Group { return at(7, 1) }, []stall.Stall{{Offset: 7}}},
		"a crash loop": {func(round int) Group { return at(7, round%2) }, []stall.Stall{{Offset: 7}}},
		"no commit": {func(round int) Group {
			g := at(-1, 1-round%2)
			g.Topics = g.Topics[:g.Members]
			return g
		}, []stall.Stall{{Uncommitted: true}}},
		"a topic that is no longer read": {func(int) Group {
			g := at(7, 1)
			g.Topics[0].Whole = false
			return g
		}, nil},
		"a commit that is held after a reset": {func(int) Group {
			g := at(7, 1)
			g.Held = true
			return g
		}, nil},
		"a backlog":       {func(round int) Group { return at(int64(round), 1) }, nil},
		"aborted records": {func(int) Group { return at(100, 1) }, nil},
		"a stopped group": {func(round int) Group {
			g := at(7, 0)
			g.Active = g.Active.Add(-time.Duration(round) * interval)
			return g
		}, nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			m, round := newModel(), 0
			m.write(100, 10, evenKeys)
			m.transaction(5, false)
			monitor, pass := startMonitor(t, m, func(context.Context) ([]Group, error) { return []Group{tc.group(round)}, nil })
			for ; round < 10; round++ {
				pass(1)
			}
			now := monitor.Meter.Measure(t.Context(), tc.group(round))
			for i := range tc.want {
				tc.want[i].Topic, tc.want[i].For = now.Topics[0].Name, 9*interval
				tc.want[i].Slots = keyrange.Whole()
			}
			require.Equal(t, tc.want, monitor.Last().Stalls(&now), name)
		})
	}
}

func TestStallsNameWhyTheRecordsAreNotRead(t *testing.T) {
	for want, fault := range map[string]func(*model){
		"broker 1 is slow": func(m *model) {
			m.fetchDelay = time.Minute
			m.fetchCode = kerr.NotLeaderForPartition.Code
			m.trouble = errors.New("broker 1 is slow")
		},
		"the daemon's own user needs READ on the topic orders": func(m *model) { m.fetchCode = kerr.TopicAuthorizationFailed.Code },
		"the daemon has not read the records yet":              func(m *model) { m.fetchCode = kerr.KafkaStorageError.Code },
	} {
		bubble.Run(t, func(t *testing.T) {
			m := newModel()
			m.write(100, 10, evenKeys)
			fault(m)
			g := readerAt("topic", 7).group()
			g.Members = 1
			g.Topics[0].Whole = true
			monitor, pass := startMonitor(t, m, func(context.Context) ([]Group, error) { return []Group{g}, nil })
			pass(20)
			require.EqualError(t, monitor.Last().Survey.Err, want)
			require.Equal(t, want, monitor.Last().Stalls(new(monitor.Meter.Measure(t.Context(), g)))[0].Unread)
		})
	}
}

func TestASlowReadServesALaterMeasurement(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		m := newModel()
		m.write(100, 10, evenKeys)
		m.fetchDelay = 15 * time.Second
		g := readerAt("topic", 7).group()
		g.Members = 1
		g.Topics[0].Whole = true
		monitor, pass := startMonitor(t, m, func(context.Context) ([]Group, error) { return []Group{g}, nil })
		pass(20)
		require.Zero(t, monitor.Last().Survey.Blind)
		require.Len(t, monitor.Last().Survey.Stalls, 1)
	})
}
