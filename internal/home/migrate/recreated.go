package migrate

import (
	"maps"
	"sync"

	"github.com/coordinatord/coordinatord/internal/group/image"
)

// Suppose that a group has committed 1,000, and its topic is deleted and created again. Kafka has then lost the group's offset, and the
// log ends below it, just as after a restore. Only the topic's id tells the two apart, and a link stores none. So the daemon remembers
// when it found a mirrored topic with another id. The image shows that also to a daemon that was down meanwhile, or did not lead, but it
// lacks the topics that are read only through views.

// topicHistory is safe for concurrent use. The zero value is ready.
type topicHistory struct {
	byName sync.Map // topic name to knownTopic
}

type knownTopic struct {
	id        image.TopicID
	recreated int64 // when that was noticed, in Unix milliseconds; 0: never
}

// noteTopics remembers the ids of offsets.
func (b *Bridge) noteTopics(offsets Offsets) {
	for p, o := range offsets {
		old, known := b.topics.byName.Load(p.Topic)
		if o.TopicID == (image.TopicID{}) || known && old.(knownTopic).id == o.TopicID {
			continue
		}
		next := knownTopic{id: o.TopicID}
		if known || b.loop.TopicReplaced(p.Topic) {
			next.recreated = b.cfg.Clock.Now().UnixMilli()
		}
		b.topics.byName.Store(p.Topic, next)
	}
}

// dropRecreated removes from had the offsets that Kafka may have deleted with their topic, after the link was last confirmed.
func (h *topicHistory) dropRecreated(link *image.Link, had, onKafka Offsets) {
	maps.DeleteFunc(had, func(p Partition, _ Offset) bool {
		_, present := onKafka[p]
		t, known := h.byName.Load(p.Topic)
		return !present && known && t.(knownTopic).recreated > 0 && t.(knownTopic).recreated >= link.Terms.Confirmed
	})
}
