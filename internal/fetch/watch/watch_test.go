package watch

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/fetch"
)

func TestCallersShareTheNextBatch(t *testing.T) {
	run(t, func(r *rig) {
		var callers sync.WaitGroup
		for range 50 {
			time.Sleep(roundTrip / 100)
			callers.Go(func() {
				called := time.Now()
				assert.False(r.t, r.look().Requested.Before(called))
			})
		}
		callers.Wait()
		require.Equal(r.t, 2, r.k.lists)
	})
}

func TestAFetchSparesARequest(t *testing.T) {
	run(t, func(r *rig) {
		need := Need{Since: time.Now().Add(-time.Second), Start: true, Stable: true}
		r.Observe(orders, Fetched{Start: 1, Stable: 2, High: 3, Sent: time.Now()})
		b := r.Bounds(r.t.Context(), orders, need)
		require.Equal(r.t, []int64{1, 2, 3}, []int64{b.Start, b.Stable, b.High})
		r.become(9, starts{{1, 0}})
		require.EqualValues(r.t, 9, r.Bounds(r.t.Context(), orders, need).High, "but not under a new epoch")
	})
}

func TestADeadBrokerDelaysNoOther(t *testing.T) {
	run(t, func(r *rig) {
		ctx, cancel := context.WithTimeout(r.t.Context(), time.Minute)
		defer cancel()
		began, got := time.Now(), make([][]any, 3)
		r.BoundsOf(ctx, []fetch.Log{silent, offline, orders}, Need{}, func(i int, b Bounds) { got[i] = []any{b.Code, time.Since(began)} })
		require.Equal(r.t, [][]any{{codeNotLeader, time.Minute}, {codeNotLeader, roundTrip}, {int16(0), roundTrip}}, got)
	})
}

func TestARefusedRequestIsRepeatedOnce(t *testing.T) {
	run(t, func(r *rig) {
		r.k.refusals = 3
		require.Equal(r.t, codeNotLeader, r.look().Code)
		require.Zero(r.t, r.look().Code)
		r.Close()
		require.Equal(r.t, codeNotLeader, r.look().Code)
	})
}

func TestReadIsCheckedOnceForATopic(t *testing.T) {
	run(t, func(r *rig) {
		check := func(want int16, checks int) {
			r.t.Helper()
			for p := range int32(10) {
				require.Equal(r.t, want, r.Readable(r.t.Context(), fetch.Log{Topic: "orders", Partition: 10 + p}))
			}
			require.Equal(r.t, checks, r.k.checks)
		}
		require.Equal(r.t, codeNotLeader, r.Readable(r.t.Context(), offline))
		check(0, 1)
		r.k.readCode = codeTopicDenied
		time.Sleep(allowedFor)
		check(codeTopicDenied, 2)
		r.k.readCode = 0
		time.Sleep(deniedFor)
		check(0, 3)
	})
}

func TestArrivalsAreDatedWithinAPartOfTheirAge(t *testing.T) {
	run(t, func(r *rig) {
		written := make([]time.Time, 1000)
		for i := range written {
			r.become(int64(i+1), starts{{0, 0}})
			r.look()
			written[i] = time.Now()
		}
		require.Len(r.t, r.find(orders).marks, maxMarks)
		for i, want := range written {
			at, _ := r.Arrival(orders, int64(i))
			require.WithinRange(r.t, at, want, want.Add(time.Since(want)/4))
			if at, known := r.AppendTime(orders, int64(i)); assert.Equal(r.t, i > 0, known) && known {
				require.WithinDuration(r.t, want, at, roundTrip)
			}
		}
		r.become(500, starts{{0, 0}, {1, 500}})
		r.look()
		_, known := r.Arrival(orders, 500)
		require.False(r.t, known)
	})
}

func TestUnusedLogsAreForgotten(t *testing.T) {
	run(t, func(r *rig) {
		r.look()
		require.Zero(r.t, r.High(orders))
		time.Sleep(keptFor)
		r.Bounds(r.t.Context(), offline, Need{})
		require.EqualValues(r.t, -1, r.High(orders))
	})
}
