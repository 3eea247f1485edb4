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

// logEnds caches high watermarks. They only grow, so a commit at or below a cached one needs no question to Kafka. Truncations
// are found by leader epochs instead (group.Config.LogCheck).
type logEnds struct {
	mu     sync.RWMutex
	topics map[endsKey]*topicEnds
}

// endsKey names a topic: by its id where it has one, as names pass on.
type endsKey struct {
	id   image.TopicID
	name string // "" with an id
}

// topicEnds has one place for each partition, and room for more.
type topicEnds struct{ ends []logEnd }

type logEnd struct {
	next   atomic.Int64   // the end and one more, so that 0 stands for unknown
	failed kafka.LastTime // the last failed question since the last answer
}

func newLogEnds() *logEnds { return &logEnds{topics: make(map[endsKey]*topicEnds)} }

func keyOf(name string, id image.TopicID) endsKey {
	if id != (image.TopicID{}) {
		return endsKey{id: id}
	}
	return endsKey{name: name}
}

// topic returns the places of a topic, nil if there are none yet.
func (e *logEnds) topic(key endsKey) *topicEnds {
	e.mu.RLock()
	defer e.mu.RUnlock()
	return e.topics[key]
}

// place returns the place of a partition, nil if there is none yet.
func (t *topicEnds) place(partition int32) *logEnd {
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
		p := ends.place(first.Partition)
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

// put remembers an end. The partition exists.
func (e *logEnds) put(name string, id image.TopicID, partition int32, end int64) {
	// An answer that was overtaken is as true as the newer one; the end may also have gone back.
	p := e.ensure(name, id, partition)
	p.next.Store(end + 1)
	p.failed.Clear()
}

// fail notes that Kafka did not give a log end.
func (e *logEnds) fail(name string, id image.TopicID, partition int32, now time.Time) {
	e.ensure(name, id, partition).failed.Set(now)
}

func (e *logEnds) ensure(name string, id image.TopicID, partition int32) *logEnd {
	key := keyOf(name, id)
	if p := e.topic(key).place(partition); p != nil {
		return p
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	old := e.topics[key]
	if p := old.place(partition); p != nil {
		return p
	}
	size := int(partition) + 1
	if old != nil {
		size = max(size, 2*len(old.ends)) // partitions come one by one, and each growth copies all that are there
	}
	t := &topicEnds{ends: make([]logEnd, size)}
	if old != nil {
		for i := range old.ends { // what is stored there meanwhile is lost, and asked for again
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

// LogEndBackoff is how long Kafka is not asked again for an end that it did not tell, so that the heartbeats of a connection do
// not wait behind one commit after another.
const LogEndBackoff = 2 * time.Second

// FindEnds is the Ends of a [protocol.Answer]. A remembered end will do for an offset at or below it. For the others the leader
// asks Kafka and waits at most EndTimeout. The machine refuses a partition whose end stays unknown with a retriable code.
func (r *Resolver) FindEnds(groupName string, topics []image.OffsetTopic, offsets []int64) {
	var asks []event.Ask
	var places []int // of the asks in offsets
	n := 0
	for i := range topics {
		t := &topics[i]
		ends := r.ends.topic(keyOf(t.Name, t.ID))
		for j := range t.Partitions {
			partition := t.Partitions[j].Partition
			end, p := image.EndUnknown, ends.place(partition)
			if p != nil {
				end = p.next.Load() - 1
			}
			if end < offsets[n] {
				end = image.EndUnknown
				if p == nil || !p.failed.Within(LogEndBackoff, r.cfg.Clock.Now()) {
					places = append(places, n)
					asks = append(asks, event.Ask{Group: groupName, Topic: t.Name, ID: t.ID, Partition: partition, At: event.AskLatest})
				}
			}
			offsets[n] = end
			n++
		}
	}
	if len(asks) > 0 && r.cfg.Groups.Leading() {
		r.askEnds(asks, places, offsets)
	}
}

func (r *Resolver) askEnds(asks []event.Ask, places []int, ends []int64) {
	ctx, cancel := context.WithTimeout(r.ctx, r.cfg.EndTimeout)
	answers := r.cfg.Offsets.List(ctx, asks)
	cancel()
	for i := range asks {
		q := &asks[i]
		if answers[i].Code != image.None {
			r.cfg.EndFailed()
			r.ends.fail(q.Topic, q.ID, q.Partition, r.cfg.Clock.Now())
			continue
		}
		ends[places[i]] = answers[i].Offset
		r.ends.put(q.Topic, q.ID, q.Partition, answers[i].Offset)
	}
}

// ListOffsets puts the machine's questions to Kafka, waits at most AskTimeout, and remembers the log ends among the answers.
func (r *Resolver) ListOffsets(asks []event.Ask) []event.ListedOffset {
	ctx, cancel := context.WithTimeout(r.ctx, r.cfg.AskTimeout)
	defer cancel()
	answers := r.cfg.Offsets.List(ctx, asks)
	for i := range answers {
		if a := &answers[i]; a.Code == image.None && a.At == event.AskLatest {
			r.ends.put(a.Topic, a.ID, a.Partition, a.Offset)
		}
	}
	return answers
}

// ForgetEnds drops the remembered log ends of a topic.
func (r *Resolver) ForgetEnds(t Topic) { r.ends.forget(t.Name, t.ID) }
