package source

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
)

// CheckRead returns 0 if the daemon's user may read a partition, and otherwise Kafka's code. Only Fetch needs READ, so it fetches at the
// end of the log.
func (s *Source) CheckRead(ctx context.Context, log fetch.Log) (code int16) {
	r := s.Bounds(ctx, cache.BoundsRequest{Log: log})
	if r.Code == 0 {
		r = s.FetchFromLeader(ctx, cache.FetchRequest{Log: log, Offset: r.High, MaxBytes: 1})
	}
	if r.Code == kerr.OffsetOutOfRange.Code { // brokers check ACLs first
		return 0
	}
	return r.Code
}
