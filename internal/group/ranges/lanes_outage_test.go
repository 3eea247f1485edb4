package ranges_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/test/grouptest"
)

// eachTrouble runs a test for each way in which Kafka may keep members from fetching. Afterwards they need a moment to reconnect.
func eachTrouble(t *testing.T, test func(t *testing.T, trouble func(*laneWorld))) {
	away := func(w *laneWorld) {
		search := w.search
		w.search = func(b *event.Backlog) { b.Code = image.UnknownServerError }
		w.run(70 * time.Second)
		w.search = search
	}
	slow := func(w *laneWorld) {
		w.lookupTime = 8 * time.Second
		w.run(55 * time.Second)
		w.lookupTime = 0
	}
	for name, phases := range map[string][]func(*laneWorld){"away": {away}, "slow": {slow}, "away, then slow": {away, slow}} {
		t.Run(name, func(t *testing.T) {
			test(t, func(w *laneWorld) {
				for _, phase := range phases {
					phase(w)
				}
				w.run(10 * time.Second)
			})
		})
	}
}

func (w *laneWorld) requireNoBlame() {
	w.T.Helper()
	w.requireFindings()
	require.Zero(w.T, w.noticed(event.LanesWarning)+w.noticed(event.LanesFellBack))
}

func TestKafkasTroubleMakesNoLaneUnfetched(t *testing.T) {
	eachTrouble(t, func(t *testing.T, trouble func(*laneWorld)) {
		w := newWatchdogWorld(t, "g", application{})
		w.split()
		w.app.skips = skipsAll
		w.keep(2)
		w.run(5 * time.Second)
		trouble(w.laneWorld)
		w.requireNoBlame()

		w.run(time.Minute)
		w.requireFindings("warning unfetched")
		w.Failover(true)
		w.run(5 * time.Second)
		w.requireFindings("warning unfetched")
		w.app.skips = nil
		w.run(5 * time.Second)
		w.requireFindings()
	})
}

func TestKafkasTroubleStallsNoMergedPartition(t *testing.T) {
	eachTrouble(t, func(t *testing.T, trouble func(*laneWorld)) {
		w := newWatchdogWorld(t, "g", application{})
		w.split()
		w.app.skips = func(number int32) bool { return number == 0 }
		w.merge()
		trouble(w.laneWorld)
		w.requireNoBlame()

		w.run(time.Minute)
		w.requireFindings("warning merged_stall")
		w.Failover(true)
		w.run(5 * time.Second)
		w.requireFindings("warning merged_stall")
		w.app.skips = nil
		w.run(5 * time.Second)
		w.requireFindings()
	})
}

func TestKafkasTroubleMakesNoLaneUncommitted(t *testing.T) {
	eachTrouble(t, func(t *testing.T, trouble func(*laneWorld)) {
		w := newWatchdogWorld(t, "g", application{elects: true})
		w.split()
		trouble(w.laneWorld)
		w.requireNoBlame()
		w.run(time.Minute)
		w.requireFindings("fell_back uncommitted")
	})
}

func TestKafkasTroubleStallsNoLaneOnTheWayBack(t *testing.T) {
	eachTrouble(t, func(t *testing.T, trouble func(*laneWorld)) {
		w := splitWorld(t, 2)
		w.consumers[1].silent = true
		w.run(5 * time.Second)
		w.rate = 1
		w.setMode(lane.Off)
		w.run(5 * time.Second)
		trouble(w)
		w.requireNoBlame()
		w.run(90 * time.Second)
		w.requireFindings("warning lane_stalled")
	})
}

func TestAReturnThatIsCalledOffReportsNoRepeats(t *testing.T) {
	w := behind(t, 2*time.Second)
	require.True(t, w.closeForReturn().Final)
	w.returnStep(event.ReleaseOff)
	require.Zero(t, w.noticed(event.LanesRepeat))
	require.Zero(t, w.describe().Lanes.Repeated)
}

func TestAReturningGroupReportsTheModeThatWasChosen(t *testing.T) {
	w := splitWorld(t, 2)
	w.returnStep(event.ReleaseMerge)
	for _, mode := range []lane.Mode{lane.On, lane.NoMerge} {
		w.setMode(mode)
		require.Equal(t, mode, w.describe().Lanes.Mode)
		require.Contains(t, w.notes(), "hand-over")
	}
	w.returnStep(event.ReleaseOff)
	require.NotContains(t, w.notes(), "hand-over")
}

func TestTheIDOfAFormerConsumerProtocolMemberIsNoProgress(t *testing.T) {
	for suffix, findings := range map[string][]string{"==": nil, "": {"withheld commit_metadata"}} {
		w := newLaneWorld(t)
		w.metadata = func(int64) string { return "0123456789abcdefghijkw==" }
		w.add(1)
		w.run(2 * time.Second)
		w.keep(0)
		for _, id := range []string{"a123456789abcdefghijkw", "b123456789abcdefghijkw"} {
			w.consumer(id + suffix).Send(grouptest.Full())
			w.run(3 * time.Second)
		}
		w.requireFindings(findings...)
	}
}

func TestTheWayBackTakesOneRevocationWheneverTheBrokerBecomesSlow(t *testing.T) {
	for name, begin := range map[string]func(*laneWorld){
		"before the merge": func(w *laneWorld) { w.run(30 * time.Second) },
		"with the merge":   func(*laneWorld) {},
		"under a new leader": func(w *laneWorld) {
			w.run(30 * time.Second)
			w.slowResults = nil // they die with the leader
			w.Failover(true)
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := splitWorld(t, 2)
			w.rate, w.lookupTime = 1, 8*time.Second
			begin(w)
			w.setMode(lane.Off)
			joins := w.joins
			w.awaitWhole()
			require.LessOrEqual(t, w.joins-joins, len(w.consumers))
			w.run(10 * time.Second)
			require.Zero(t, w.finish())
		})
	}
}
