package twin

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/fetch/split"
	"github.com/coordinatord/coordinatord/internal/fetch/watch"
)

// modelSource is one daemon's connection to the model of Kafka. Requests and responses take time, and it learns of a new leader only when
// it asks for Metadata or a request is refused.
type modelSource struct {
	kafka *modelCluster
	cfg   modelConfig

	mu     sync.Mutex
	epochs map[int32]int32
	polls  map[pollKey]*poll
}

func newModelSource(kafka *modelCluster, cfg modelConfig) *modelSource {
	return &modelSource{kafka: kafka, cfg: cfg, epochs: map[int32]int32{}, polls: map[pollKey]*poll{}}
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

// Fetch polls on behind a response that reaches the end of the log, as package source does. The next call gets that poll's records.
func (s *modelSource) Fetch(ctx context.Context, q cache.FetchRequest) (a cache.FetchResponse) {
	at, next := pollKey{q.Partition, q.Offset, s.LeaderEpoch(q.Log), q.Committed}, int64(0)
	s.mu.Lock()
	p := s.polls[at]
	delete(s.polls, at)
	s.mu.Unlock()
	if p != nil && (q.Wait > 0 || len(p.done) > 0) {
		<-p.done
		a, next = p.response, p.next
	}
	if a.Records == nil || time.Since(a.Received) >= linger {
		a, next = s.read(ctx, q)
	}
	if a.Records != nil && (next >= a.High || q.Committed && next >= a.LastStable) {
		q.Offset, q.Wait = next, linger
		s.poll(ctx, q, a.Epoch)
	}
	return a
}

const linger = time.Second

type pollKey struct {
	partition int32
	offset    int64
	epoch     int32
	committed bool
}

// poll is a request that is sent before its call.
type poll struct {
	done     chan struct{} // capacity 1
	response cache.FetchResponse
	next     int64
}

func (s *modelSource) poll(ctx context.Context, q cache.FetchRequest, epoch int32) {
	p := &poll{done: make(chan struct{}, 1)}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.polls[pollKey{q.Partition, q.Offset, epoch, q.Committed}] = p
	go func() {
		sent := time.Now()
		p.response, p.next = s.read(ctx, q)
		p.response.Sent, p.response.Received = sent, time.Now()
		p.done <- struct{}{}
	}()
}

// read sends one Fetch request, and returns its response and the offset after the last whole batch.
func (s *modelSource) read(ctx context.Context, q cache.FetchRequest) (a cache.FetchResponse, next int64) {
	rng := rand.New(rand.NewPCG(uint64(time.Now().UnixNano()), uint64(q.Offset)))
	var before *response // of the same log, when the request began to wait
	var leader *modelLog
	code := s.atLeader(ctx, q.Partition, q.Offset<<1|int64(isolation(q.Committed)), q.Wait, func(l *modelLog) bool {
		r := l.fetch(q.Offset, q.Committed, q.MaxBytes)
		a = cache.FetchResponse{Code: r.code, Epoch: l.epoch, High: r.high, LastStable: r.stable, LogStart: r.start, Records: r.records}
		for _, t := range r.aborted {
			a.Aborted = append(a.Aborted, split.Aborted{ProducerID: t.producer, FirstOffset: t.first})
		}
		for size, batches := 0, l.from(q.Offset); len(batches) > 0 && size+len(batches[0].raw) <= len(r.records); batches = batches[1:] {
			size, next = size+len(batches[0].raw), batches[0].last+1
		}
		switch {
		case r.code != 0:
		case r.records != nil && s.cfg.followers && rng.IntN(4) > 0: // it has these records and no more, and has missed all deletions
			a.Follower, a.High, a.LastStable, a.LogStart = true, next, min(r.stable, next), 0
		case r.records != nil && l == leader && rng.IntN(4) == 0: // a broker notes the bounds before it reads the records
			a.High, a.LastStable = max(before.high, r.start), max(before.stable, r.start)
		}
		before, leader = &r, l
		return r.code != 0 || r.records != nil
	})
	if code != 0 {
		return cache.FetchResponse{Code: code}, 0
	}
	a.Next = next
	return a, next
}

func (s *modelSource) EpochEnd(ctx context.Context, log fetch.Log, batchEpoch int32) (e watch.EpochEnd) {
	e.Code = s.atLeader(ctx, log.Partition, -3, 0, func(l *modelLog) bool {
		end := l.epochEnd(batchEpoch)
		e.Epoch, e.BatchEpoch, e.End = l.epoch, end.epoch, end.offset
		return true
	})
	return e
}

func (s *modelSource) MayCompact(fetch.Log) bool { return s.cfg.compacted }

// Leader gives each partition a broker of its own.
func (s *modelSource) Leader(log fetch.Log) (broker, epoch int32) {
	return log.Partition, s.LeaderEpoch(log)
}

func (s *modelSource) ListBounds(ctx context.Context, _ int32, requests []watch.Request) (out []watch.Response) {
	for _, q := range requests {
		r := watch.Response{Start: -1, Stable: -1}
		r.Code = s.atLeader(ctx, q.Partition, -1-int64(isolation(q.Stable)), 0, func(l *modelLog) bool {
			r.Epoch, r.High = l.epoch, l.end
			if q.Stable {
				r.Stable = l.stable()
			}
			if q.Start {
				r.Start = l.start
			}
			return true
		})
		out = append(out, r)
	}
	return out
}

func (s *modelSource) ResponseTime(fetch.Log) time.Duration              { return 0 }
func (s *modelSource) Refresh(context.Context, []string)                 { s.refresh() }
func (s *modelSource) CheckRead(context.Context, fetch.Log, int64) int16 { return 0 }
