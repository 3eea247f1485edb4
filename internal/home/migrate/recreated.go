package migrate

import (
	"maps"
	"sync"

	"github.com/coordinatord/coordinatord/internal/group/image"
)

// Suppose that a group has committed 1,000, and its topic is deleted and created again. Kafka has then lost the group's offset, and the
// log ends below it, just as after a restore. Only the topic's id tells the two apart, and a link stores none. So the daemon remembers
// which of the mirrored topics it has seen with a second id. The image shows that also to a daemon that was down meanwhile, or did not
// lead, but it lacks the topics that are read only through views.

// topicHistory is safe for concurrent use. The zero value is ready.
type topicHistory struct {
	firstIDs sync.Map // topic name to the id under which it was first mirrored
}

// note remembers the ids of offsets, unless their topics are known.
func (h *topicHistory) note(offsets Offsets) {
	for p, o := range offsets {
		if _, known := h.firstIDs.Load(p.Topic); !known && o.TopicID != (image.TopicID{}) {
			h.firstIDs.LoadOrStore(p.Topic, o.TopicID)
		}
	}
}

// dropRecreated removes from had the offsets that Kafka has deleted with their topic. If a restore had lost one of them instead, the
// group goes by auto.offset.reset, as it would on Kafka.
func (b *Bridge) dropRecreated(had, onKafka Offsets) {
	maps.DeleteFunc(had, func(p Partition, o Offset) bool {
		_, present := onKafka[p]
		first, known := b.topics.firstIDs.Load(p.Topic)
		return !present && (known && first != o.TopicID || b.loop.TopicReplaced(p.Topic))
	})
}
