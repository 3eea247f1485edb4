package resolver

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

// logEnds caches high watermarks. They only grow, so a commit at or below a cached one needs no request to Kafka. Truncations are
// detected by leader epochs instead (group.Config.LogCheck).
type logEnds struct {
	mu     sync.RWMutex
	topics map[endsKey]*topicEnds
}

// endsKey identifies a topic, by its id if it has one, because a name can be reused.
type endsKey struct {
	id   image.TopicID
	name string // "" with an id
}

// topicEnds has an entry for each partition, and spare capacity.
type topicEnds struct{ ends []logEnd }

type logEnd struct {
	next   atomic.Int64   // the log end offset plus one, so that 0 means unknown
	failed kafka.LastTime // the last failed request since the last response
}

func newLogEnds() *logEnds { return &logEnds{topics: make(map[endsKey]*topicEnds)} }

func keyOf(name string, id image.TopicID) endsKey {
	if id != (image.TopicID{}) {
		return endsKey{id: id}
	}
	return endsKey{name: name}
}

// topic returns the entries of a topic; nil if there are none yet.
func (e *logEnds) topic(key endsKey) *topicEnds {
	e.mu.RLock()
	defer e.mu.RUnlock()
	return e.topics[key]
}

// entry returns the entry of a partition; nil if there is none yet.
func (t *topicEnds) entry(partition int32) *logEnd {
	if t == nil || partition < 0 || int(partition) >= len(t.ends) {
		return nil
	}
	return &t.ends[partition]
}

// fill is the CachedEnds of a [protocol.Answer].
func (e *logEnds) fill(t *image.RangeTopic) bool {
	ends := e.topic(keyOf(t.Name, t.ID))
	for i := 0; i < len(t.Compact); i += int(t.Compact[i].Count) {
		first := &t.Compact[i]
		p := ends.entry(first.Partition)
		if p == nil {
			return false
		}
		end := p.next.Load() - 1
		if end < first.End {
			return false
		}
		first.End = end
	}
	return true
}

// put caches a log end offset. The partition must exist.
func (e *logEnds) put(name string, id image.TopicID, partition int32, end int64) {
	// A response that arrives out of order is as valid as the newer one, and the end may also have moved back.
	p := e.ensure(name, id, partition)
	p.next.Store(end + 1)
	p.failed.Clear()
}

// fail records that a request for a log end offset failed.
func (e *logEnds) fail(name string, id image.TopicID, partition int32, now time.Time) {
	e.ensure(name, id, partition).failed.Set(now)
}

func (e *logEnds) ensure(name string, id image.TopicID, partition int32) *logEnd {
	key := keyOf(name, id)
	if p := e.topic(key).entry(partition); p != nil {
		return p
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	old := e.topics[key]
	if p := old.entry(partition); p != nil {
		return p
	}
	size := int(partition) + 1
	if old != nil {
		size = max(size, 2*len(old.ends)) // partitions come one by one, and each growth copies all that are there
	}
	t := &topicEnds{ends: make([]logEnd, size)}
	if old != nil {
		for i := range old.ends { // a concurrent update is lost, and requested again
			t.ends[i].next.Store(old.ends[i].next.Load())
			t.ends[i].failed.CopyFrom(&old.ends[i].failed)
		}
	}
	key.name = strings.Clone(key.name) // it may point into a request
	e.topics[key] = t
	return &t.ends[partition]
}

// forget drops a topic that is gone.
func (e *logEnds) forget(name string, id image.TopicID) {
	e.mu.Lock()
	delete(e.topics, keyOf(name, id))
	e.mu.Unlock()
}

// LogEndBackoff is how long a log end offset is not requested again after a failure, so that the heartbeats of a connection do not
// wait behind one commit after another.
const LogEndBackoff = 2 * time.Second

// FindEnds is the Ends of a [protocol.Answer]. A cached log end offset suffices for an offset at or below it. For the others the
// leader queries Kafka, and waits at most EndTimeout. The state machine refuses a partition whose end stays unknown with a retriable
// code.
func (r *Resolver) FindEnds(groupName string, topics []image.OffsetTopic, offsets []int64) {
	var requests []event.Ask
	var indexes []int // the index in offsets of each request
	n := 0
	for i := range topics {
		t := &topics[i]
		ends := r.ends.topic(keyOf(t.Name, t.ID))
		for j := range t.Partitions {
			partition := t.Partitions[j].Partition
			end, p := image.EndUnknown, ends.entry(partition)
			if p != nil {
				end = p.next.Load() - 1
			}
			if end < offsets[n] {
				end = image.EndUnknown
				if p == nil || !p.failed.Within(LogEndBackoff, r.cfg.Clock.Now()) {
					indexes = append(indexes, n)
					requests = append(requests, event.Ask{Group: groupName, Topic: t.Name, ID: t.ID, Partition: partition, At: event.AskLatest})
				}
			}
			offsets[n] = end
			n++
		}
	}
	if len(requests) > 0 && r.cfg.Groups.Leading() {
		r.fetchEnds(requests, indexes, offsets)
	}
}

func (r *Resolver) fetchEnds(requests []event.Ask, indexes []int, ends []int64) {
	ctx, cancel := context.WithTimeout(r.ctx, r.cfg.EndTimeout)
	responses := r.cfg.Offsets.List(ctx, requests)
	cancel()
	for i := range requests {
		q := &requests[i]
		if responses[i].Code != image.None {
			r.cfg.EndFailed()
			r.ends.fail(q.Topic, q.ID, q.Partition, r.cfg.Clock.Now())
			continue
		}
		ends[indexes[i]] = responses[i].Offset
		r.ends.put(q.Topic, q.ID, q.Partition, responses[i].Offset)
	}
}

// ListOffsets sends the state machine's offset requests to Kafka, waits at most MetadataTimeout, and caches the log end offsets among
// the responses.
func (r *Resolver) ListOffsets(requests []event.Ask) []event.ListedOffset {
	ctx, cancel := context.WithTimeout(r.ctx, r.cfg.MetadataTimeout)
	defer cancel()
	responses := r.cfg.Offsets.List(ctx, requests)
	for i := range responses {
		if a := &responses[i]; a.Code == image.None && a.At == event.AskLatest {
			r.ends.put(a.Topic, a.ID, a.Partition, a.Offset)
		}
	}
	return responses
}

// ForgetEnds drops the cached log end offsets of a topic.
func (r *Resolver) ForgetEnds(t Topic) { r.ends.forget(t.Name, t.ID) }
