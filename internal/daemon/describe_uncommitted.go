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
	asks := p.uncommitted(ctx, g)
	n := len(asks)
	for _, start := range asks[:n] {
		start.At = kafka.AtEarliest
		asks = append(asks, start)
	}
	answers, reads := p.directory.ListOffsets(ctx, asks), uncommittedReads
	for i, ask := range asks[:n] {
		u := httpapi.Uncommitted{Topic: ask.Topic, Partition: ask.Partition}
		end, start := answers[i], answers[n+i]
		known := end.Err == nil && start.Err == nil
		if known {
			u.LogEnd = &end.Offset
		}
		// A virtual partition without records never gets an offset, and must not keep the lag above 0.
		if v := p.directory.Views().Named(ask.Topic); known && v != nil && v.Has(ask.Partition) && start.Offset < end.Offset {
			seen, left := p.cache.Search(ctx, v.Bucket(ask.Partition), start.Offset, reads)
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

// uncommitted asks for the log end of each partition without an offset, in the topics that a group has offsets or assignments of.
func (p *process) uncommitted(ctx context.Context, g *httpapi.Group) (asks []kafka.OffsetRequest) {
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
				asks = append(asks, endOf(topic, id, partition))
			}
		}
	}
	return asks
}
