package homes

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/connlimit"
	"github.com/coordinatord/coordinatord/internal/home"
	"github.com/coordinatord/coordinatord/internal/home/handover"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/test/bubble"
)

func (l *busyLeader) runnersOf(groups int) (runners []*runner) {
	for i := range groups {
		runners = append(runners, &runner{Driver: l.Driver, group: fmt.Sprint("g", i)})
	}
	return runners
}

// outcomes calls f for all runners at once, and counts the outcomes.
func outcomes(runners []*runner, f func(*runner) handover.Result) map[handover.Outcome]int {
	var mu sync.Mutex
	var running sync.WaitGroup
	counts := make(map[handover.Outcome]int)
	for _, r := range runners {
		running.Go(func() {
			outcome := f(r).Outcome
			mu.Lock()
			defer mu.Unlock()
			counts[outcome]++
		})
	}
	running.Wait()
	return counts
}

func TestAQueueThatAdvancesEndsNoAction(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const groups, limit = 200, 5 * time.Second
		l := newBusyLeader(t)
		l.cfg.Directory.SetGroupSettings(kafka.BrokerSettings{connlimit.PerIPKey: {"4"}}) // one join at a time
		l.brake.Set(100 * time.Millisecond)
		join := func(r *runner) handover.Result {
			return r.perform(t.Context(), home.Record{Phase: home.Unguarded}, &handover.Action{Op: handover.Join, Timeout: limit, Spec: home.Spec{Topics: []string{"t"}}})
		}
		began := time.Now()
		require.Equal(t, map[handover.Outcome]int{handover.OK: groups}, outcomes(l.runnersOf(groups), join))
		require.Greater(t, time.Since(began), 3*limit, "the queue")

		// Groups that come later, and that Kafka serves, do not keep another one waiting.
		l.brake.Set(0)
		l.cfg.Directory.SetGroupSettings(nil)
		l.cluster.ControlKey(int16(kmsg.JoinGroup), func(req kmsg.Request) (kmsg.Response, error, bool) {
			l.cluster.KeepControl()
			return nil, nil, req.(*kmsg.JoinGroupRequest).Group == "unanswered"
		})
		ended := make(chan handover.Outcome, 1)
		go func() { ended <- join(&runner{Driver: l.Driver, group: "unanswered"}).Outcome }()
		for i := range 3 * limit / time.Second {
			time.Sleep(time.Second)
			require.Empty(t, join(&runner{Driver: l.Driver, group: fmt.Sprint("later", i)}).Error)
		}
		require.Len(t, ended, 1)
		require.Equal(t, handover.Failed, <-ended)
	})
}

func TestReleasesOutlastTheirQueue(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const limit = 5 * time.Second
		l := newBusyLeader(t)
		runners := l.runnersOf(maxReleases)
		for _, r := range runners {
			require.NoError(t, l.store(t.Context(), r.group, home.Record{}, home.Record{}.Successor(home.Guarded, 1), ""))
			require.NoError(t, l.pool.Join(t.Context(), r.group, kind{}.guardSpec(home.Spec{Topics: []string{"t"}}), nil))
			require.True(t, r.awaitRelease(t.Context()))
		}
		l.cluster.ControlKey(int16(kmsg.LeaveGroup), func(kmsg.Request) (kmsg.Response, error, bool) {
			l.cluster.KeepControl()
			time.Sleep(100 * time.Millisecond) // all brokers together serve ten leaves a second
			return nil, nil, false
		})
		began := time.Now()
		require.Equal(t, map[handover.Outcome]int{handover.OK: maxReleases}, outcomes(runners, func(r *runner) handover.Result {
			return r.perform(t.Context(), home.Record{Phase: home.Returning}, &handover.Action{Op: handover.Leave, Timeout: limit, Brief: true})
		}))
		require.Greater(t, time.Since(began), 2*limit, "the queue")
	})
}

func TestEmptyGroupsStayOpenUntilTheirRelease(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const more = 20
		l := newBusyLeader(t)
		runners := l.runnersOf(maxReleases + more + 1)
		for _, r := range runners {
			require.NoError(t, l.store(t.Context(), r.group, home.Record{}, home.Record{}.Successor(home.Guarded, 1), ""))
		}
		release := func(r *runner, guard handover.Guard) handover.Result {
			record := l.loop.Home(r.group)
			if record.Phase == home.Returning {
				r.endRelease(home.Unguarded)
				return handover.Result{}
			}
			a := &handover.Action{Op: handover.Store, Record: record.Successor(home.Returning, 2)}
			return r.performUnlessJoined(t.Context(), &handover.View{Record: record, Guard: guard}, a)
		}
		alone := func(r *runner) handover.Result { return release(r, handover.Guard{}) }
		require.Equal(t, map[handover.Outcome]int{handover.OK: maxReleases, handover.Pending: more}, outcomes(runners[1:], alone))
		require.Equal(t, handover.OK, release(runners[0], handover.Guard{Contested: true}).Outcome, "a member at Kafka waits for no turn")
		require.Equal(t, map[handover.Outcome]int{handover.OK: maxReleases + more}, outcomes(runners[1:], alone))
	})
}
