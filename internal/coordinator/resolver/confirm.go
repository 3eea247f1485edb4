package resolver

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/protocol"
)

// An offset belongs to a topic id. Clients name topics, and the daemon is not notified when a topic is deleted and created again. So
// the name's id is confirmed with Kafka before an offset is committed or fetched by name.

const (
	// commitConfirmTimeout bounds how long a commit waits for Kafka to confirm its topics.
	commitConfirmTimeout = 250 * time.Millisecond
	// fetchConfirmTimeout bounds the same wait for an operator, and for an OffsetFetch while Kafka is down. Otherwise that waits until
	// Kafka counts as down: a consumer that starts from another topic's offset skips records.
	fetchConfirmTimeout = time.Second
	// maxFetchConfirm is below the shortest request timeout of clients, the 10 s of franz-go. Each retry would begin the wait anew.
	maxFetchConfirm = 9 * time.Second

	// MinCacheAge is the age up to which a commit accepts a cached topic: less than it takes to delete and recreate a topic. If Kafka is
	// slow, the age grows to cacheAgeFactor times its latency, up to maxCacheAge, so that commits wait for Kafka at most a twentieth of
	// the time.
	MinCacheAge    = 50 * time.Millisecond
	maxCacheAge    = time.Second
	cacheAgeFactor = 20
)

// kafkaHealth tracks Kafka's recent failures and latency. After a failure, requests do not wait for Kafka, because heartbeats would
// queue behind them.
type kafkaHealth struct {
	failed        kafka.LastTime
	silent        kafka.LastTime       // the start of the first request that has failed since the last response
	outwaited     kafka.LastTime       // a commit has stopped waiting for a Kafka that is known to be slow
	everResponded atomic.Bool          // Kafka has responded at least once
	latency       atomic.Int64         // the latency of the latest request, in nanoseconds
	retry         chan metadataRequest // capacity 1: the request to retry until Kafka responds
}

func (a *kafkaHealth) responded() {
	a.everResponded.Store(true)
	a.silent.Clear()
}

func (a *kafkaHealth) noteFailure(begin, now time.Time) {
	a.failed.Set(now)
	if !a.silent.IsSet() {
		a.silent.Set(begin)
	}
}

// down reports whether Kafka has not responded for Backoff, or never.
func (a *kafkaHealth) down(now time.Time) bool {
	return !a.everResponded.Load() || a.silent.IsSet() && !a.silent.Within(Backoff, now)
}

// metadataRequest is a Metadata request that failed.
type metadataRequest struct {
	names []string
	ids   []image.TopicID
}

// maxAge returns the age up to which a commit accepts a cached topic.
func (a *kafkaHealth) maxAge() time.Duration {
	return min(max(cacheAgeFactor*time.Duration(a.latency.Load()), MinCacheAge), maxCacheAge)
}

// renewals are topics with commits whose cache entry has reached half of its maximum age. They are refreshed in the background, so
// that no commit waits.
type renewals struct {
	mu    sync.Mutex
	names map[string]struct{} // being refreshed, or about to be
	wake  chan struct{}       // capacity 1
}

func (r *renewals) add(name string) {
	r.mu.Lock()
	_, known := r.names[name]
	if !known {
		r.names[strings.Clone(name)] = struct{}{} // it may point into a request
	}
	r.mu.Unlock()
	if !known {
		select {
		case r.wake <- struct{}{}:
		default:
		}
	}
}

func (r *renewals) all() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Sorted(maps.Keys(r.names))
}

func (r *renewals) remove(names []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, name := range names {
		delete(r.names, name)
	}
}

// fresh reports whether a commit may use the cached topic.
func (r *Resolver) fresh(name string) bool {
	maxAge := r.health.maxAge()
	if r.cfg.Topics.Fresh(name, maxAge/2) {
		return true
	}
	if !r.cfg.Topics.Fresh(name, maxAge) {
		return false
	}
	r.renewals.add(name)
	return true
}

