package coordinator

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

// assignedGroups are the groups whose partitions the coordinator assigns (range, consumer and streams groups) or may soon (lanes, a scaling), with their
// subscribed topics. The loop writes them. The connections read them to decide how to parse a request before it reaches the loop. A reader may
// lag slightly, which is safe: the state machine validates each request against its own image.
type assignedGroups struct {
	some   atomic.Bool // groups is not empty; lets readers skip the lock otherwise
	mu     sync.RWMutex
	groups map[string]assignedGroup
	// subscribers has the groups with lanes switched on, by the clients of their members. A list is replaced, never changed.
	subscribers map[lane.Client][]lane.Subscriber
	limited     limitedGroups

	changed chan struct{} // capacity 1: subscriptions have changed
}

type assignedGroup struct {
	topics  []string
	isRange bool
	clients []lane.Client // of its members, if it has lanes switched on; sorted and distinct
}

func newAssignedGroups() *assignedGroups {
	return &assignedGroups{groups: make(map[string]assignedGroup), subscribers: make(map[lane.Client][]lane.Subscriber), changed: make(chan struct{}, 1)}
}

func (s *assignedGroups) get(name string) (g assignedGroup, ok bool) {
	if s.some.Load() {
		s.mu.RLock()
		g, ok = s.groups[name]
		s.mu.RUnlock()
	}
	return g, ok
}

func (s *assignedGroups) has(name string) bool {
	_, ok := s.get(name)
	return ok
}

func (s *assignedGroups) isRange(name string) bool {
	g, _ := s.get(name)
	return g.isRange
}

// subscribed returns all topics that members subscribe to, each once, by name.
func (s *assignedGroups) subscribed() []string {
	s.mu.RLock()
	var names []string
	for _, g := range s.groups {
		names = append(names, g.topics...)
	}
	s.mu.RUnlock()
	slices.Sort(names)
	return slices.Compact(names)
}

// rangeGroupsOf returns the range groups that subscribe to a topic.
func (s *assignedGroups) rangeGroupsOf(topic string) (names []string) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for name, g := range s.groups {
		if g.isRange && slices.Contains(g.topics, topic) {
			names = append(names, name)
		}
	}
	return names
}

// lacksAny reports whether no member of a group subscribes to one of the topics.
func (s *assignedGroups) lacksAny(group string, topics []string) bool {
	if len(topics) == 0 {
		return false
	}
	g, _ := s.get(group)
	return slices.ContainsFunc(topics, func(name string) bool {
		_, subscribed := slices.BinarySearch(g.topics, name)
		return !subscribed
	})
}

// applied mirrors the effect of a record on a group.
func (s *assignedGroups) applied(m *group.Machine, rec image.Record) {
	var name string
	switch r := rec.(type) {
	case *image.RangeUpdate:
		name = r.Group
	case *image.ConsumerUpdate:
		name = r.Group
	case *image.StreamsUpdate:
		name = r.Group
	case *image.GroupMeta:
		if name = r.Group; !s.has(name) && !m.LanesOn(name) && m.Image().App(name) == nil {
			return
		}
	case *image.OffsetDelete: // it may drop an empty group
		if name = r.Group; !r.DropEmpty || !s.has(name) {
			return
		}
	case *image.LaneSwitch:
		name = r.Group
	case *image.ScaledApp:
		name = r.Name
	case *image.GroupDelete:
		if name = r.Group; !s.has(name) {
			return
		}
	default:
		return
	}
	s.limited.follow(m, name)
	g, ok := assignedGroupOf(m, name)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.index(name, s.groups[name], g)
	if !ok {
		delete(s.groups, name)
		s.some.Store(len(s.groups) > 0)
		return
	}
	old, known := s.groups[name]
	s.groups[name] = g
	s.some.Store(true)
	if !known || !slices.Equal(old.topics, g.topics) {
		s.signalChange()
	}
}

// index moves a group in s.subscribers from its old clients to its present ones.
func (s *assignedGroups) index(name string, old, g assignedGroup) {
	if slices.Equal(old.clients, g.clients) && slices.Equal(old.topics, g.topics) {
		return
	}
	for _, c := range old.clients {
		s.subscribers[c] = slices.DeleteFunc(slices.Clone(s.subscribers[c]), func(o lane.Subscriber) bool { return o.Group == name })
		if len(s.subscribers[c]) == 0 {
			delete(s.subscribers, c)
		}
	}
	for _, c := range g.clients {
		s.subscribers[c] = append(slices.Clip(s.subscribers[c]), lane.Subscriber{Group: name, Topics: g.topics})
	}
}

// laneClientsOf returns [assignedGroup.clients].
func laneClientsOf(m *group.Machine, name string) (clients []lane.Client) {
	im := m.Image().Group(name)
	if im == nil || im.ProtocolType == image.StreamsProtocolType || m.Image().App(name) != nil || !m.LanesOn(name) {
		return nil
	}
	for i := range im.Members {
		clients = append(clients, lane.Client(im.Members[i].Client))
	}
	slices.SortFunc(clients, lane.Compare)
	return slices.Compact(clients)
}

func assignedGroupOf(m *group.Machine, name string) (assignedGroup, bool) {
	topics, byRanges, ok := m.Image().AssignedTopics(name)
	if im := m.Image().Group(name); !ok && im != nil && (len(im.Members) > 0 && m.LanesOn(name) || m.Image().App(name) != nil) {
		topics = im.Subscribed().Topics()
		if app := m.Image().App(name); app != nil && len(im.Members) == 0 { // the first group leader sizes its internal topics by these
			for _, in := range app.Inputs {
				topics = append(topics, in.Topic)
			}
		}
		return assignedGroup{topics: topics, clients: laneClientsOf(m, name)}, true // their partition counts decide whether it needs lanes, or a pause
	}
	if !ok {
		return assignedGroup{}, false
	}
	return assignedGroup{topics, byRanges, laneClientsOf(m, name)}, true
}

func (s *assignedGroups) signalChange() {
	select {
	case s.changed <- struct{}{}:
	default: // a signal is pending
	}
}

// load replaces all groups with the groups in a state machine's image.
func (s *assignedGroups) load(m *group.Machine) {
	s.limited.load(m)
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.groups)
	clear(s.subscribers)
	for _, im := range m.Image().Groups() {
		if g, ok := assignedGroupOf(m, im.Name); ok {
			s.groups[im.Name] = g
			s.index(im.Name, assignedGroup{}, g)
		}
	}
	s.some.Store(len(s.groups) > 0)
	s.signalChange()
}

// MayHoldLanes reports whether this node knows a group as a range group that subscribes to a topic. Any goroutine may call it.
func (l *Loop) MayHoldLanes(group, topic string) bool {
	g, _ := l.core.assigned.get(group)
	_, subscribed := slices.BinarySearch(g.topics, topic)
	return g.isRange && subscribed
}

// LaneSubscribers returns the groups with lanes switched on that have a client as a member; nil if there are none. Any goroutine may call it.
func (l *Loop) LaneSubscribers(c lane.Client) []lane.Subscriber {
	s := l.core.assigned
	if !s.some.Load() {
		return nil
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.subscribers[c]
}

// VerifiedEnds returns the stored log end of each group whose members read a partition as lanes. It waits for the loop.
func (l *Loop) VerifiedEnds(topic string, id image.TopicID, partition int32) (ends []keyrange.Position) {
	names := l.core.assigned.rangeGroupsOf(topic)
	l.ReadImage(func(st *image.State) {
		for _, name := range names {
			if end, split := st.VerifiedEnd(name, topic, id, partition); split {
				ends = append(ends, end)
			}
		}
	})
	return ends
}
