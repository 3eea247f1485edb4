package watch

import (
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

var never time.Time

// The log had reached 500 in epoch 2, which began at 100.
func TestVerdictsOfADaemonThatHasJustStarted(t *testing.T) {
	for _, c := range []struct {
		name      string
		high      int64
		epochs    starts
		at        int64
		uncertain bool
	}{
		{"no change", 500, starts{{0, 0}, {2, 100}}, 500, false},
		{"a clean election", 600, starts{{0, 0}, {2, 100}, {3, 500}}, 500, false},
		{"a lagging high watermark", 450, starts{{0, 0}, {2, 100}, {3, 500}}, 500, false},
		{"an unclean election", 200, starts{{0, 0}, {2, 100}, {3, 200}}, 200, false},
		{"regrown, and many elections later", 900, starts{{0, 0}, {2, 100}, {3, 200}, {4, 600}, {90, 800}}, 200, false},
		{"the leader never had the epoch", 900, starts{{0, 0}, {3, 80}}, 80, true},
		{"retention has deleted the epoch", 900, starts{{3, 700}}, 500, true},
		{"no epochs in a shorter log", 300, starts{{2, 0}, {3, -1}}, 300, true},
		{"no epochs in a longer log", 600, starts{{2, 0}, {3, -1}}, 500, true},
		{"restored, with new records", 205, starts{{0, 0}, {2, 200}}, 200, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			run(t, func(r *rig) {
				r.become(c.high, c.epochs)
				require.Equal(r.t, c.uncertain, r.requireAt(c.at, 500, 2, never).Uncertain)
			})
		})
	}
}

// The first leader has more records of its own epoch than the second one had of both.
func TestLeadershipReturnsUncleanly(t *testing.T) {
	run(t, func(r *rig) {
		r.become(80, starts{{0, 0}, {1, 50}})
		r.requireAt(50, 100, 0, never)
		r.become(100, starts{{0, 0}, {2, 100}})
		r.requireAt(50, 80, 1, never)
		r.requireAt(100, 100, 0, never)
	})
}

func TestAnEpochWithoutRecordsIsNoTruncation(t *testing.T) {
	run(t, func(r *rig) {
		r.become(100, starts{{0, 0}, {1, 100}})
		r.requireAt(100, 100, 0, never)
		r.become(150, starts{{0, 0}, {2, 100}})
		r.requireAt(100, 100, 1, never)
	})
}

func TestAShrunkenLogThatHasRegrown(t *testing.T) {
	run(t, func(r *rig) {
		epochs := starts{{0, 0}, {2, 200}}
		r.become(1000, epochs)
		before := r.look()
		r.become(205, epochs)
		after := r.look()
		require.NotEqual(r.t, before.Generation, after.Generation)
		require.EqualValues(r.t, 205, r.High(orders))
		require.Zero(r.t, r.Observe(orders, Fetched{Epoch: 2, High: 1000, Sent: before.Requested}), "a late response")
		for _, epochs := range []starts{epochs, append(epochs, [2]int64{3, 1500})} {
			r.become(1500, epochs)
			r.requireAt(200, 1000, 2, before.Requested)
			r.requireAt(200, 1000, 2, never)
			r.requireAt(150, 150, 0, never)
			r.requireAt(1000, 1000, 2, after.Requested)
		}
	})
}

func TestALowerEpochIsARestoreOnlyIfItLasts(t *testing.T) {
	for _, watched := range []bool{false, true} {
		run(t, func(r *rig) {
			if r.become(500, starts{{0, 0}, {7, 300}}); watched {
				r.look()
			}
			r.become(900, starts{{0, 0}, {2, 200}})
			require.Equal(r.t, codeNotLeader, r.judge(500, 7, never).Code)
			time.Sleep(DeposedFor)
			r.requireAt(200, 500, 7, never)
		})
	}
}

func TestADeposedLeaderTruncatesNothing(t *testing.T) {
	run(t, func(r *rig) {
		for range 5 {
			r.become(500, starts{{0, 0}, {1, 300}})
			require.EqualValues(r.t, 1, r.requireAt(500, 500, 1, never).Generation)
			r.become(300, starts{{0, 0}})
			require.Equal(r.t, codeNotLeader, r.judge(500, 1, never).Code)
			require.Zero(r.t, r.Observe(orders, Fetched{High: 300, Sent: time.Now()}))
		}
	})
}

func TestAnOvertakenResponseIsNoShrink(t *testing.T) {
	run(t, func(r *rig) {
		r.become(100, starts{{0, 0}})
		before := r.look()
		time.AfterFunc(roundTrip/2, func() { r.Observe(orders, Fetched{High: 120, Sent: before.Requested}) })
		after := r.look()
		require.Equal(r.t, []any{before.Generation, int64(120)}, []any{after.Generation, after.High})
		require.Equal(r.t, before.Generation, r.Observe(orders, Fetched{High: 110, Sent: before.Requested}))
		r.requireAt(120, 120, 0, never)
	})
}

func TestALowHighWatermarkInAFetchIsOnlyASuspicion(t *testing.T) {
	run(t, func(r *rig) {
		r.become(100, starts{{0, 0}})
		before := r.look()
		time.Sleep(roundTrip)
		low := Fetched{High: 90, Sent: time.Now(), Follower: true}
		require.Equal(r.t, before.Generation, r.Observe(orders, low))
		low.Follower = false
		require.Zero(r.t, r.Observe(orders, low))
		r.requireAt(100, 100, 0, never)
		require.Equal(r.t, 2, r.k.lists)
	})
}

func TestAPositionNewerThanTheBoundsIsNoShrink(t *testing.T) {
	run(t, func(r *rig) {
		r.look()
		r.k.high = 10
		r.requireAt(10, 10, 0, never)
	})
}

func TestVerdictsShareTheirRequests(t *testing.T) {
	run(t, func(r *rig) {
		r.become(100, starts{{0, 0}, {1, 50}})
		var groups sync.WaitGroup
		for range 10 {
			groups.Go(func() { r.judge(70, 0, never) })
		}
		groups.Wait()
		r.requireAt(50, 60, 0, never)
		r.requireAt(100, 100, 1, never)
		require.Equal(r.t, []int{2, 1}, []int{r.k.lists, r.k.ends}, "the log start is listed again after the epoch end")
	})
}

// The leader has truncated the log to 200. Once it has deleted that offset, it gives its log start as the end of the epoch.
func TestADeletionAfterTheLastBoundsHidesTheTruncation(t *testing.T) {
	for _, logStart := range []int64{300, 500, 550} {
		run(t, func(r *rig) {
			r.become(600, starts{{0, 0}, {1, 200}})
			r.Bounds(r.t.Context(), orders, Need{Since: time.Now(), Start: true})
			r.k.epochs = starts{{1, logStart}}
			require.True(r.t, r.requireAt(min(logStart, 500), 500, 0, never).Uncertain, logStart)
		})
	}
}
