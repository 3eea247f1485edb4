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

	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/protocol"
)

// An offset belongs to a topic's id. Clients name topics, and the daemon is not notified when a topic is deleted and created
// anew. So Kafka is asked for the name's id before an offset is stored or fetched by name.

const (
	// commitConfirmTimeout bounds how long a commit waits for Kafka to confirm its topics.
	commitConfirmTimeout = 250 * time.Millisecond
	// fetchConfirmTimeout bounds the same wait for an OffsetFetch. It is longer: a consumer that starts from another topic's offset
	// skips records.
	fetchConfirmTimeout = time.Second

	// MinMaxAge is how long a commit believes a cached topic: less than it takes to delete a topic and create it anew. Where
	// Kafka is slow the time grows, up to maxTrust, so that commits wait for Kafka at most a twentieth of the time.
	MinMaxAge  = 50 * time.Millisecond
	maxTrust   = time.Second
	trustShare = 20
)

// askState tracks Kafka's recent failures and latency. After a failure requests do not wait for Kafka, since heartbeats would
// queue behind them.
type askState struct {
	failed       kafka.LastTime
	silent       kafka.LastTime     // the first failure since the last answer
	everAnswered atomic.Bool        // there was an answer
	took         atomic.Int64       // nanoseconds
	again        chan topicQuestion // capacity 1: what to ask until Kafka answers
}

func (a *askState) answered() {
	a.everAnswered.Store(true)
	a.silent.Clear()
}

func (a *askState) unanswered(now time.Time) {
	a.failed.Set(now)
	if !a.silent.IsSet() {
		a.silent.Set(now)
	}
}

// away says that Kafka has not answered for some time, or not at all.
func (a *askState) away(now time.Time) bool {
	return !a.everAnswered.Load() || a.silent.IsSet() && !a.silent.Within(Backoff, now)
}

// topicQuestion is a question that Kafka did not answer.
type topicQuestion struct {
	names []string
	ids   []image.TopicID
}

// trust returns for how long a commit believes what Kafka has told of a topic.
func (a *askState) trust() time.Duration {
	return min(max(trustShare*time.Duration(a.took.Load()), MinMaxAge), maxTrust)
}

