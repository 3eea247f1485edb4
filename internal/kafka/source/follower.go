package source

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

const (
	// followerWait is how long a read waits for a follower to catch up with records that the leader has committed. A healthy one learns the
	// high watermark within replica.fetch.wait.max.ms, 500 ms by default.
	followerWait = 2 * time.Second
	// avoidFor is how long the leader is read after a follower has failed. Kafka takes as long (replica.lag.time.max.ms) to remove a stuck
	// follower from the in-sync replicas.
	avoidFor = 30 * time.Second
)

// follower returns the follower to read a log from (KIP-392); false: the leader.
//
// A follower that has diverged is never read. The epoch and the in-sync replicas come from one Metadata response, and the follower refuses
// a request of any other epoch than its own. It is in sync under that epoch only if its log matches the leader's up to its high watermark,
// beyond which it serves nothing: after an unclean election it has to truncate its log before it rejoins.
func (s *Source) follower(log fetch.Log, replicas kafka.Replicas, rack string) (int32, bool) {
	id, ok := replicas.InRack(s.dir.Table(), rack)
	if !ok || id == replicas.Leader || s.avoided.has(replica{log, id}) {
		return 0, false
	}
	return id, s.broker(id).recentTrouble() == nil
}

// readFollower reads from a follower, and from the leader if that fails or stays behind.
func (s *Source) readFollower(ctx context.Context, follower, leader int32, at read) cache.FetchResponse {
	exist := at.deadline.IsZero()
	r := s.broker(follower).read(ctx, at)
	if exist && r.Code == 0 && len(r.Records) == 0 {
		waiting := at
		waiting.deadline = time.Now().Add(followerWait)
		r = s.broker(follower).read(ctx, waiting)
	}
	if r.Code == 0 && (len(r.Records) > 0 || !exist && at.offset >= logEnd(&r, at.committed)) {
		r.Follower = true
		return r
	}
	if ctx.Err() != nil || r.Code == kerr.FencedLeaderEpoch.Code {
		return failure(codeNotLeader) // the leader would refuse the old epoch too
	}
	code := r.Code
	r = s.broker(leader).read(ctx, at)
	// UNKNOWN_LEADER_EPOCH passes within moments of an election.
	if r.Code == 0 && code != kerr.UnknownLeaderEpoch.Code && (code != 0 || len(r.Records) > 0) {
		s.avoided.add(replica{at.Log, follower})
	}
	return r
}

type replica struct {
	fetch.Log
	broker int32
}

// avoidedFollowers holds the followers that have failed a read which the leader then served.
type avoidedFollowers struct {
	mu      sync.Mutex
	since   map[replica]time.Time
	sweptAt time.Time
}

func (a *avoidedFollowers) has(r replica) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	since, ok := a.since[r]
	return ok && time.Since(since) < avoidFor
}

func (a *avoidedFollowers) add(r replica) {
	a.mu.Lock()
	defer a.mu.Unlock()
	now := time.Now()
	if a.since == nil {
		a.since = map[replica]time.Time{}
	}
	if now.Sub(a.sweptAt) >= avoidFor {
		maps.DeleteFunc(a.since, func(_ replica, since time.Time) bool { return now.Sub(since) >= avoidFor })
		a.sweptAt = now
	}
	a.since[r] = now
}