// renewTopics refreshes the topics of renewals, one request at a time.
func (r *Resolver) renewTopics() {
	for {
		select {
		case <-r.ctx.Done():
			return
		case <-r.renewals.wake:
		}
		if names := r.renewals.all(); len(names) > 0 {
			if !r.health.failed.Within(Backoff, r.cfg.Clock.Now()) {
				_ = r.refreshTopics(r.cfg.MetadataTimeout, names, nil)
			}
			r.renewals.remove(names)
		}
	}
}

// refreshTopics refreshes topics in the cache. An error means that some of them were not refreshed.
func (r *Resolver) refreshTopics(timeout time.Duration, names []string, ids []image.TopicID) error {
	return r.refreshWithin(r.cfg.Topics.Patience(timeout), names, ids)
}

// refreshWithin is refreshTopics with a timeout that a slow Kafka does not extend.
func (r *Resolver) refreshWithin(timeout time.Duration, names []string, ids []image.TopicID) error {
	ctx, cancel := context.WithTimeout(r.ctx, timeout)
	defer cancel()
	begin := r.cfg.Clock.Now()
	err := r.cfg.Topics.Refresh(ctx, names, ids)
	now := r.cfg.Clock.Now()
	r.health.latency.Store(int64(now.Sub(begin)))
	if err == nil {
		r.health.responded()
		r.health.failed.Clear()
		return nil
	}
	r.cfg.TopicFailed()
	if isTopicError(err) {
		r.health.responded()
		return err
	}
	r.health.noteFailure(begin, now)
	retry := metadataRequest{make([]string, len(names)), slices.Clone(ids)}
	for i := range names {
		retry.names[i] = strings.Clone(names[i]) // it may point into a request
	}
	select {
	case r.health.retry <- retry:
	default:
	}
	return err
}

// isTopicError reports whether Kafka responded with an error for one topic, such as TOPIC_AUTHORIZATION_FAILED.
func isTopicError(err error) bool {
	_, responded := errors.AsType[*kerr.Error](err)
	return responded
}

// awaitKafka retries a failed request in the background until Kafka responds. Client requests use the cache meanwhile.
func (r *Resolver) awaitKafka() {
	for {
		var q metadataRequest
		select {
		case <-r.ctx.Done():
			return
		case q = <-r.health.retry:
		}
		fired, stop := r.cfg.Clock.NewTimer(r.cfg.RetryInterval)
		select {
		case <-r.ctx.Done():
			stop()
			return
		case <-fired:
		}
		if r.health.failed.IsSet() {
			_ = r.refreshTopics(r.cfg.MetadataTimeout, q.names, q.ids)
		}
	}
}

// confirm refreshes the request's topics in the cache. If Kafka does not respond, the cache is used as it is. The exception is an
// OffsetFetch just after Kafka has begun to refuse connections, for which confirm returns false: a consumer that got another topic's
// offset would skip records, whereas a retry costs it only a moment. A slow Kafka is waited for, since some clients retry only three times.
func (r *Resolver) confirm(q *protocol.Question) bool {
	switch q.Purpose {
	case protocol.ToFetch:
		if r.lanesConfirmed(q) {
			return true
		}
		held := r.cfg.Groups.HeldBy(q.WholeGroups)
		names, ids := q.Stale(r.metadata, func(string) bool { return false })
		for _, name := range names {
			if t, ok := r.cfg.Image.ByName(name); ok {
				held = append(held, t)
			}
		}
		return r.confirmHeld(Backoff, held, names, ids)
	case protocol.ToStore:
		fresh := r.isFresh
		if q.Uncached {
			fresh = func(string) bool { return false }
		}
		if names, ids := q.Stale(r.metadata, fresh); names != nil || ids != nil {
			r.confirmCommit(names, ids)
		}
	case protocol.ToDelete:
	}
	return true
}

// lanesConfirmed reports whether an OffsetFetch may use the cached topics, as a commit may. Some clients send one for each lane in turn,
// and a wait for each would multiply Kafka's latency. It is safe: a lane of a deleted topic does not read that topic's successor.
func (r *Resolver) lanesConfirmed(q *protocol.Question) bool {
	if !q.OnlyLanes || !r.upToDate(q) {
		return false
	}
	names, ids := q.Stale(r.metadata, r.isFresh)
	return names == nil && ids == nil
}

