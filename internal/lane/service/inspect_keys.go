package service

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/internal/fetch/split"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
	"github.com/coordinatord/coordinatord/internal/lane/order"
)

const (
	// maxSampledTopics bounds the topics that an operator's check samples. It reads up to maxFormatChecks partitions of each.
	maxSampledTopics = 16
	// keysTimeout leaves an operator's request the time for its other steps.
	keysTimeout = 4 * time.Second
)

// KeyFacts is what the newest records of a group's topics say about an order.
type KeyFacts struct {
	Samples []laneconfig.Sample // of the topics that have records
	Chosen  []string            // the topics whose producers choose partitions
	Unseen  []string            // what could not be found out
}

// InspectKeys samples, on the leader, the topics of a group that runs here or on Kafka.
func (svc *Service) InspectKeys(ctx context.Context, group string, rule order.Rule) (facts KeyFacts) {
	if rule.By == order.None {
		return facts
	}
	ctx, cancel := context.WithTimeout(ctx, keysTimeout)
	defer cancel()
	topics, _ := svc.cfg.Reports.GroupTopics(ctx, group)
	if len(topics) > maxSampledTopics {
		facts.Unseen = append(facts.Unseen, fmt.Sprintf("the records of more than %d topics", maxSampledTopics))
		topics = topics[:maxSampledTopics]
	}
	_ = svc.cfg.Directory.RefreshTopics(ctx, topics, nil) // an unknown topic has no sample
	samples := make([]topicSample, len(topics))
	var reading sync.WaitGroup
	for i, topic := range topics {
		if id, partitions, known := svc.cfg.Directory.LookupName(topic); known && partitions > 0 && svc.cfg.Directory.Views().Named(topic) == nil {
			reading.Go(func() {
				samples[i] = svc.sample(ctx, topic, id, partitions, maxFormatChecks, func(r split.Record) bool { return rule.Value(r.Key, r.Header) == nil })
			})
		}
	}
	reading.Wait()
	for i, s := range samples {
		if s.err != nil {
			facts.Unseen = append(facts.Unseen, "the newest records of all partitions of topic "+topics[i]+": "+s.err.Error())
		}
		if s.records > 0 {
			facts.Samples = append(facts.Samples, laneconfig.Sample{Topic: topics[i], Records: s.records, Lacking: s.lacking})
		}
		if s.placement == lane.Chosen {
			facts.Chosen = append(facts.Chosen, topics[i])
		}
	}
	if rule.By == order.Header && facts.Samples == nil && facts.Unseen == nil {
		facts.Unseen = append(facts.Unseen, fmt.Sprintf("whether records have the header %q: the group has no known topic with records", rule.Header))
	}
	return facts
}

// checkHeader refuses an update to an order by a header that no record has, or that the group's backlog predates. A sample with a gap
// proves nothing, and refuses nothing.
func (svc *Service) checkHeader(ctx context.Context, group string, update lane.Update) error {
	var before lane.Switch
	svc.node.Loop().ReadImage(func(st *image.State) { before = st.LaneSwitch(group) })
	after := update.Apply(before)
	rule := after.Order()
	if rule.By != order.Header || after.OrderBy == before.OrderBy {
		return nil
	}
	var late error
	var looking sync.WaitGroup
	if rule.Together && !after.Force {
		looking.Go(func() { late = svc.checkBacklog(ctx, group, rule) })
	}
	facts := svc.InspectKeys(ctx, group, rule)
	looking.Wait()
	if facts.Unseen != nil || slices.ContainsFunc(facts.Samples, func(s laneconfig.Sample) bool { return s.Lacking < s.Records }) {
		return late
	}
	records, topics := 0, make([]string, len(facts.Samples))
	for i, s := range facts.Samples {
		records, topics[i] = records+s.Records, s.Topic
	}
	return fmt.Errorf("%w: none of the %d newest records of %s has the header %q; names are case-sensitive, and the producer must set it first",
		laneconfig.ErrRefused, records, strings.Join(topics, ", "), rule.Header)
}
