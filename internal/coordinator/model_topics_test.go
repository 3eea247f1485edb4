package coordinator

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// modelTopics is what Kafka has.
type modelTopics struct {
	mu    sync.Mutex
	cache map[string]Topic // what is known without asking
	kafka map[string]Topic
	gone  map[image.TopicID]bool
	down  error
	asks  int
	mute  map[string]bool          // names that Kafka does not answer for
	ages  map[string]time.Duration // since Kafka told of a name; 0 where nothing is set
	done  chan struct{}            // a token for each question
	hold  chan struct{}            // not nil: questions wait until it is closed, or for the end of their context
}

func newModelTopics(ts ...Topic) *modelTopics {
	m := &modelTopics{cache: map[string]Topic{}, kafka: map[string]Topic{}, gone: map[image.TopicID]bool{}, done: make(chan struct{}, 1024)}
	for _, t := range ts {
		m.cache[t.Name], m.kafka[t.Name] = t, t
	}
	return m
}

func (m *modelTopics) ByName(name string) (Topic, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	t, ok := m.cache[name]
	return t, ok
}

func (m *modelTopics) ByID(id image.TopicID) (Topic, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, t := range m.cache {
		if t.ID == id {
			return t, true
		}
	}
	return Topic{}, false
}

func (m *modelTopics) Deleted(image.TopicID) bool { return false }

func (m *modelTopics) Fresh(name string, within time.Duration) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.ages[name] <= within
}

func (m *modelTopics) Refresh(ctx context.Context, names []string, ids []image.TopicID) error {
	m.mu.Lock()
	hold := m.hold
	m.mu.Unlock()
	if hold != nil {
		select {
		case <-hold:
		case <-ctx.Done():
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	defer func() { m.done <- struct{}{} }()
	m.asks++
	if m.down != nil {
		return m.down
	}
	for _, name := range names {
		if m.mute[name] {
			return errKafkaDown
		}
	}
	for _, name := range names {
		delete(m.cache, name)
		delete(m.ages, name)
		if t, ok := m.kafka[name]; ok {
			m.cache[name] = t
		}
	}
	for _, id := range ids {
		maps.DeleteFunc(m.cache, func(_ string, t Topic) bool { return t.ID == id })
		for _, t := range m.kafka {
			if t.ID == id {
				m.cache[t.Name] = t
			}
		}
	}
	return nil
}

func (m *modelTopics) Gone(_ context.Context, id image.TopicID) (bool, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.down != nil {
		return false, m.down
	}
	return m.gone[id], nil
}

func (m *modelTopics) Patience(base time.Duration) time.Duration { return base }

func (m *modelTopics) set(f func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f()
}

// modelOffsets is where Kafka's logs begin and end.
type modelOffsets struct {
	mu    sync.Mutex
	ends  map[int32]int64 // by partition, of whichever topic; 0 where nothing is set
	known map[int32]int64 // the ends that were listed
	fails map[int32]bool
	asked []event.Ask
	hold  chan struct{} // not nil: answers wait until it is closed, or for the end of their context
}

func (o *modelOffsets) List(ctx context.Context, asks []event.Ask) []event.ListedOffset {
	o.mu.Lock()
	hold := o.hold
	o.asked = append(o.asked, asks...)
	o.mu.Unlock()
	if hold != nil {
		select {
		case <-hold:
		case <-ctx.Done():
		}
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	out := make([]event.ListedOffset, len(asks))
	for i, a := range asks {
		out[i] = event.ListedOffset{Ask: a, Offset: o.ends[a.Partition], LeaderEpoch: -1}
		if a.At == event.AskEarliest {
			out[i].Offset = 0
		}
		if o.fails[a.Partition] || ctx.Err() != nil {
			out[i].Code = image.CoordinatorNotAvailable
		} else if a.At == event.AskLatest {
			if o.known == nil {
				o.known = map[int32]int64{}
			}
			o.known[a.Partition] = out[i].Offset
		}
	}
	return out
}

func (o *modelOffsets) KnownEnd(_ string, _ image.TopicID, partition int32) int64 {
	o.mu.Lock()
	defer o.mu.Unlock()
	if end, ok := o.known[partition]; ok {
		return end
	}
	return image.EndUnknown
}

func (o *modelOffsets) set(f func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	f()
}

// questions returns, and forgets, what was asked since the last call.
func (o *modelOffsets) questions() []event.Ask {
	o.mu.Lock()
	defer o.mu.Unlock()
	asked := o.asked
	o.asked = nil
	return asked
}

// endsAt answers that every log ends at the same offset.
func endsAt(end int64) func(string, []image.OffsetTopic, []int64) {
	return func(_ string, _ []image.OffsetTopic, offsets []int64) {
		for i := range offsets {
			offsets[i] = end
		}
	}
}
