package group

import (
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

type sender struct{ group, member string }

// awaiting is a ConsumerGroupHeartbeat or StreamsGroupHeartbeat that waits for a TopicUpsert.
type awaiting struct {
	heartbeat event.Event
	from      sender
}

// awaitTopics delays a heartbeat while a TopicUpsert of one of its topics is pending, so that the first response has partitions. Later
// heartbeats of the member wait behind it.
func (m *Machine) awaitTopics(heartbeat event.Event, from sender, topics []string) bool {
	if name, ok := m.awaited[from]; ok {
		topics = []string{name}
	}
	for _, name := range topics {
		if waiting, ok := m.upserting[name]; ok {
			m.upserting[name], m.awaited[from] = append(waiting, awaiting{heartbeat, from}), name
			m.leader.Delayed++
			return true
		}
	}
	return false
}

// upserted resumes the heartbeats that waited for a topic, or refuses them if code is not None.
func (m *Machine) upserted(name string, code image.Code) {
	waiting := m.upserting[name]
	delete(m.upserting, name)
	for _, a := range waiting {
		delete(m.awaited, a.from)
	}
	for _, a := range waiting {
		m.leader.Delayed--
		if code == image.None {
			m.dispatch(a.heartbeat)
		} else {
			m.leader.Fail(a.heartbeat, code)
		}
	}
}

// redispatch handles a request that a group has deferred. A heartbeat does not wait for a topic again, or later ones would overtake it.
func (m *Machine) redispatch(ev event.Event) {
	switch h := ev.(type) {
	case *event.ConsumerHeartbeat:
		m.deliverHeartbeat(h)
	case *event.StreamsHeartbeat:
		m.deliverStreamsHeartbeat(h)
	default:
		m.dispatch(ev)
	}
}