// renewals are topics with commits whose trust is half used up. They are confirmed in the background, so that no commit waits.
type renewals struct {
	mu    sync.Mutex
	names map[string]struct{} // asked about, or about to be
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

// fresh says whether a commit may believe what Kafka has told of a topic.
func (r *Resolver) fresh(name string) bool {
	trust := r.asked.trust()
	if r.cfg.Topics.Fresh(name, trust/2) {
		return true
	}
	if !r.cfg.Topics.Fresh(name, trust) {
		return false
	}
	r.renewals.add(name)
	return true
}

// renewTopics asks about the topics of renewals, one question at a time.
func (r *Resolver) renewTopics() {
	for {
		select {
		case <-r.ctx.Done():
			return
		case <-r.renewals.wake:
		}
		if names := r.renewals.all(); len(names) > 0 {
			if !r.asked.failed.Within(Backoff, r.cfg.Clock.Now()) {
				_ = r.askTopics(r.cfg.AskTimeout, names, nil)
			}
			r.renewals.remove(names)
		}
	}
}

// askTopics asks Kafka about topics. An error means that it did not tell of all of them.
func (r *Resolver) askTopics(timeout time.Duration, names []string, ids []image.TopicID) error {
	ctx, cancel := context.WithTimeout(r.ctx, min(timeout, r.cfg.AskTimeout))
	defer cancel()
	begin := r.cfg.Clock.Now()
	err := r.cfg.Topics.Ask(ctx, names, ids)
	now := r.cfg.Clock.Now()
	r.asked.took.Store(int64(now.Sub(begin)))
	if err == nil {
		r.asked.answered()
		r.asked.failed.Clear()
		return nil
	}
	r.cfg.TopicFailed()
	if isTopicError(err) {
		r.asked.answered()
		return err
	}
	r.asked.unanswered(now)
	again := topicQuestion{make([]string, len(names)), slices.Clone(ids)}
	for i := range names {
		again.names[i] = strings.Clone(names[i]) // it may point into a request
	}
	select {
	case r.asked.again <- again:
	default:
	}
	return err
}

// isTopicError reports whether Kafka answered with an error for one topic, such as a missing right to describe it.
func isTopicError(err error) bool {
	_, answered := errors.AsType[*kerr.Error](err)
	return answered
}

// awaitKafka repeats an unanswered question in the background until Kafka answers. Requests use the cache meanwhile.
func (r *Resolver) awaitKafka() {
	for {
		var q topicQuestion
		select {
		case <-r.ctx.Done():
			return
		case q = <-r.asked.again:
		}
		fired, stop := r.cfg.Clock.NewTimer(r.cfg.AskAgain)
		select {
		case <-r.ctx.Done():
			stop()
			return
		case <-fired:
		}
		if r.asked.failed.IsSet() {
			_ = r.askTopics(r.cfg.AskTimeout, q.names, q.ids)
		}
	}
}

// confirm brings the request's topics up to date in the cache. When Kafka does not answer, the cache is believed. The exception
// is an OffsetFetch just after Kafka has fallen silent, for which confirm returns false: a consumer that got another topic's
// offset would skip records, whereas a retry costs it only a moment.
func (r *Resolver) confirm(q *protocol.Question) bool {
	switch q.Purpose {
	case protocol.ToFetch:
		held := r.cfg.Groups.HeldBy(q.WholeGroups)
		names, ids := q.Stale(r.known, func(string) bool { return false })
		for _, name := range names {
			if t, ok := r.cfg.Image.ByName(name); ok {
				held = append(held, t)
			}
		}
		return r.confirmHeld(held, names, ids)
	case protocol.ToStore:
		names, ids := q.Stale(r.known, r.isFresh)
		if (names != nil || ids != nil) && !r.asked.failed.Within(Backoff+r.cfg.AskTimeout, r.cfg.Clock.Now()) {
			_ = r.askTopics(commitConfirmTimeout, names, ids)
		}
	case protocol.ToDelete:
	}
	return true
}

// ConfirmGroup brings the topics in which a group has offsets up to date in the cache, as far as Kafka answers.
func (r *Resolver) ConfirmGroup(name string) {
	r.confirmHeld(r.cfg.Groups.HeldBy([]string{name}), nil, nil)
}

// confirmHeld asks Kafka about held topics, whose offsets are about to be fetched, and about other names and ids. A held topic
// is noted as deleted if Kafka knows neither its name nor its id. False means that Kafka has only just fallen silent.
func (r *Resolver) confirmHeld(held []Topic, names []string, ids []image.TopicID) bool {
	if names = append(names, topicNames(held)...); len(names) == 0 && len(ids) == 0 {
		return true
	}
	now := r.cfg.Clock.Now()
	away := r.asked.away(now)
	if !r.cfg.Groups.Leading() || away && r.asked.failed.Within(ShortBackoff, now) {
		return true
	}
	if err := r.askTopics(fetchConfirmTimeout, names, ids); err != nil {
		return away || isTopicError(err)
	}
	ctx, cancel := context.WithTimeout(r.ctx, min(fetchConfirmTimeout, r.cfg.AskTimeout))
	defer cancel()
	for _, t := range held {
		current, ok := r.known.ByName(t.Name)
		if stored, has := r.cfg.Image.ByName(t.Name); ok && has && stored.ID != current.ID {
			r.cfg.Groups.TopicSeen(current) // so that the old id is not assigned any more
		}
		if ok || t.ID == (image.TopicID{}) || r.known.Deleted(t.ID) {
			continue
		}
		gone, err := r.cfg.Topics.Gone(ctx, t.ID)
		if err != nil {
			break // the remaining topics count as existing until the next question
		}
		if gone {
			r.suspect(t)
		}
	}
	return true
}
