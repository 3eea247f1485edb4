package service

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/split"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
	"github.com/coordinatord/coordinatord/internal/lane/order"
)

// This file finds a backlog that is older than the header by which a group is to be ordered.
//
// For example, a producer has set the header invoice since offset 1500, and the group is at 10. The older records would all go to one lane,
// and newer ones of the same invoice would overtake them in the others. So the group's next records are read beside the newest ones. A
// header that is only missing now and then is no such case: records without it are then a kind of their own.

// unlikelyGap is the probability below which it is no chance that only the older records lack a header.
const unlikelyGap = 1e-3

// pendingRecords says which of some unprocessed records of a partition lack the header, by offset.
type pendingRecords map[int64]bool

// predatesHeader reports whether the records without the header all come before so many with it that the producer must have changed. last
// is the offset of the last one without.
func (p pendingRecords) predatesHeader() (last int64, predates bool) {
	lacking, upToLast := 0, 0
	for i, offset := range slices.Sorted(maps.Keys(p)) {
		if p[offset] {
			last, upToLast = offset, i+1
			lacking++
		}
	}
	chance := 1.0
	for i := range lacking {
		chance *= float64(upToLast-i) / float64(len(p)-i)
	}
	return last, chance < unlikelyGap
}

// checkBacklog refuses an order by a header that the group's backlog predates.
func (svc *Service) checkBacklog(ctx context.Context, group string, rule order.Rule) error {
	ctx, cancel := context.WithTimeout(ctx, keysTimeout)
	defer cancel()
	topics, offsets := svc.cfg.Reports.GroupTopics(ctx, group)
	topics = topics[:min(len(topics), maxSampledTopics)]
	_ = svc.cfg.Directory.RefreshTopics(ctx, topics, nil) // an unknown topic has no sample
	refusals := make([]error, len(topics))
	var reading sync.WaitGroup
	for i, topic := range topics {
		reading.Go(func() {
			for partition, pending := range svc.samplePending(ctx, topic, offsets, rule) {
				if last, predates := pending.predatesHeader(); predates {
					refusals[i] = fmt.Errorf("%w: the group has yet to process records without the header %q in partition %d of %s, at least up "+
						"to offset %d, and newer records with it would overtake them; try again when it has passed them, or accept that with --force",
						laneconfig.ErrRefused, rule.Header, partition, topic, last)
					return
				}
			}
		})
	}
	reading.Wait()
	return cmp.Or(refusals...)
}

// samplePending reads the oldest and the newest unprocessed records of each partition. Without an offset, all are unprocessed.
func (svc *Service) samplePending(ctx context.Context, topic string, offsets []event.FetchedTopic, rule order.Rule) []pendingRecords {
	id, partitions, known := svc.cfg.Directory.LookupName(topic)
	if !known || svc.cfg.Directory.Views().Named(topic) != nil {
		return nil
	}
	select {
	case svc.sampling <- struct{}{}:
		defer func() { <-svc.sampling }()
	case <-ctx.Done():
		return nil
	}
	logs, from, pending := make([]fetch.Log, partitions), make([]int64, partitions), make([]pendingRecords, partitions)
	for p := range partitions {
		logs[p], pending[p] = fetch.Log{Topic: topic, TopicID: id, Partition: p}, make(pendingRecords)
	}
	for _, t := range offsets {
		for _, o := range t.Partitions {
			if t.Topic == topic && 0 <= o.Partition && o.Partition < partitions {
				from[o.Partition] = o.Offset
			}
		}
	}
	note := func(partition int32, r split.Record) {
		if r.Offset >= from[partition] {
			pending[partition][r.Offset] = rule.Value(r.Key, r.Header) == nil
		}
	}
	sampled, _ := svc.cfg.Source.Sample(ctx, svc.cfg.Watch, logs, maxFormatChecks, note) // what was not read refuses nothing
	var reading sync.WaitGroup
	for p, l := range sampled {
		if next := max(from[p], l.Start); l.Read && next < l.High {
			reading.Go(func() {
				svc.cfg.Source.SampleFrom(ctx, logs[p], next, min(len(logs), maxFormatChecks), func(r split.Record) { note(int32(p), r) })
			})
		}
	}
	reading.Wait()
	return pending
}