// confirmCommit refreshes the topics of a commit. A slow Kafka does not extend its wait, and is not taken to be down either.
func (r *Resolver) confirmCommit(names []string, ids []image.TopicID) {
	now, timeout := r.cfg.Clock.Now(), min(commitConfirmTimeout, r.cfg.MetadataTimeout)
	if r.health.failed.Within(Backoff+r.cfg.MetadataTimeout, now) || r.health.outwaited.Within(Backoff, now) {
		return
	}
	if r.cfg.Topics.Patience(0) < timeout {
		_ = r.refreshWithin(timeout, names, ids)
		return
	}
	ctx, cancel := context.WithTimeout(r.ctx, timeout)
	defer cancel()
	if r.cfg.Topics.Refresh(ctx, names, ids) != nil && ctx.Err() != nil { // a late response is cached all the same
		r.health.outwaited.Set(now)
		r.cfg.TopicFailed()
	}
	r.health.latency.Store(int64(r.cfg.Clock.Now().Sub(now)))
}

// ConfirmTopics refreshes topics, those that do not exist too, and returns those that the image has to learn, and the partition count of
// each. The counts are nil unless Kafka has just answered for all topics.
func (r *Resolver) ConfirmTopics(names []string) (changed []Topic, partitions map[string]int32) {
	if len(names) == 0 {
		return nil, map[string]int32{}
	}
	if !r.cfg.Groups.Leading() || r.health.failed.Within(ShortBackoff, r.cfg.Clock.Now()) || r.refreshTopics(r.cfg.MetadataTimeout, names, nil) != nil {
		return nil, nil
	}
	partitions = make(map[string]int32, len(names))
	q := protocol.Question{Topics: make([]protocol.TopicRef, len(names))}
	for i, name := range names {
		t, _ := r.metadata.ByName(name)
		q.Topics[i].Name, partitions[name] = name, t.Partitions
	}
	return r.changedTopics(&q), partitions
}

// ConfirmGroup refreshes the topics in which a group has offsets, if Kafka responds.
func (r *Resolver) ConfirmGroup(name string) {
	r.confirmHeld(fetchConfirmTimeout, r.cfg.Groups.HeldBy([]string{name}), nil, nil)
}

// confirmHeld refreshes the held topics, whose offsets are about to be fetched, and other names and ids. A held topic is marked as
// deleted if Kafka knows neither its name nor its id. False means that Kafka has only just stopped responding.
func (r *Resolver) confirmHeld(wait time.Duration, held []Topic, names []string, ids []image.TopicID) bool {
	if names = append(names, topicNames(held)...); len(names) == 0 && len(ids) == 0 {
		return true
	}
	now := r.cfg.Clock.Now()
	down := r.health.down(now)
	if !r.cfg.Groups.Leading() || down && r.health.failed.Within(ShortBackoff, now) {
		return true
	}
	if down {
		wait = min(fetchConfirmTimeout, r.cfg.MetadataTimeout)
	}
	if err := r.refreshWithin(min(r.cfg.Topics.Patience(wait), maxFetchConfirm), names, ids); err != nil {
		return down || isTopicError(err) || errors.Is(err, context.DeadlineExceeded)
	}
	ctx, cancel := r.withPatience(min(fetchConfirmTimeout, r.cfg.MetadataTimeout))
	defer cancel()
	for _, t := range held {
		current, ok := r.metadata.ByName(t.Name)
		if stored, has := r.cfg.Image.ByName(t.Name); ok && has && stored.ID != current.ID {
			r.cfg.Groups.TopicSeen(current) // so that the old id is not assigned any more
		}
		if ok || t.ID == (image.TopicID{}) || r.metadata.Deleted(t.ID) {
			continue
		}
		gone, err := r.cfg.Topics.Gone(ctx, t.ID)
		if err != nil {
			break // the remaining topics count as existing until the next request
		}
		if gone {
			r.suspect(t)
		}
	}
	return true
}
