package watch

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/keyrange"
)

const roundTrip = time.Millisecond

// The partitions of the model. All others are like orders.
var (
	orders  = fetch.Log{Topic: "orders"}
	silent  = fetch.Log{Topic: "orders", Partition: 1} // its broker never responds
	offline = fetch.Log{Topic: "orders", Partition: 2}
)

// starts is a leader's epoch cache: each epoch with its first offset, ascending. The last one is the leader's own.
type starts [][2]int64

// rig is a watch beside a model of Kafka.
type rig struct {
	*Watch
	t *testing.T
	k *model
}

type model struct {
	mu                  sync.Mutex
	epochs              starts
	high                int64
	readCode            int16
	refusals            int // of the next requests for bounds
	lists, ends, checks int
}

func run(t *testing.T, test func(r *rig)) {
	synctest.Test(t, func(t *testing.T) {
		k := &model{epochs: starts{{0, 0}}}
		r := &rig{New(k), t, k}
		defer r.Close()
		test(r)
	})
}

// become replaces the log, and lets all that is known of it grow old.
func (r *rig) become(high int64, epochs starts) {
	r.k.mu.Lock()
	r.k.high, r.k.epochs = high, epochs
	r.k.mu.Unlock()
	time.Sleep(2 * judgedFor)
}

func (r *rig) look() Bounds { return r.Bounds(r.t.Context(), orders, Fresh()) }

func (r *rig) judge(offset int64, epoch int32, seen time.Time) Verdict {
	return r.Judge(r.t.Context(), orders, keyrange.Position{Offset: offset, LeaderEpoch: epoch}, seen)
}

func (r *rig) requireAt(want, offset int64, epoch int32, seen time.Time) Verdict {
	r.t.Helper()
	v := r.judge(offset, epoch, seen)
	require.Equal(r.t, []any{int16(0), want, want < offset}, []any{v.Code, v.At, v.Truncated})
	return v
}

func (m *model) epoch() int32 { return int32(m.epochs[len(m.epochs)-1][0]) }

func (m *model) Leader(log fetch.Log) (broker, epoch int32) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return map[fetch.Log]int32{silent: 1, offline: -1}[log], m.epoch()
}

func (m *model) ResponseTime(fetch.Log) time.Duration { return roundTrip }

func (m *model) Refresh(context.Context, []string) { time.Sleep(roundTrip) }

func (m *model) ListBounds(ctx context.Context, broker int32, requests []Request) []Response {
	if broker == 1 {
		<-ctx.Done()
	}
	defer await.Sleep(ctx, roundTrip)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.lists++
	r := Response{Epoch: m.epoch(), Start: m.epochs[0][1], Stable: m.high, High: m.high}
	if m.refusals > 0 {
		m.refusals--
		r.Code = codeNotLeader
	}
	return slices.Repeat([]Response{r}, len(requests))
}

func (m *model) EpochEnd(_ context.Context, _ fetch.Log, epoch int32) EpochEnd {
	defer time.Sleep(roundTrip)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.ends++
	i := slices.IndexFunc(m.epochs, func(s [2]int64) bool { return s[0] > int64(epoch) })
	if i > 0 {
		epoch = int32(m.epochs[i-1][0])
	}
	return EpochEnd{Epoch: m.epoch(), BatchEpoch: epoch, End: m.epochs[i][1]}
}

func (m *model) CheckRead(context.Context, fetch.Log, int64) int16 {
	defer time.Sleep(roundTrip)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.checks++
	return m.readCode
}
