package service

import (
	"context"
	"fmt"
	"slices"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

// TopicFacts is what the topics of a group say about its lanes.
type TopicFacts struct {
	Findings []lane.Finding
	Notes    []string // limits that no rule reports as a finding
	Unseen   []string // what could not be found out
}

// InspectTopics checks the topics of a group of which the daemon knows only the committed offsets.
func (svc *Service) InspectTopics(ctx context.Context, topics []string, offsets []event.FetchedTopic) (facts TopicFacts) {
	ctx, cancel := context.WithTimeout(ctx, svc.cfg.Directory.Patience(LookupTimeout))
	defer cancel()
	_ = svc.cfg.Directory.RefreshTopics(ctx, topics, nil) // a topic that is still unknown is reported below
	var next []event.Holding
	for _, name := range topics {
		id, partitions, known := svc.cfg.Directory.LookupName(name)
		switch {
		case !known:
			facts.Unseen = append(facts.Unseen, "topic "+name+": it was not found, or the daemon's user may not describe it")
		case id == [16]byte{}:
			facts.Notes = append(facts.Notes, "topic "+name+" has no topic id; lanes need Kafka 2.8 or later")
		case partitions > lane.MaxPartitions:
			facts.Notes = append(facts.Notes, fmt.Sprintf("topic %s cannot be split: it has more than %d partitions", name, lane.MaxPartitions))
		default:
			committed := committedPartitions(offsets, name, id)
			if len(committed) == 0 {
				facts.Notes = append(facts.Notes, "the group has no offset of topic "+name+"; a partition with records is split only after a commit")
			}
			next = append(next, committed...)
		}
	}
	findings, complete := svc.checkFormats(ctx, next)
	facts.Findings = findings
	if !complete {
		facts.Unseen = append(facts.Unseen, "the message format of all partitions: some were not read")
	}
	return facts
}

// committedPartitions returns the partitions of a topic that have an offset.
func committedPartitions(offsets []event.FetchedTopic, topic string, id [16]byte) (whole []event.Holding) {
	i := slices.IndexFunc(offsets, func(t event.FetchedTopic) bool { return t.Topic == topic })
	if i < 0 {
		return nil
	}
	for _, p := range offsets[i].Partitions {
		if p.Offset >= 0 {
			whole = append(whole, event.Holding{Topic: topic, ID: id, Partition: p.Partition, Range: keyrange.Whole(), Committed: p.Offset})
		}
	}
	return whole
}
