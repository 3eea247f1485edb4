package ranges_test

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/lane"
)

const silentTrust = 30 * time.Second

// silenceDaemon makes a daemon fall silent now, and confirm no table.
func (w *laneWorld) silenceDaemon() {
	since := w.Now
	w.observe = func(s *event.Survey) {
		s.Unconfirmed = &event.Unconfirmed{SilentFor: w.Now.Sub(since), TrustsFor: silentTrust}
	}
}

func TestNewNumbersWaitUntilASilentDaemonDoubtsItsTables(t *testing.T) {
	for _, before := range []int{1, 2} {
		w := newLaneWorld(t)
		w.rate = 1
		w.do(event.SetLanes{Req: w.Request("lanes"), Group: w.group, Mode: lane.On, Options: &lane.Options{Force: true}})
		w.add(before)
		w.run(15 * time.Second)
		known := w.table()
		w.silenceDaemon()
		w.add(4 - before)
		for range silentTrust/laneStep - 1 {
			w.run(laneStep)
			for _, c := range w.consumers {
				for number := range c.positions {
					_, confirmed := known.Lane(number)
					require.True(t, number == 0 || confirmed, "lane %d is granted", number)
				}
			}
		}
		w.run(15 * time.Second)
		require.Equal(t, 4, w.working())
		require.Zero(t, w.finish())
	}
}

func TestANewLeaderGrantsPresentLanesBesideASilentDaemon(t *testing.T) {
	w := newLaneWorld(t)
	w.rate = 1
	w.add(2)
	w.run(15 * time.Second)
	w.observe = func(s *event.Survey) {
		s.Unconfirmed = &event.Unconfirmed{SilentFor: math.MaxInt64, TrustsFor: silentTrust}
	}
	w.Failover(true)
	w.consumers[0].mustJoin = true
	w.run(silentTrust / 3)
	require.Equal(t, 2, w.working())
}
