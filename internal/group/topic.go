package group

import (
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
)

// topicSeen proposes a topic's id and partition count, if they differ from the image.
func (m *Machine) topicSeen(s *event.TopicSeen) {
	t := m.image.Topic(s.Name)
	if _, inFlight := m.upserting[s.Name]; inFlight || t != nil && t.Known && t.ID == s.ID && t.Partitions == s.Partitions {
		return
	}
	if s.Partitions == 0 && (!t.Exists() || t.ID != s.ID) {
		return // the topic may have been recreated since the lookup
	}
	if m.lanes.Tables.Hides(s) {
		return
	}
	name, grows := strings.Clone(s.Name), t.Exists() && t.ID == s.ID && s.Partitions > t.Partitions
	m.upserting[name] = nil
	done := func(code image.Code) { m.upserted(name, code) }
	m.leader.Propose(&image.TopicUpsert{Name: name, ID: s.ID, Partitions: s.Partitions}, &kind.Waiter{
		Failed: done, Abandoned: done, Committed: func(image.Outcome) {
			if grows && m.image.LaneTable(name) != nil {
				m.laneTopicGrown(m.image.Topic(name))
			}
			done(image.None)
		},
	})
}

// topicGone proposes to drop the offsets of a deleted topic in all groups.
func (m *Machine) topicGone(e *event.TopicGone) {
	if m.lanes.Tables.HasStaleReaders(e.ID) {
		return // the next Raft leader finds them by the topic's frontiers; the event is repeated
	}
	name := strings.Clone(e.Name)
	lost := m.parksGoneWith(name, e.ID)
	m.leader.Propose(&image.TopicDrop{Name: name, ID: e.ID}, &kind.Waiter{Committed: func(o image.Outcome) {
		if o.Removed > 0 {
			m.leader.Notice(event.Notice{Kind: event.TopicOffsetsDropped, Subject: event.AboutTopic(name), Reason: name, Count: o.Removed})
			for _, n := range lost {
				m.leader.Notice(n)
			}
		}
		for _, g := range m.order {
			g.Kind.TopicLost(name)
		}
	}})
}

// parksGoneWith returns a notice for each group that has parked keys of a deleted topic.
func (m *Machine) parksGoneWith(topic string, id image.TopicID) (notices []event.Notice) {
	for _, im := range m.image.Groups() {
		if slices.ContainsFunc(rangePartitions(im), func(pi *image.PartitionImage) bool { return pi.HasParks() && pi.Topic == topic && pi.ID == id }) {
			notices = append(notices, event.Notice{
				Kind: event.ParkedRecordsGone, Group: im.Name, Generation: im.Generation, Subject: event.AboutTopic(topic),
				Reason: "topic " + topic + " was deleted, and its keys are no longer parked",
			})
		}
	}
	return notices
}

// offsetsListed passes the results of a group's ListOffsets lookups to its kind.
func (m *Machine) offsetsListed(e *event.OffsetsListed) {
	m.folder.listed(e.Answers)
	if g := m.enter(e.Group); g != nil {
		g.eachKind(func(k kind.Kind) { k.OffsetsListed(e.Answers) })
		m.unloadIfIdle(g)
	}
}

// advanceOffsets proposes to advance committed offsets of views. No request waits for the outcome.
func (m *Machine) advanceOffsets(ev *event.Rest) {
	for _, r := range ev.Records {
		if m.image.Group(r.Group) != nil {
			m.leader.Propose(r, nil)
		}
	}
	for _, r := range ev.Starts {
		m.leader.Propose(r, nil)
	}
}

// ReaderOf returns a group with members that reads a topic, or has offsets of it under this id; "" if there is none.
func (m *Machine) ReaderOf(topic string, id image.TopicID) string {
	for _, im := range m.image.Groups() {
		if len(im.Members) == 0 && m.stateOf(im) == kind.StateEmpty {
			continue
		}
		if _, has := im.TopicIndex(topic, id); has || im.Subscribed().Has(topic) {
			return im.Name
		}
	}
	return ""
}
