// Package quota applies Kafka's consumer_byte_rate quotas to the records that the daemon serves from its cache, which no broker counts
// for the client.
package quota

import (
	"context"
	"errors"
	"hash/maphash"
	"maps"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
)

const (
	// Refresh is the age at which a fetch has the quotas read again, in the background.
	Refresh = 10 * time.Second
	// deniedRefresh replaces Refresh while the daemon lacks the ACL, since Kafka logs each denial.
	deniedRefresh = time.Minute
	// firstWait bounds how long fetches wait for the first read.
	firstWait = time.Second
	// maxMeters bounds the memory, at about 15 MB. Further groups of clients share one meter.
	maxMeters = 100_000
)

// Client identifies a consumer at one broker. As in Kafka, a quota applies at each broker separately.
type Client struct {
	Broker int32
	User   string // the principal's name; empty: not known
	ID     string // client.id
}

// Enforcer reads the quotas from Kafka while there are fetches, and measures the clients that have one. It is safe for concurrent use.
type Enforcer struct {
	kafka kmsg.Requestor
	log   *zap.Logger
	start time.Time
	seed  maphash.Seed

	limits  atomic.Pointer[limits] // nil until the first read has ended or taken firstWait
	due     atomic.Int64           // when to read again, since start; MaxInt64 during a read
	first   chan struct{}          // closed when limits is set
	opened  func()                 // does that, once
	failure string                 // the last warning; owned by the current read

	ctx     context.Context
	cancel  context.CancelFunc
	reading sync.WaitGroup

	mu     sync.Mutex
	meters map[uint64]*meter // by hash, because client ids may be long
	swept  time.Duration

	throttled, throttleTime atomic.Int64
}

// New returns an enforcer that sends DescribeClientQuotas to kafka, beginning at the first call of [Enforcer.Lookup].
func New(kafka kmsg.Requestor, log *zap.Logger) *Enforcer {
	e := &Enforcer{kafka: kafka, log: log, start: time.Now(), seed: maphash.MakeSeed(), first: make(chan struct{}), meters: map[uint64]*meter{}}
	e.opened = sync.OnceFunc(func() {
		e.limits.CompareAndSwap(nil, &limits{})
		close(e.first)
	})
	e.ctx, e.cancel = context.WithCancel(context.Background())
	return e
}

// Close ends a read that is in progress. No call of Lookup may run or follow.
func (e *Enforcer) Close() {
	e.cancel()
	e.reading.Wait()
}

// Quota is the limit of one client. The zero value is no limit.
type Quota struct {
	rate  float64 // bytes a second
	meter uint64
}

// Lookup returns a client's quota. Only calls in the first second wait for Kafka.
func (e *Enforcer) Lookup(c Client) Quota {
	if due := e.due.Load(); int64(time.Since(e.start)) >= due && e.due.CompareAndSwap(due, math.MaxInt64) {
		e.reading.Go(e.read)
	}
	if e.limits.Load() == nil {
		<-e.first
	}
	l := *e.limits.Load()
	if len(l) == 0 {
		return Quota{}
	}
	rate, group := l.lookup(c)
	return Quota{rate, maphash.Comparable(e.seed, group)}
}

// read keeps the last known quotas if Kafka does not return them.
func (e *Enforcer) read() {
	defer e.opened()
	defer time.AfterFunc(firstWait, e.opened).Stop()
	resp, err := kmsg.NewPtrDescribeClientQuotasRequest().RequestWith(e.ctx, e.kafka)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	pause, failure := Refresh, ""
	switch {
	case err == nil:
		l := limitsOf(resp)
		e.limits.Store(&l)
	case errors.Is(err, kerr.ClusterAuthorizationFailed):
		pause, failure = deniedRefresh, "cannot read client quotas, so views and filtered fetches may exceed them: the daemon's user needs DESCRIBE_CONFIGS on the cluster"
	case e.ctx.Err() == nil:
		failure = "cannot read client quotas; the last known ones apply to views and filtered fetches"
	}
	if failure != "" && failure != e.failure {
		e.log.Warn(failure, zap.Error(err))
	}
	e.failure = failure
	e.due.Store(int64(time.Since(e.start) + pause))
}

// MaxBytes lowers a fetch's size limit to the most that the quota allows at once.
func (q Quota) MaxBytes(limit int) int {
	if q.rate == 0 {
		return limit
	}
	return int(min(float64(limit), q.rate*windowSeconds))
}

// Admit counts a response with cached bytes of records from the cache and direct bytes from a broker, and returns 0. If the cached
// bytes would exceed the quota it counts nothing, and returns the throttle time in whole milliseconds, at most [MaxThrottle].
func (e *Enforcer) Admit(q Quota, cached, direct int) time.Duration {
	if q.rate == 0 || cached+direct == 0 {
		return 0
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	now := time.Since(e.start)
	m := e.meter(q.meter, now)
	if wait := m.wait(q.rate, cached, now); cached > 0 && wait > 0 {
		wait = (wait + time.Millisecond - 1).Truncate(time.Millisecond)
		e.throttled.Add(1)
		e.throttleTime.Add(wait.Milliseconds())
		return wait
	}
	m.record(q.rate, cached+direct, now)
	return 0
}

func (e *Enforcer) meter(key uint64, now time.Duration) *meter {
	if now-e.swept >= MaxThrottle {
		maps.DeleteFunc(e.meters, func(_ uint64, m *meter) bool { return m.idle(now) })
		e.swept = now
	}
	if e.meters[key] == nil && len(e.meters) >= maxMeters {
		key = 0
	}
	if e.meters[key] == nil {
		e.meters[key] = new(meter)
	}
	return e.meters[key]
}

// Stats counts throttled responses.
type Stats struct {
	Throttled    int64
	ThrottleTime time.Duration // their sum
}

// Stats returns the totals since the start.
func (e *Enforcer) Stats() Stats {
	return Stats{Throttled: e.throttled.Load(), ThrottleTime: time.Duration(e.throttleTime.Load()) * time.Millisecond}
}
