package cache

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// overtaken is a model whose reads at the end return the bounds from before their records. A broker notes the bounds first, and records
// may be committed before it reads. A read at the offset slow takes longer.
type overtaken struct {
	*model
	high, slow int64
}

func (o overtaken) Fetch(ctx context.Context, q FetchRequest) FetchResponse {
	resp := o.model.Fetch(ctx, q)
	resp.High, resp.LastStable = o.high, o.high
	if q.Offset == o.slow {
		time.Sleep(10 * roundTrip)
	}
	return resp
}

func TestRecordsBeyondTheHighWatermarkAreNotDelayed(t *testing.T) {
	run(t, 0, func(r *rig) {
		r.cfg.Source = overtaken{r.model, 0, -1}
		r.crash()
		time.AfterFunc(time.Second, func() { r.produce(1, 0) })
		got := r.fetch(0, 0)
		require.Equal(t, []int64{0}, got.offsets)
		require.Less(t, got.took, time.Second+10*roundTrip)
		require.EqualValues(t, 1, got.High)
	})
}

// The read for a silent bucket ends at an offset at which another read has already cached a record of that bucket.
func TestWaitingPartMeetsACachedSegment(t *testing.T) {
	run(t, 0, func(r *rig) {
		r.cfg.Source = overtaken{r.model, 0, 0}
		r.crash()
		time.AfterFunc(MaxStale/4, func() {
			r.change(func() { r.probeTakes = 50 * roundTrip })
			r.produce(1, 1)
			time.Sleep(2 * roundTrip)
			r.produce(1, 0)
			r.request(Request{Parts: []Part{r.part(0, 1)}, Reader: 1}, 0)
		})
		require.Equal(t, []int64{1}, r.fetch(0, 0).offsets)
	})
}
