package topology

import (
	"fmt"
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/internal/codec/topicname"
)

// Kafka's error codes for a refused topology.
const (
	InvalidRequest  = 42
	InvalidTopology = 130 // STREAMS_INVALID_TOPOLOGY
)

// Bounds of a topology. Without them one small request could make the coordinator assign millions of tasks.
const (
	MaxSubtopologies = 2000
	MaxTasks         = 100_000 // in all sub-topologies together
)

// Refusal is the error code and message with which a heartbeat is refused.
type Refusal struct {
	Code    int16
	Message string
}

func invalid(format string, args ...any) *Refusal {
	return &Refusal{InvalidTopology, fmt.Sprintf(format, args...)}
}

// kafkasTopics are the topics that brokers keep for themselves.
var kafkasTopics = []string{"__consumer_offsets", "__share_group_state", "__transaction_state"}

// CheckNames refuses Kafka's own topics, and then illegal topic names. Kafka checks this before the rights on the topics.
func (t *Topology) CheckNames() *Refusal {
	var all, prohibited, illegal []string
	for i := range t.Subtopologies {
		all = appendTopics(all, &t.Subtopologies[i])
	}
	seen := map[string]bool{}
	for _, name := range all {
		switch {
		case seen[name]:
		case slices.Contains(kafkasTopics, name):
			prohibited, seen[name] = append(prohibited, name), true
		case !topicname.Legal(name):
			illegal, seen[name] = append(illegal, name), true
		}
	}
	switch {
	case prohibited != nil:
		return invalid("Use of Kafka internal topics %s in a Kafka Streams topology is prohibited.", strings.Join(prohibited, ","))
	case illegal != nil:
		return invalid("Topic names %s are not valid topic names.", strings.Join(illegal, ","))
	}
	return nil
}

// CheckRegex refuses sources that are given by a regex. Kafka checks this after the rights on the topics.
func (t *Topology) CheckRegex() *Refusal {
	for i := range t.Subtopologies {
		if len(t.Subtopologies[i].SourceRegexes) > 0 {
			return &Refusal{InvalidRequest, "Regular expressions for source topics are not supported yet."}
		}
	}
	return nil
}

// CheckChangelogs refuses a changelog with a stated partition count. Kafka checks this after the other fields of a join.
func (t *Topology) CheckChangelogs() *Refusal {
	for i := range t.Subtopologies {
		for _, c := range t.Subtopologies[i].Changelogs {
			if c.Partitions != 0 {
				return invalid("Changelog topic %s must have an undefined partition count, but it is set to %d.", c.Name, c.Partitions)
			}
		}
	}
	return nil
}

// CheckStructure refuses a topology that no client builds and that could not be resolved safely.
func (t *Topology) CheckStructure() *Refusal {
	switch {
	case t.Epoch < 0:
		return invalid("The topology epoch is %d, but must not be negative.", t.Epoch)
	case len(t.Subtopologies) > MaxSubtopologies:
		return invalid("The topology has %d subtopologies, but at most %d are supported.", len(t.Subtopologies), MaxSubtopologies)
	}
	ids := make(map[string]bool, len(t.Subtopologies))
	for i := range t.Subtopologies {
		s := &t.Subtopologies[i]
		if ids[s.ID] {
			return invalid("Subtopology %s is defined more than once.", s.ID)
		}
		ids[s.ID] = true
		if refusal := s.checkStructure(); refusal != nil {
			return refusal
		}
	}
	return nil
}

func (s *Subtopology) checkStructure() *Refusal {
	for _, r := range s.RepartitionSources {
		if r.Partitions < 0 {
			return invalid("Repartition topic %s has a negative partition count: %d.", r.Name, r.Partitions)
		}
	}
	for _, c := range s.Copartitions {
		for _, list := range []struct {
			name    string
			indexes []int16
			length  int
		}{
			{"source topic", c.Sources, len(s.Sources)},
			{"source topic regex", c.SourceRegexes, len(s.SourceRegexes)},
			{"repartition source topic", c.RepartitionSources, len(s.RepartitionSources)},
		} {
			for _, i := range list.indexes {
				if i < 0 || int(i) >= list.length {
					return invalid("A copartition group of subtopology %s refers to %s %d, but there are %d.", s.ID, list.name, i, list.length)
				}
			}
		}
	}
	return nil
}
