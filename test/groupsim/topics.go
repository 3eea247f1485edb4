package groupsim

import (
	"slices"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
)

// topic is a topic as Kafka has it. Its name is one letter.
type topic struct {
	name       string
	id         image.TopicID
	partitions int32           // 0: deleted
	former     []image.TopicID // of deleted topics of this name
}

func (w *world) createTopics(mostPartitions int32) {
	for i, name := range []string{"a", "b", "c"} {
		w.topics = append(w.topics, &topic{name: name, id: image.TopicID{1, byte(i)}, partitions: 1 + w.dice.Int32N(mostPartitions)})
	}
	w.watchTopics()
}

func (w *world) topic(name string) *topic { return w.topics[name[0]-'a'] }

// watchTopics tells the leader once a second where its image differs from Kafka.
func (w *world) watchTopics() {
	if w.app == nil || !w.app.kafkaAway() {
		for _, t := range w.topics {
			w.syncTopic(t)
		}
	}
	w.after(time.Second, w.watchTopics)
}

func (w *world) syncTopic(t *topic) {
	seen := w.leader.Image().Topic(t.name)
	switch known := seen != nil && seen.Known; {
	case t.partitions == 0 && seen.Exists():
		w.step(event.TopicSeen{Name: t.name, ID: seen.ID})
	case t.partitions == 0 && known && w.chance(10): // the offsets wait for a confirmation
		w.step(event.TopicGone{Name: t.name, ID: seen.ID})
	case t.partitions > 0 && (!known || seen.ID != t.id || seen.Partitions != t.partitions):
		w.step(event.TopicSeen{Name: t.name, ID: t.id, Partitions: t.partitions})
	}
}

// changeTopic deletes and recreates only the last topic, since the oracle cannot judge all clients on such a one.
func (w *world) changeTopic() {
	switch t := w.topic("c"); {
	case t.partitions == 0 || w.chance(20):
		w.count("topic recreated")
		t.former, t.partitions = append(t.former, t.id), 1+w.dice.Int32N(4)
		t.id[0]++
	case w.chance(40):
		w.count("topic deleted")
		t.former, t.partitions = append(t.former, t.id), 0
	default:
		w.count("topic grown")
		pick(w, w.topics...).partitions++
	}
	for _, c := range w.clients {
		c.metadataChanged = true
	}
}

// matches resolves a regex, which is a class of letters.
func (w *world) matches(regex string) []string {
	var names []string
	for _, t := range w.topics {
		if t.partitions > 0 && strings.Contains(regex, t.name) {
			names = append(names, t.name)
		}
	}
	return names
}

func (w *world) deleted(h holding) bool { return slices.Contains(w.topic(h.topic).former, h.id) }

// partitions lists all that exist, by name.
func (w *world) partitions() []holding {
	var list []holding
	for _, t := range w.topics {
		for p := range t.partitions {
			list = append(list, holding{topic: t.name, partition: p, slots: keyrange.Whole()})
		}
	}
	return list
}
