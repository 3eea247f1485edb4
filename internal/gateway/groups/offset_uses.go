package groups

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/fetch/readers"
	"github.com/coordinatord/coordinatord/wire"
)

// noteOffsetUses notes for which groups a client reads, so that its fetches do not pass for those of another group's member. Commits
// count only for Kafka's groups: the leader knows the lasting assignments of the others.
func (s *Service) noteOffsetUses(req *wire.Request) {
	if s.cfg.Readers == nil {
		return
	}
	note := func(group, topic string, id [16]byte, numbers ...int32) {
		use := readers.Use{Client: readers.ClientOf(req.ClientID, req.Host), Group: readers.GroupKey(group), Topic: topic, ID: id}
		use.OnKafka = s.Route(group).Kafka
		now := time.Now()
		for _, number := range numbers {
			use.Number = number
			s.cfg.Readers.NoteUse(use, now)
		}
	}
	switch msg := req.Msg.(type) {
	case *kmsg.OffsetFetchRequest:
		for _, t := range msg.Topics {
			note(msg.Group, t.Topic, [16]byte{}, t.Partitions...)
		}
		for _, g := range msg.Groups {
			for _, t := range g.Topics {
				note(g.Group, t.Topic, t.TopicID, t.Partitions...)
			}
		}
	case *kmsg.OffsetCommitRequest:
		if !s.Route(msg.Group).Kafka {
			return
		}
		for _, t := range msg.Topics {
			for _, p := range t.Partitions {
				note(msg.Group, t.Topic, t.TopicID, p.Partition)
			}
		}
	}
}
