package twin

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/fetch/split"
)

// modelSource is one daemon's connection to the model of Kafka. Requests and responses take time, and it learns of a new leader only when
// it asks for Metadata or a request is refused.
type modelSource struct {
	kafka *modelCluster

	mu     sync.Mutex
	epochs map[int32]int32
}

// travel lets a message take its time; false if ctx has ended. The time is a function of the clock and the message, and so does not
// depend on the order in which goroutines run.
func travel(ctx context.Context, message int64) bool {
	rng := rand.New(rand.NewPCG(uint64(time.Now().UnixNano()), uint64(message)))
	longest := pick(rng, time.Millisecond, time.Millisecond, 3*time.Millisecond, 3*time.Millisecond, 30*time.Millisecond)
	return sleep(ctx, 1+time.Duration(rng.Int64N(int64(longest))))
}

func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// refresh is a Metadata request. It returns the leader epochs of the topic.
func (s *modelSource) refresh() (epochs []int32) {
	s.kafka.mu.Lock()
	defer s.kafka.mu.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	for p, l := range s.kafka.logs[topicName] {
		s.epochs[int32(p)], epochs = l.epoch, append(epochs, l.epoch)
	}
	return epochs
}

func (s *modelSource) LeaderEpoch(log fetch.Log) int32 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if epoch, ok := s.epochs[log.Partition]; ok {
		return epoch
	}
	return -1
}

// atLeader sends a request to the leader of a partition until the leader has the request's epoch. answer runs under the cluster's lock,
// and again at each change of the log as long as it returns false, for wait at most.
func (s *modelSource) atLeader(ctx context.Context, partition int32, message int64, wait time.Duration, answer func(*modelLog) bool) (code int16) {
	message = message<<8 | int64(partition)
	for {
		epoch := s.LeaderEpoch(fetch.Log{Partition: partition})
		if !travel(ctx, message) {
			return codeNotLeader
		}
		var leader *modelLog
		s.kafka.with(topicName, partition, func(l *modelLog) { leader = l })
		fenced := s.await(ctx, leader, epoch, wait, answer)
		if !travel(ctx, message) {
			return codeNotLeader
		}
		if !fenced {
			return 0
		}
		s.refresh()
	}
}

func (s *modelSource) await(ctx context.Context, l *modelLog, epoch int32, wait time.Duration, answer func(*modelLog) bool) (fenced bool) {
	for timeout := time.After(wait); ; {
		s.kafka.mu.Lock()
		fenced, changed := l.epoch != epoch, l.changed
		done := fenced || answer(l)
		s.kafka.mu.Unlock()
		if done {
			return fenced
		}
		select {
		case <-changed:
		case <-timeout:
			return false
		case <-ctx.Done():
			return false
		}
	}
}

func (s *modelSource) Fetch(ctx context.Context, q cache.FetchRequest) (a cache.FetchResponse) {
	code := s.atLeader(ctx, q.Partition, q.Offset<<1|int64(isolation(q.Committed)), q.Wait, func(l *modelLog) bool {
		r := l.fetch(q.Offset, q.Committed, q.MaxBytes)
		a = cache.FetchResponse{Code: r.code, Epoch: l.epoch, High: r.high, LastStable: r.stable, LogStart: r.start, Records: r.records}
		for _, t := range r.aborted {
			a.Aborted = append(a.Aborted, split.Aborted{ProducerID: t.producer, FirstOffset: t.first})
		}
		return r.code != 0 || r.records != nil
	})
	if code != 0 {
		return cache.FetchResponse{Code: code}
	}
	return a
}

func (s *modelSource) Bounds(ctx context.Context, q cache.BoundsRequest) (a cache.FetchResponse) {
	a.Code = s.atLeader(ctx, q.Partition, -1-int64(isolation(q.LastStable)), 0, func(l *modelLog) bool {
		a.Epoch, a.High, a.LastStable, a.LogStart = l.epoch, l.end, -1, -1
		if q.LastStable {
			a.LastStable = l.stable()
		}
		if q.LogStart {
			a.LogStart = l.start
		}
		return true
	})
	return a
}

func (s *modelSource) EpochEnd(ctx context.Context, log fetch.Log, batchEpoch int32) (e cache.EpochEnd) {
	e.Code = s.atLeader(ctx, log.Partition, -3, 0, func(l *modelLog) bool {
		end := l.epochEnd(batchEpoch)
		e.Epoch, e.BatchEpoch, e.End = l.epoch, end.epoch, end.offset
		return true
	})
	return e
}

func (s *modelSource) MayCompact(fetch.Log) bool { return true }
