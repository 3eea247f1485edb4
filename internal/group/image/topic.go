package image

import (
	"slices"
	"strings"
)

// Topic is a topic's name, stored once for all groups, with its id and partition count.
type Topic struct {
	Name       string
	place      int // index in State.names
	Known      bool
	ID         TopicID
	Partitions int32    // 0: Kafka reports the topic as unknown, and its offsets stay until the deletion is confirmed
	held       []heldID // the ids under which groups hold offsets
}

type heldID struct {
	id     TopicID
	groups int
}

// Exists reports whether Kafka has a topic of this name, as far as the image knows. The topic may be nil.
func (t *Topic) Exists() bool { return t != nil && t.Known && t.Partitions > 0 }

// Disowns reports whether the topic with this id is known to have been deleted or recreated. t may be nil.
func (t *Topic) Disowns(id TopicID) bool {
	return t != nil && t.Known && (t.ID != id || t.Partitions == 0)
}

// Topics calls f for every topic that the image knows, by name.
func (st *State) Topics(f func(name string, id TopicID, partitions int32)) {
	for _, t := range st.sortedTopics() {
		if t.Known {
			f(t.Name, t.ID, t.Partitions)
		}
	}
}

// HeldTopics calls f for every topic and id under which groups hold offsets, by name, even if the topic no longer has that id. The zero id
// stands for offsets whose topic had no id when they were committed.
func (st *State) HeldTopics(f func(name string, id TopicID)) {
	for _, t := range st.sortedTopics() {
		for _, h := range t.held {
			f(t.Name, h.id)
		}
	}
}

// TopicsOf calls f for every topic and id under which one group holds offsets, by name.
func (st *State) TopicsOf(group string, f func(name string, id TopicID)) {
	im := st.Group(group)
	if im == nil {
		return
	}
	for _, o := range im.Topics {
		f(o.Topic.Name, o.ID)
	}
}

func (st *State) sortedTopics() []*Topic {
	sorted := slices.Clone(st.names)
	slices.SortFunc(sorted, func(a, b *Topic) int { return strings.Compare(a.Name, b.Name) })
	return sorted
}

// topicNamed returns the topic of this name, and creates it if it is missing.
func (st *State) topicNamed(name string) *Topic {
	t := st.topics[name]
	if t == nil {
		t = &Topic{Name: strings.Clone(name), place: len(st.names)}
		st.topics[t.Name] = t
		st.names = append(st.names, t)
	}
	return t
}

// hold counts one more group that has offsets of the topic under this id.
func (st *State) hold(t *Topic, id TopicID) {
	if id == (TopicID{}) {
		st.withoutID++
	}
	i := slices.IndexFunc(t.held, func(h heldID) bool { return h.id == id })
	if i < 0 {
		t.held = append(t.held, heldID{id: id, groups: 1})
		return
	}
	t.held[i].groups++
}

// release undoes hold, and forgets the topic when it is no longer referenced.
func (st *State) release(t *Topic, id TopicID) {
	if id == (TopicID{}) {
		st.withoutID--
	}
	i := slices.IndexFunc(t.held, func(h heldID) bool { return h.id == id })
	t.held[i].groups--
	if t.held[i].groups == 0 {
		t.held = slices.Delete(t.held, i, i+1)
	}
	st.forgetTopic(t)
}

func (st *State) forgetTopic(t *Topic) {
	if t.Known || len(t.held) > 0 || st.topics[t.Name] != t {
		return
	}
	delete(st.topics, t.Name)
	last := len(st.names) - 1
	st.names[last].place = t.place
	st.names[t.place] = st.names[last]
	st.names[last] = nil
	st.names = st.names[:last]
}
