package source

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

const codeNotLeader = int16(6) // NOT_LEADER_OR_FOLLOWER

// Config configures a [Source]. The zero value is valid.
type Config struct {
	// Rack makes Fetch read from an in-sync replica in this rack, where there is one. Empty: from leaders.
	Rack string
	Log  *zap.Logger
}

// Source implements [cache.Source] and the Kafka of a watch. A daemon has one, since the bound on connections holds for each. All methods are safe for concurrent
// use.
type Source struct {
	dir *kafka.Directory
	cfg Config

	sizes    batchSizes
	policies policies
	avoided  avoidedFollowers
	requests requestPool
	epochs   epochQueues

	unclaimed           atomic.Int64 // bytes of records that were read for a caller that has not come yet
	sameRack, otherRack atomic.Uint64
	throttle            throttle

	ctx    context.Context // ends at Close
	cancel context.CancelFunc

	mu      sync.Mutex
	brokers map[int32]*broker
	running sync.WaitGroup
}

// New returns a source that reads from the directory's cluster. It dials nothing before the first call.
func New(dir *kafka.Directory, cfg Config) *Source {
	if cfg.Log == nil {
		cfg.Log = zap.NewNop()
	}
	s := &Source{dir: dir, cfg: cfg, brokers: map[int32]*broker{}}
	s.epochs.byBroker = map[int32][]*epochQuery{}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// Close ends all connections. Reads that are in flight, and later ones, fail.
func (s *Source) Close() {
	s.mu.Lock()
	s.cancel()
	s.mu.Unlock()
	s.running.Wait()
	s.requests.close()
}

// Stats counts from the creation of a source.
type Stats struct {
	// SameRackBytes and OtherRackBytes are the bytes of records in Fetch responses, by the broker's rack. Without a rack, all are the latter.
	SameRackBytes, OtherRackBytes uint64
	// Throttled is the sum of the throttle times in Fetch responses.
	Throttled time.Duration
}

// Stats returns the current counts.
func (s *Source) Stats() Stats {
	return Stats{SameRackBytes: s.sameRack.Load(), OtherRackBytes: s.otherRack.Load(), Throttled: time.Duration(s.throttle.total.Load())}
}

// Fetch implements [cache.Source].
func (s *Source) Fetch(ctx context.Context, q cache.FetchRequest) cache.FetchResponse {
	s.MayCompact(q.Log) // so that the policy is known by the time the cache needs it
	return s.fetch(ctx, &q, s.cfg.Rack)
}

// FetchFromLeader is Fetch for callers that cannot afford a follower's lag, or that read at the end of a log without waiting.
func (s *Source) FetchFromLeader(ctx context.Context, q cache.FetchRequest) cache.FetchResponse {
	return s.fetch(ctx, &q, "")
}

func (s *Source) fetch(ctx context.Context, q *cache.FetchRequest, rack string) (r cache.FetchResponse) {
	if s.metadataDue(q.Topic) {
		s.dir.RefreshTopicSoon(q.Topic) // for LeaderEpoch and the in-sync replicas
	}
	var deadline time.Time
	if q.Wait > 0 {
		deadline = time.Now().Add(q.Wait)
	}
	s.retry(ctx, q.Topic, func() int16 {
		replicas, _ := s.dir.Replicas(q.Log)
		at := read{Log: q.Log, offset: q.Offset, epoch: replicas.Epoch, committed: q.Committed, maxBytes: q.MaxBytes, deadline: deadline}
		if replicas.Leader < 0 {
			r = failure(codeNotLeader)
		} else if follower, ok := s.follower(q.Log, replicas, rack); ok {
			r = s.readFollower(ctx, follower, replicas.Leader, at)
		} else {
			r = s.broker(replicas.Leader).read(ctx, at)
		}
		r.Code = forClients(r.Code)
		return r.Code
	})
	return r
}

func failure(code int16) cache.FetchResponse { return cache.FetchResponse{Code: code} }

// retry repeats a request, which returns Kafka's error code, while the leader of its partition may have moved.
func (s *Source) retry(ctx context.Context, topic string, request func() int16) {
	code := request()
	for end := time.Now().Add(cache.LeaderWait); code != 0 && code != kerr.OffsetOutOfRange.Code && ctx.Err() == nil && s.ctx.Err() == nil; {
		if s.dir.RefreshTopics(ctx, []string{topic}, nil) == nil {
			code = request()
		}
		if code != codeNotLeader || !time.Now().Before(end) || !await.Sleep(ctx, cache.LeaderBackoff) {
			break
		}
	}
}

// forClients returns the code that consumers get for a broker's code. Errors about leader epochs refer to the daemon's epoch, not a client's,
// and OFFSET_NOT_AVAILABLE is no code of Fetch.
func forClients(code int16) int16 {
	switch code {
	case kerr.FencedLeaderEpoch.Code, kerr.UnknownLeaderEpoch.Code, kerr.OffsetNotAvailable.Code, kerr.LeaderNotAvailable.Code:
		return codeNotLeader
	}
	return code
}

// start runs a function in the background, unless the source is closed.
func (s *Source) start(run func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() == nil {
		s.running.Go(run)
	}
}
