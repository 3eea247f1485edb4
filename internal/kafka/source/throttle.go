package source

import (
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/kafka"
)

// throttleLogInterval is the least time between two warnings about throttling.
const throttleLogInterval = 5 * time.Minute

type throttle struct {
	total  atomic.Int64 // nanoseconds
	warned atomic.Pointer[time.Time]
}

// throttled notes the throttle time of a Fetch response. The connection itself waits it out.
func (s *Source) throttled(broker int32, delay time.Duration) {
	s.throttle.total.Add(int64(delay))
	last := s.throttle.warned.Load()
	if last != nil && time.Since(*last) < throttleLogInterval || !s.throttle.warned.CompareAndSwap(last, new(time.Now())) {
		return
	}
	s.cfg.Log.Warn("a broker throttles the daemon's own reads, which slows the consumers of all views together; "+
		"give this user and client id a consumer_byte_rate and request_percentage of their own (kafka-configs --alter), large enough for all views",
		zap.Int32("broker", broker), zap.String("user", s.dir.User()), zap.String("client_id", kafka.SoftwareName), zap.Duration("throttle_time", delay))
}
