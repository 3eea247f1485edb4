package source

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
)

// CheckRead returns the high watermark and the leader epoch of a partition if the daemon's user may read it, and otherwise Kafka's code.
// Only Fetch needs READ, so it fetches at the end of the log.
func (s *Source) CheckRead(ctx context.Context, log fetch.Log) cache.FetchResponse {
	r := s.Bounds(ctx, cache.BoundsRequest{Log: log})
	if r.Code != 0 {
		return r
	}
	code := s.FetchFromLeader(ctx, cache.FetchRequest{Log: log, Offset: r.High, MaxBytes: 1}).Code
	if code != 0 && code != kerr.OffsetOutOfRange.Code { // brokers check ACLs first
		return failure(code)
	}
	return r
}
