package coordinator

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/coordinatord/coordinatord/group"
	"github.com/coordinatord/coordinatord/group/image"
)

// rangeGroups are the names of the shared groups and the topics that their members subscribe to. The loop writes them, the
// connections read them: they decide how a request is read, before it reaches the loop. A reader may be a moment behind:
// the machine judges each request by its own image.
type rangeGroups struct {
	some   atomic.Bool // there is one at least: spares all others the lock
	mu     sync.RWMutex
	topics map[string][]string // by group

	changed chan struct{} // capacity 1: subscriptions have changed
}

func newRangeGroups() *rangeGroups {
	return &rangeGroups{topics: make(map[string][]string), changed: make(chan struct{}, 1)}
}

// has says whether the group is a range group.
func (s *rangeGroups) has(name string) bool {
	if !s.some.Load() {
		return false
	}
	s.mu.RLock()
	_, ok := s.topics[name]
	s.mu.RUnlock()
	return ok
}

// subscribed returns all topics that members of shared groups subscribe to, each once, by name.
func (s *rangeGroups) subscribed() []string {
	if !s.some.Load() {
		return nil
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	var names []string
	for _, topics := range s.topics {
		names = append(names, topics...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// applied follows what a record has done to a group of the machine.
func (s *rangeGroups) applied(m *group.Machine, rec image.Record) {
	var name string
	switch r := rec.(type) {
	case *image.RangeUpdate:
		name = r.Group
	case *image.GroupDelete:
		if name = r.Group; !s.has(name) {
			return
		}
	default:
		return
	}
	topics, isRange := m.Image().RangeTopics(name)
	s.mu.Lock()
	defer s.mu.Unlock()
	if !isRange {
		delete(s.topics, name)
		s.some.Store(len(s.topics) > 0)
		return
	}
	if old, ok := s.topics[name]; ok && slices.Equal(old, topics) {
		return
	}
	s.topics[name] = topics
	s.some.Store(true)
	s.signalChange()
}

func (s *rangeGroups) signalChange() {
	select {
	case s.changed <- struct{}{}:
	default: // it will be looked at
	}
}

// load starts anew from a machine's image.
func (s *rangeGroups) load(m *group.Machine) {
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.topics)
	m.Image().RangeGroups(func(name string, topics []string) { s.topics[name] = topics })
	s.some.Store(len(s.topics) > 0)
	s.signalChange()
}
