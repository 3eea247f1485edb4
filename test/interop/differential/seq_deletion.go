package differential

import (
	"fmt"
	"time"
)

// deletionSequences are those of deleted topics. Each has a topic of its own on the broker.
func deletionSequences(add adder) {
	for _, e := range []era{2, 9, 10} {
		at := func(name string) string { return fmt.Sprintf("deletion/%s/v%d", name, e) }
		both := only(keyOffsetCommit, keyOffsetFetch)
		gone := func(s *Script, g *Group, topic string) {
			s.until("the offsets of the topic to go", func() bool {
				return !g.hasTopicOffset(topic, 0) && !g.hasTopicOffset(topic, 1)
			})
		}
		add(at("offsets go with their topic"), "4.24 7.86", both, func(s *Script) {
			topic := s.ownTopic()
			g := s.Group("g", e)
			c := s.Conn("c")
			g.CommitSimple(c, topic, 0, 1).Want(0)
			g.CommitSimple(c, topic, 1, 2).Want(0)
			g.CommitSimple(c, "orders", 0, 3).Want(0)
			g.Fetch(c)
			s.dropTopic(topic)
			unknown := int16(3)
			if e >= 10 {
				unknown = 100
			}
			g.CommitSimple(c, topic, 0, 9).Want(unknown)
			gone(s, g, topic)
			g.Fetch(c)
			g.CommitSimple(c, topic, 0, 9).Want(unknown)
			g.List(c)
		})
		add(at("a live group loses them too"), "4.24 4.22 7.86", both, func(s *Script) {
			topic := s.ownTopic()
			g := s.Group("g", e)
			m := g.Member("m")
			m.Session = maxSession
			m.Protos = protos("range", subscription(0, topic, "orders"))
			g.Stable(m)
			m.Commit(topic, 0, 1).Want(0)
			m.Commit("orders", 1, 2).Want(0)
			s.dropTopic(topic)
			gone(s, g, topic)
			g.Fetch(m.conn)
			m.Heartbeat().Want(0)
			g.Describe(m.conn)
		})
		add(at("a topic of the same name starts anew"), "4.24 7.86", both, func(s *Script) {
			topic := s.ownTopic()
			g := s.Group("g", e)
			c := s.Conn("c")
			g.CommitSimple(c, topic, 0, 1).Want(0)
			g.CommitSimple(c, topic, 1, 2).Want(0)
			s.dropTopic(topic)
			gone(s, g, topic)
			s.createTopic(topic, 2)
			g.Fetch(c)
			s.until("the new topic to be committable", func() bool {
				return codes(s.ask(g.CommitRequest(-1, "", nil, topic, 0, 5)))[0] == 0
			})
			g.Fetch(c)
		})
		add(at("a topic is created anew at once"), "4.24 7.86", both, func(s *Script) {
			s.Pause(5 * time.Second) // a lookup that timed out before this play affects commits for this long (D2)
			topic := s.ownTopic()
			g := s.Group("g", e)
			c := s.Conn("c")
			for range 3 {
				g.CommitSimple(c, topic, 0, 8).Want(0)
				g.CommitSimple(c, topic, 1, 9).Want(0)
				s.recreateTopic(topic, 2)
				if !s.target.Daemon { // Kafka lets go of the offsets a moment after it has the new topic
					gone(s, g, topic)
				}
				g.Fetch(c)
				c.Send(g.FetchRequest(tp{topic, []int32{0, 1}})).Answer()
			}
			for range 3 {
				g.CommitSimple(c, topic, 0, 8).Want(0)
				g.CommitSimple(c, topic, 1, 9).Want(0)
				s.recreateTopic(topic, 2)
				if !s.target.Daemon {
					gone(s, g, topic)
				}
				s.Pause(time.Second) // beside a slow Kafka, a commit may go to the old topic for this long (D2)
				g.CommitSimple(c, topic, 0, 5).Want(0)
				c.Send(g.FetchRequest(tp{topic, []int32{0, 1}})).Answer()
			}
		})
	}
}

// recreateTopic deletes the topic and creates it again, past the daemon and without waiting for it to notice.
func (s *Script) recreateTopic(topic string, partitions int32) {
	if err := deleteTopic(s.target.Broker, topic); err != nil {
		s.stop("%v", err)
	}
	s.makeTopic(topic, partitions)
}

// makeTopic creates a topic that the broker knows when this returns.
func (s *Script) makeTopic(topic string, partitions int32) {
	before := s.ownID
	topics := map[string]int32{topic: partitions}
	ids, err := createTopics(s.target.Broker, topics)
	s.until("the broker to know the new topic", func() bool {
		if err == nil && ids[topic] == before {
			ids, err = topicIDs(s.target.Broker, topics)
		}
		return err != nil || ids[topic] != before
	})
	if err != nil {
		s.stop("%v", err)
	}
	s.ownID = ids[topic]
	s.norm.topics[s.ownID] = ownTopicLabel
	s.norm.ownTopic = topic
}

// ownTopic creates a topic of two partitions for this sequence and this target alone.
func (s *Script) ownTopic() string {
	topic := s.ownTopicName()
	s.createTopic(topic, 2)
	return topic
}

func (s *Script) ownTopicName() string {
	return "own-" + s.prefix[:1] + s.prefix[len(s.prefix)-10:] // side, number of the play, hash of the sequence
}

func (s *Script) createTopic(topic string, partitions int32) {
	s.makeTopic(topic, partitions)
	// The daemon may hear of it a little later.
	g := s.Group("probe", 9)
	s.until("the topic to be known", func() bool {
		return codes(s.ask(g.CommitRequest(-1, "", nil, topic, 0, 0)))[0] == 0
	})
	s.ask(g.DeleteGroupsRequest(g.ID))
}

func (s *Script) dropTopic(topic string) {
	if err := deleteTopic(s.target.Broker, topic); err != nil {
		s.stop("%v", err)
	}
	g := s.Group("probe", 9)
	s.until("the topic to be unknown", func() bool {
		return codes(s.ask(g.CommitRequest(-1, "", nil, topic, 0, 0)))[0] == 3
	})
	s.ask(g.DeleteGroupsRequest(g.ID))
}
