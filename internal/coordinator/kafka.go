package coordinator

import (
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// loopGroups implements [resolver.Groups].
type loopGroups struct{ *Loop }

func (l loopGroups) Leading() bool { return l.leading.Load() }

func (l loopGroups) AllTopics() (known, held []Topic) {
	_ = l.call(func(time.Time) { // after Close there is nothing to check
		l.core.m.Image().Topics(func(name string, id image.TopicID, partitions int32) {
			known = append(known, Topic{Name: name, ID: id, Partitions: partitions})
		})
		l.core.m.Image().HeldTopics(func(name string, id image.TopicID) {
			held = append(held, Topic{Name: name, ID: id})
		})
	})
	return known, held
}

func (l loopGroups) HeldBy(groups []string) (held []Topic) {
	if len(groups) == 0 || !l.leading.Load() {
		return nil
	}
	_ = l.call(func(time.Time) { // after Close there is no response to prepare
		for _, name := range groups {
			l.core.m.Image().TopicsOf(name, func(topic string, id image.TopicID) { held = append(held, Topic{Name: topic, ID: id}) })
		}
	})
	return held
}

func (l loopGroups) AssignsAny() bool { return l.core.assigned.some.Load() }

func (l loopGroups) Subscribed() []string { return l.core.assigned.subscribed() }

func (l loopGroups) SubscriptionsChanged() <-chan struct{} { return l.core.assigned.changed }

func (l loopGroups) TopicSeen(t Topic) { l.do(func(now time.Time) { l.core.ReportTopic(now, t) }) }

func (l loopGroups) TopicGone(t Topic) { l.do(func(now time.Time) { l.core.Gone(now, t) }) }

// requestOffsets sends the state machine's offset requests to Kafka on another goroutine. The responses come back through the inbox.
func (l *Loop) requestOffsets(requests []event.Ask) {
	l.done.Go(func() {
		responses := l.resolver.ListOffsets(requests)
		l.do(func(now time.Time) { l.core.Listed(now, responses) })
	})
}
