package service

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/split"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/kafka/partitioner"
	"github.com/coordinatord/coordinatord/internal/kafka/source"
	"github.com/coordinatord/coordinatord/internal/lane"
)

const (
	// placementLife is how long a sample stands for a topic that gets records, and how long one is kept that no group asks for.
	placementLife = time.Minute
	// placementRetry is the pause after a sample that could read nothing.
	placementRetry = 5 * time.Second
	// placementHold bounds the time for which lookups wait for a sample, since whole partitions are granted by them too.
	placementHold = time.Second
	// samplesAtOnce bounds the memory of all samples.
	samplesAtOnce = 4
)

// topicSample is what the newest records of a topic have shown. It holds no key.
type topicSample struct {
	placement        lane.Placement
	records, lacking int
	logs             []source.SampledLog
	err              error // why some partition was not read
	at               time.Time
}

// sample reads at most so many partitions. It counts the records for which lacks holds; lacks may be nil.
func (svc *Service) sample(ctx context.Context, topic string, id [16]byte, partitions int32, most int, lacks func(split.Record) bool) topicSample {
	select {
	case svc.sampling <- struct{}{}:
		defer func() { <-svc.sampling }()
	case <-ctx.Done():
		return topicSample{placement: lane.Unsampled, err: ctx.Err(), at: time.Now()}
	}
	ctx, cancel := context.WithTimeout(ctx, svc.cfg.Directory.Patience(inspectTimeout))
	defer cancel()
	logs, keys := make([]fetch.Log, partitions), make([]partitioner.Keys, partitions)
	for p := range partitions {
		logs[p] = fetch.Log{Topic: topic, TopicID: id, Partition: p}
	}
	var s topicSample
	s.logs, s.err = svc.cfg.Source.Sample(ctx, svc.cfg.Watch, logs, most, func(partition int32, r split.Record) {
		keys[partition].Add(r.Key)
		s.records++
		if lacks != nil && lacks(r) {
			s.lacking++
		}
	})
	s.placement, s.at = placementOf(s.logs, keys, s.err), time.Now()
	return s
}

func placementOf(logs []source.SampledLog, keys []partitioner.Keys, err error) lane.Placement {
	written, read, full := 0, false, err == nil
	for p, l := range logs {
		if l.High != 0 { // an unknown end counts, too
			written = p + 1
		}
		read = read || l.Read
		full = full && (!l.Read || l.High-l.Start >= source.SampleOffsets)
	}
	switch evidence := partitioner.Judge(keys, int32(written)); {
	case evidence.Custom():
		return lane.Chosen
	case !read && err != nil:
		return lane.Unsampled
	case evidence.Ample(), full && logs[len(logs)-1].Read:
		return lane.ByKey
	}
	return lane.TooFew
}

// outdatedBy reports whether a lookup calls for a new sample. While records are few, a partition that has doubled does, so a young topic
// is sampled about ten times for each partition at most, and a topic at rest only once.
func (s *topicSample) outdatedBy(b *event.Backlog) bool {
	age := time.Since(s.at)
	if s.placement == lane.Unsampled || int(b.Partition) >= len(s.logs) {
		return age > placementRetry
	}
	l := &s.logs[b.Partition]
	doubled := l.Code == 0 && l.High-l.Start < source.SampleOffsets && b.End.Offset-l.High > l.High-l.Start
	return s.placement == lane.TooFew && doubled || age > placementLife && (b.End.Offset != l.High || s.err != nil)
}

// placements has one sample for each topic, which all groups share.
type placements struct {
	mu     sync.Mutex
	topics map[[16]byte]*sampledTopic
}

type sampledTopic struct {
	topicSample
	wantedAt time.Time
	dueAt    time.Time // of the sample that is being taken
	// waiting has the newest lookup of each whole partition, and how to deliver it. It is nil unless a sample is being taken.
	waiting map[event.GroupPartition]heldLookup
}

type heldLookup struct {
	result event.Backlog
	round  *delivery
}

type delivery struct{ deliver func([]event.Backlog) }

// addPlacements completes the results that want a placement, and returns those that are ready. One on which a first split may depend waits
// for a due sample and is then delivered, so the split need not wait for another round. One of a split partition never waits.
func (svc *Service) addPlacements(results []event.Backlog, deliver func([]event.Backlog)) []event.Backlog {
	ps, round := &svc.placements, &delivery{deliver}
	ps.mu.Lock()
	defer ps.mu.Unlock()
	maps.DeleteFunc(ps.topics, func(_ [16]byte, t *sampledTopic) bool {
		return t.waiting == nil && time.Since(t.wantedAt) > placementLife
	})
	ready := results[:0]
	for i := range results {
		b := &results[i]
		if b.WantsPlacement && b.Code == 0 && svc.place(b, round) {
			continue
		}
		ready = append(ready, *b)
	}
	return ready
}

// place needs the lock. It reports whether the result has to wait.
func (svc *Service) place(b *event.Backlog, round *delivery) (held bool) {
	_, partitions, _ := svc.cfg.Directory.LookupName(b.Topic)
	if partitions == 1 && b.Partition == 0 { // every partitioner agrees
		b.Placement = lane.ByKey
		return false
	}
	t := svc.placements.topics[b.ID]
	if t == nil {
		t = &sampledTopic{placement: lane.Unsampled}
		svc.placements.topics[b.ID] = t
	}
	t.wantedAt, b.Placement = time.Now(), t.placement
	if t.waiting == nil && t.outdatedBy(b) {
		t.waiting, t.dueAt = make(map[event.GroupPartition]heldLookup), time.Now()
		go svc.renewPlacement(t, b.Topic, b.ID, max(partitions, b.Partition+1))
	}
	if t.waiting == nil || b.Split || time.Since(t.dueAt) >= placementHold {
		return false
	}
	t.waiting[b.GroupPartition] = heldLookup{*b, round}
	return true
}

func (svc *Service) renewPlacement(t *sampledTopic, topic string, id [16]byte, partitions int32) {
	s := svc.sample(context.Background(), topic, id, partitions, partitioner.Partitions, nil)
	svc.placements.mu.Lock()
	waiting := t.waiting
	t.topicSample, t.waiting = s, nil
	svc.placements.mu.Unlock()
	rounds := make(map[*delivery][]event.Backlog) // each round has its own term
	for _, h := range waiting {
		h.result.Placement = s.placement
		rounds[h.round] = append(rounds[h.round], h.result)
	}
	for round, results := range rounds {
		slices.SortFunc(results, func(a, b event.Backlog) int { return int(a.Partition - b.Partition) })
		round.deliver(results)
	}
}
