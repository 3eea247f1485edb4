package source

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/test/bubble"
)

// Before KIP-1018, max_wait_ms is also the timeout of a read from the remote store.
func TestABacklogInTieredStorageIsRead(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const remoteMillis = 30
		r := newRig(t, 1, 1, Config{})
		r.produce(10, 0)
		r.intercept(func(_ int32, req *kmsg.FetchRequest) kmsg.Response {
			if req.MaxWaitMillis >= remoteMillis {
				return nil
			}
			return respondWith(req, func(_ *kmsg.FetchRequestTopicPartition, p *kmsg.FetchResponseTopicPartition) { p.HighWatermark = 1 })
		})
		requireRecords(t, r.source.Fetch(t.Context(), cache.FetchRequest{Log: r.log(0), MaxBytes: 1 << 20}), 0, 1)
	})
}
