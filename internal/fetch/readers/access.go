package readers

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"
)

// Only the gateway that has a member's login can ask Kafka for its permissions. It does so at the member's next group request, and only
// for the groups and topics that the leader has asked about lately.

const (
	// accessKept is how long a question of the leader stands, and a verdict.
	accessKept = time.Minute
	// recheckAfter is the age at which a verdict is renewed.
	recheckAfter = 10 * time.Second
	// maxVerdicts bounds the members of one group and topic.
	maxVerdicts = 4096
)

// AccessQuery asks which members of a group may read a topic. Daemons exchange it as JSON.
type AccessQuery struct {
	Group string `json:"group"`
	Topic string `json:"topic"`
}

// Access answers an [AccessQuery] for the members that were checked, by [MemberKey]. Daemons exchange it as JSON.
type Access map[uint64]bool

// MemberKey is the hash of a member id.
func MemberKey(id string) uint64 { return uint64(ClientOf(id, "")) }

type accessNotes struct {
	asked atomic.Bool // groups is not empty

	mu      sync.Mutex
	groups  map[string]map[string]*topicAccess
	expired time.Time
}

type topicAccess struct {
	asked    time.Time
	verdicts map[uint64]verdict
}

type verdict struct {
	allowed bool
	at      time.Time
}

// ChecksAccess reports whether [Registry.AccessDue] may return a topic. It takes no lock.
func (r *Registry) ChecksAccess() bool { return r.access.asked.Load() }

// AccessDue returns the topics on which a member's READ has to be checked now.
func (r *Registry) AccessDue(group, member string, now time.Time) (topics []string) {
	a := &r.access
	a.mu.Lock()
	defer a.mu.Unlock()
	a.expire(now)
	if a.groups[group] == nil {
		return nil
	}
	key := MemberKey(member)
	for topic, t := range a.groups[group] {
		if now.Sub(t.verdicts[key].at) >= recheckAfter {
			topics = append(topics, topic)
		}
	}
	return topics
}

// NoteAccess takes Kafka's verdict on a topic of [Registry.AccessDue].
func (r *Registry) NoteAccess(group, member, topic string, allowed bool, now time.Time) {
	a, key := &r.access, MemberKey(member)
	a.mu.Lock()
	defer a.mu.Unlock()
	if t := a.groups[group][topic]; t != nil && (len(t.verdicts) < maxVerdicts || !t.verdicts[key].at.IsZero()) {
		t.verdicts[key] = verdict{allowed, now}
	}
}

func (a *accessNotes) ask(q AccessQuery, now time.Time) Access {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.expire(now)
	if a.groups == nil {
		a.groups = make(map[string]map[string]*topicAccess)
	}
	if a.groups[q.Group] == nil {
		a.groups[q.Group] = make(map[string]*topicAccess)
	}
	t := a.groups[q.Group][q.Topic]
	if t == nil {
		t = &topicAccess{verdicts: make(map[uint64]verdict)}
		a.groups[q.Group][q.Topic] = t
	}
	t.asked = now
	a.asked.Store(true)
	maps.DeleteFunc(t.verdicts, func(_ uint64, v verdict) bool { return now.Sub(v.at) > accessKept })
	access := make(Access, len(t.verdicts))
	for member, v := range t.verdicts {
		access[member] = v.allowed
	}
	return access
}

func (a *accessNotes) expire(now time.Time) {
	if now.Sub(a.expired) < recheckAfter {
		return
	}
	a.expired = now
	for group, topics := range a.groups {
		maps.DeleteFunc(topics, func(_ string, t *topicAccess) bool { return now.Sub(t.asked) > accessKept })
		if len(topics) == 0 {
			delete(a.groups, group)
		}
	}
	a.asked.Store(len(a.groups) > 0)
}
