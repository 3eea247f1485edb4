package daemon

import (
	"context"
	"time"

	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/internal/cluster/admin"
	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/fetch/watch"
)

// backlogTime bounds the search of one lookup, so that its result is there before the next is due.
const backlogTime = 800 * time.Millisecond

func logOfLanes(p *event.GroupPartition) fetch.Log {
	return fetch.Log{Topic: p.Topic, TopicID: p.ID, Partition: p.Partition}
}

// Backlog implements coordinator.LaneSource.
func (l laneSource) Backlog(ctx context.Context, b *event.Backlog) {
	if l.p.server.Load() == nil { // the cache is opened before the server
		b.Code = image.CoordinatorNotAvailable
		return
	}
	log := logOfLanes(&b.GroupPartition)
	bounds := l.p.watch.Bounds(ctx, log, watch.Need{Since: time.Now()})
	if bounds.Code == 0 {
		bounds.Code = l.p.watch.Readable(ctx, log)
	}
	if b.Code = image.Code(bounds.Code); b.Code != image.None || len(b.Ranges) == 0 {
		return
	}
	// Lanes are advanced up to here without a fetch. And the daemon that has served them may die with its broker.
	l.p.truncations.Note(log, bounds.Epoch, bounds.High)
	searches := make([]cache.Pending, len(b.Ranges))
	for i, r := range b.Ranges {
		searches[i] = cache.Pending{Range: r.Range, From: r.From}
	}
	if b.Code = image.Code(l.p.cache.FindPending(ctx, log, searches, backlogTime)); b.Code != image.None {
		return
	}
	for i, found := range searches {
		r := &b.Ranges[i]
		r.Next, r.Pending, r.ManyKeys = found.Next, found.Found, found.ManyKeys
	}
}

// EpochEnd implements coordinator.LaneSource.
func (l laneSource) EpochEnd(ctx context.Context, e *event.EpochEnd) {
	log := logOfLanes(&e.GroupPartition)
	end := l.p.source.EpochEnd(ctx, log, e.Epoch)
	if end.Code == 0 && end.Epoch >= 0 && end.Epoch <= e.Epoch { // a deposed leader has responded
		l.p.directory.RefreshTopicSoon(e.Topic)
		end.Code = int16(image.CoordinatorNotAvailable)
	}
	if e.Code, e.End = image.Code(end.Code), -1; e.Code == image.None {
		e.End, e.Served = end.End, l.p.servedAnywhere(ctx, log, e.Epoch)
	}
}

// servedAnywhere returns the highest offset up to which a reachable daemon has served lanes under a leader epoch or an earlier one.
func (p *process) servedAnywhere(ctx context.Context, log fetch.Log, epoch int32) (offset int64) {
	survey := &admin.Survey{Topic: log.Topic, ID: log.TopicID, Epoch: &admin.PartitionEpoch{Partition: log.Partition, Epoch: epoch}}
	for _, r := range p.surveyAll(ctx, survey) {
		offset = max(offset, r.Served)
	}
	return offset
}
