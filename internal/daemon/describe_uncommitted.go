package daemon

import (
	"context"
	"maps"
	"slices"

	"github.com/coordinatord/coordinatord/internal/httpapi"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

// uncommittedReads bounds the fetches with which one description looks for the first records of virtual partitions.
const uncommittedReads = 16

// addUncommitted adds the partitions without an offset to a group and its lag. Their whole log is unread.
func (p *process) addUncommitted(ctx context.Context, g *httpapi.Group) {
	requests := p.uncommitted(ctx, g)
	n := len(requests)
	for _, start := range requests[:n] {
		start.At = kafka.AtEarliest
		requests = append(requests, start)
	}
	offsets, reads := p.directory.ListOffsets(ctx, requests), uncommittedReads
	for i, req := range requests[:n] {
		u := httpapi.Uncommitted{Topic: req.Topic, Partition: req.Partition}
		end, start := offsets[i], offsets[n+i]
		known := end.Err == nil && start.Err == nil
		if known {
			u.LogEnd = &end.Offset
		}
		// A virtual partition without records never gets an offset, and must not keep the lag above 0.
		if v := p.directory.Views().Named(req.Topic); known && v != nil && v.Has(req.Partition) && start.Offset < end.Offset {
			seen, left := p.cache.Search(ctx, v.Bucket(req.Partition), start.Offset, reads)
			start.Offset, known, reads = seen.To, seen.More || seen.To >= end.Offset, left
		}
		if known {
			u.Lag = new(max(0, end.Offset-start.Offset))
			g.Lag += *u.Lag
		} else {
			g.LagPartial = true
		}
		g.Uncommitted = append(g.Uncommitted, u)
	}
}

// uncommitted returns a request for the log end of each partition without an offset, in the topics that a group has offsets or assignments of.
func (p *process) uncommitted(ctx context.Context, g *httpapi.Group) (requests []kafka.OffsetRequest) {
	committed := make(map[string]map[int32]bool)
	for i := range g.Members {
		for _, t := range g.Members[i].Assignment {
			committed[t.Topic] = nil
		}
	}
	for _, o := range g.Offsets {
		if committed[o.Topic] == nil {
			committed[o.Topic] = make(map[int32]bool)
		}
		committed[o.Topic][o.Partition] = true
	}
	topics := slices.Sorted(maps.Keys(committed))
	if p.directory.RefreshTopics(ctx, topics, nil) != nil { // a topic may have grown
		g.LagPartial = true
	}
	for _, topic := range topics {
		id, partitions, _ := p.directory.LookupName(topic)
		for partition := range partitions {
			if !committed[topic][partition] {
				requests = append(requests, endOf(topic, id, partition))
			}
		}
	}
	return requests
}
