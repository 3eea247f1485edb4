package cache

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/await"
)

// deposed is a model whose leader does not learn of an election: it lets a read at the end wait out its time, and answers as before.
type deposed struct{ *model }

func (d deposed) Fetch(ctx context.Context, q FetchRequest) FetchResponse {
	d.mu.Lock()
	a := d.answer()
	d.mu.Unlock()
	if q.Offset != a.High {
		return d.model.Fetch(ctx, q)
	}
	await.Sleep(ctx, q.Wait)
	return a
}

// TestIdleReadDoesNotConfirmTheEpoch: the response comes seconds after the election, and must not renew the cache of the old log.
func TestIdleReadDoesNotConfirmTheEpoch(t *testing.T) {
	run(t, 0, func(r *rig) {
		r.cfg.Source = deposed{r.model}
		r.crash()
		r.produce(100, 0)
		r.request(Request{Parts: []Part{r.part(0, 0)}}, maxWait)
		time.Sleep(10 * roundTrip) // the read at the end is under way
		r.elect(10)
		r.produce(100, 1, 0)
		time.Sleep(tailWait + MaxStale/4)
		small := r.part(0, 10)
		small.MaxBytes = 1
		require.Equal(r.t, []int64{11}, r.request(Request{Parts: []Part{small}}, maxWait)[0].offsets[:1])
	})
}
