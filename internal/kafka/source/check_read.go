package source

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
)

// CheckRead implements [watch.Kafka].
func (s *Source) CheckRead(ctx context.Context, log fetch.Log, offset int64) (code int16) {
	code = s.FetchFromLeader(ctx, cache.FetchRequest{Log: log, Offset: offset, MaxBytes: 1}).Code
	if code == kerr.OffsetOutOfRange.Code { // brokers check ACLs first
		return 0
	}
	return code
}
