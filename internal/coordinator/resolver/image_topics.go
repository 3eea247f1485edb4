package resolver

import (
	"strings"
	"sync"

	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// ImageTopics mirrors the topics of the replicated image. The loop writes it, and the connections read it. Commits are checked against
// these topics while Kafka is unreachable.
type ImageTopics struct {
	mu     sync.RWMutex
	byName map[string]Topic
	byID   map[image.TopicID]Topic
	// replaced has the names whose topics this process has seen dropped, or with another id.
	replaced map[string]bool
}

// maxReplaced bounds ImageTopics.replaced where topics come and go all the time.
const maxReplaced = 1 << 16

// NewImageTopics returns the topics of an empty image.
func NewImageTopics() *ImageTopics {
	return &ImageTopics{byName: make(map[string]Topic), byID: make(map[image.TopicID]Topic), replaced: make(map[string]bool)}
}

// ByName implements [protocol.Lookup].
func (t *ImageTopics) ByName(name string) (Topic, bool) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	topic, ok := t.byName[name]
	return topic, ok
}

// ByID implements [protocol.Lookup].
func (t *ImageTopics) ByID(id image.TopicID) (Topic, bool) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	topic, ok := t.byID[id]
	return topic, ok
}

// Deleted implements [protocol.DeletedLookup]. It is always false, because a dropped topic leaves no trace in the image.
func (t *ImageTopics) Deleted(image.TopicID) bool { return false }

// Replaced reports whether this process has seen a topic of that name deleted or recreated.
func (t *ImageTopics) Replaced(name string) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.replaced[name]
}

func (t *ImageTopics) noteReplaced(name string) {
	if len(t.replaced) >= maxReplaced {
		clear(t.replaced)
	}
	t.replaced[strings.Clone(name)] = true
}

// Applied mirrors the effect of a record on the image.
func (t *ImageTopics) Applied(rec image.Record) {
	switch r := rec.(type) {
	case *image.TopicUpsert:
		t.mu.Lock()
		t.put(Topic{Name: r.Name, ID: r.ID, Partitions: r.Partitions})
		t.mu.Unlock()
	case *image.ViewUpdate:
		t.mu.Lock()
		if _, known := t.byName[r.Name]; known {
			t.put(Topic{Name: r.Name, ID: r.ID, Partitions: r.Size})
		}
		t.mu.Unlock()
	case *image.TopicDrop:
		t.mu.Lock()
		t.noteReplaced(r.Name)
		if old, ok := t.byID[r.ID]; ok {
			delete(t.byID, r.ID)
			if now, ok := t.byName[old.Name]; ok && now.ID == r.ID {
				delete(t.byName, old.Name)
			}
		}
		t.mu.Unlock()
	}
}

func (t *ImageTopics) put(topic Topic) {
	if old, ok := t.byName[topic.Name]; ok && old.ID != topic.ID {
		delete(t.byID, old.ID)
		t.noteReplaced(topic.Name)
	}
	t.byName[topic.Name] = topic
	if topic.ID != (image.TopicID{}) {
		t.byID[topic.ID] = topic
	}
}

// Load replaces all topics with the topics in a state machine's image.
func (t *ImageTopics) Load(m *group.Machine) {
	t.mu.Lock()
	defer t.mu.Unlock()
	clear(t.byName)
	clear(t.byID)
	m.Image().Topics(func(name string, id image.TopicID, partitions int32) {
		t.put(Topic{Name: name, ID: id, Partitions: partitions})
	})
}
